# The store: from pure values (command, placement, identity) over the engine to the node, its host
# and the public API. Consumers link cairn::kv, or cairn::client if they hold no data.
add_subdirectory(command)
add_subdirectory(key_value)
add_subdirectory(cluster/placement)
add_subdirectory(cluster/identity)
add_subdirectory(engine)
add_subdirectory(backup)
add_subdirectory(node)
add_subdirectory(door)
add_subdirectory(client)
add_subdirectory(offline)

cairn_library(kv
  audit/audit_acts.cc
  audit/audit_log.cc
  audit/auditor.cc
  host/audit_sinks.cc
  host/audit_writer.cc
  host/backup_turns.cc
  host/borrowed_turns.cc
  host/callback_executor.cc
  host/certificates.cc
  host/change_notifier.cc
  host/closing_hosts.cc
  host/host.cc
  host/host_metrics.cc
  host/io_thread.cc
  host/io_threads.cc
  host/loop_watchdog.cc
  host/process.cc
  host/recent_refusals.cc
  host/store_loop.cc
  host/summary_board.cc
  host/thread_gets.cc
  saga/record.cc
  saga/saga.cc
  store/async.cc
  store/restore.cc
  store/store.cc
  store/store_backup.cc
  store/store_direct_reads.cc
  store/store_open.cc
  store/store_reconfigure.cc
  store/store_snapshots.cc
  store/test_cluster.cc)
# A program that restores nothing then links nothing of kv/offline.
cairn_compile_alone(store/restore.cc)
target_include_directories(cairn_kv PUBLIC
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
# Nothing here calls cairn::client, but a program that links only cairn::kv may use Client.
target_link_libraries(cairn_kv PUBLIC Boost::headers Threads::Threads
  PRIVATE cairn::kv_key_value cairn::kv_door cairn::kv_node cairn::kv_offline cairn::net cairn::wal
          cairn::client)

add_subdirectory(sim)
