# The store: from pure values (command, placement, identity) over the engine to the node, its host
# and the public API. Consumers link cairn::kv, or cairn::client if they hold no data.
add_subdirectory(command)
add_subdirectory(cluster/placement)
add_subdirectory(cluster/identity)
add_subdirectory(engine)
add_subdirectory(backup)
add_subdirectory(node)
add_subdirectory(door)
add_subdirectory(client)
add_subdirectory(offline)

cairn_library(kv
  async.cc
  host/backup_turns.cc
  host/callback_executor.cc
  host/certificates.cc
  host/change_notifier.cc
  host/host.cc
  host/host_metrics.cc
  host/loop_watchdog.cc
  host/process.cc
  host/store_loop.cc
  saga/record.cc
  saga/saga.cc
  store.cc
  store_backup.cc
  store_direct_reads.cc
  store_reconfigure.cc
  test_cluster.cc
  audit/audit_acts.cc
  audit/audit_log.cc
  audit/auditor.cc
  host/audit_sinks.cc
  host/audit_writer.cc
  host/closing_hosts.cc
  store_open.cc
  store_snapshots.cc
  host/glance_board.cc
  host/io_thread.cc
  host/io_threads.cc
  host/thread_gets.cc
  restore.cc)
# A program that restores nothing then links nothing of kv/offline.
cairn_compile_alone(restore.cc)
target_include_directories(cairn_kv PUBLIC
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_libraries(cairn_kv PUBLIC Boost::headers Threads::Threads
  PRIVATE cairn::client cairn::kv_door cairn::kv_node cairn::kv_offline cairn::net cairn::wal)

add_subdirectory(sim)
