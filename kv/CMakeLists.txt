# The store: from pure values (command, placement, identity) over the engine to the node, its host
# and the public API. Consumers link cairn::kv, or cairn::client if they hold no data.
# A library whose sources are in several folders stands here, and any other in its own folder.
add_subdirectory(key_value)
add_subdirectory(cluster/placement)
add_subdirectory(cluster/identity)
add_subdirectory(backup)
add_subdirectory(door)
add_subdirectory(client)
add_subdirectory(offline)

set(CAPNPC_SRC_PREFIX ${PROJECT_SOURCE_DIR})
set(CAPNPC_OUTPUT_DIR ${PROJECT_BINARY_DIR})
file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/command ${CMAKE_CURRENT_BINARY_DIR}/replica/rpc)

# Values that every part of kv shares: errors, options and batches of the public headers, commands
# and answers in their byte form. Cap'n Proto stays inside. The library also holds kv/requests,
# kv/types and the options of kv/store.
capnp_generate_cpp(command_schema_sources command_schema_headers command/command.capnp)

cairn_library(kv_command INTERNAL
  types/error.cc
  types/secret.cc
  types/item.cc
  types/tracing.cc
  types/txn.cc
  types/write_batch.cc
  command/answer.cc
  command/builders.cc
  command/command.cc
  command/commit_command.cc
  command/entry.cc
  command/extended.cc
  command/footprint.cc
  command/history_command.cc
  command/holdings.cc
  command/lease_command.cc
  command/message.cc
  command/moved.cc
  util/range.cc
  command/txn_codec.cc
  util/key_set.cc
  requests/range_rules.cc
  requests/traits.cc
  ${command_schema_sources}
  COLD
  types/metric_labels.cc
  util/plain_text.cc
  types/option_rows.cc
  types/option_table.cc
  store/options.cc
  command/config_records.cc
  command/policy.cc
  command/quota_command.cc
  requests/admin_messages.cc
  requests/audit_record.cc
  requests/range_requests.cc
  requests/requests.cc
  requests/codec.cc
  requests/health.cc
  requests/health_text.cc)
set_source_files_properties(${command_schema_sources} PROPERTIES COMPILE_OPTIONS -w)
target_include_directories(cairn_kv_command PUBLIC
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/kv/include>)
target_link_libraries(cairn_kv_command PUBLIC Boost::headers PRIVATE CapnProto::capnp)

# The state machine of all groups of a node, on LevelDB. xxHash is not seen outside.
# The library holds kv/storage too.
cairn_library(kv_engine INTERNAL
  storage/leveldb/compression.cc
  storage/cursor.cc
  storage/database.cc
  storage/database_compaction.cc
  storage/leveldb/table_listing.cc
  storage/database_values.cc
  storage/garbage/dead_ranges.cc
  storage/leveldb/deletion_guard.cc
  storage/common/file_fault.cc
  storage/buffer/flusher.cc
  storage/garbage/gap_hints.cc
  storage/garbage_collector.cc
  storage/garbage/garbage_map.cc
  storage/common/hash.cc
  storage/lasting_moments.cc
  storage/leveldb/leveldb_base.cc
  storage/leveldb/leveldb_env.cc
  storage/leveldb/leveldb_files.cc
  storage/values/live_values.cc
  storage/leveldb/manifest.cc
  storage/buffer/memtable.cc
  storage/leveldb/merge_backlog.cc
  storage/leveldb/read_ahead.cc
  storage/buffer/record_cache.cc
  storage/leveldb/reopenable_db.cc
  storage/run_finder.cc
  storage/leveldb/split_keys.cc
  storage/leveldb/table_check.cc
  storage/garbage/table_cursor.cc
  storage/values/table_survey.cc
  storage/common/types.cc
  storage/values/value_files.cc
  storage/values/value_format.cc
  storage/buffer/value_mover.cc
  storage/values/value_reader.cc
  storage/buffer/write_buffer.cc
  engine/applier.cc
  engine/snapshot/backup_source.cc
  engine/core/changes.cc
  engine/core/database_label.cc
  engine/core/digest.cc
  engine/engine.cc
  engine/core/groups.cc
  engine/history/history_records.cc
  engine/core/holding_ledger.cc
  engine/core/holding_records.cc
  engine/snapshot/install.cc
  engine/core/item_store.cc
  engine/core/keyed_hash.cc
  engine/core/keyspace.cc
  engine/leases/lease_reader.cc
  engine/core/lease_records.cc
  engine/leases/lease_rules.cc
  engine/leases/leases.cc
  engine/leases/lock_rules.cc
  engine/core/look.cc
  engine/core/metadata_load.cc
  engine/core/metadata_table.cc
  engine/history/past_view.cc
  engine/core/prior_log.cc
  engine/core/recent_records.cc
  engine/history/revision_gaps.cc
  engine/core/schema.cc
  engine/snapshot/snapshot.cc
  engine/snapshot/snapshot_chunk.cc
  engine/core/state_hash.cc
  engine/snapshot/state_view.cc
  engine/core/table.cc
  engine/leases/timed_records.cc
  engine/core/undecided.cc
  engine/txn/commit_records.cc
  engine/txn/commit_steps.cc
  engine/txn/gather.cc
  engine/txn/quota_pool.cc
  engine/txn/range_apply.cc
  engine/txn/range_plan.cc
  engine/txn/range_reader.cc
  engine/txn/range_selection.cc
  engine/txn/remote_keys.cc
  engine/txn/txn_apply.cc
  engine/txn/txn_plan.cc
  engine/txn/txn_read.cc
  engine/usage/usage_records.cc
  engine/usage/usage_view.cc
  engine/view.cc
  engine/usage/quota_records.cc
  engine/core/handover_source.cc
  engine/core/ownership.cc
  engine/newest.cc
  engine/leases/moving_records.cc
  engine/core/timeline.cc
)

# The replicated tables, in the order in which a command passes them. NAME_table.cc defines
# `TableType NAME_table()`.
set(tables
  engine/retries/sessions_table.cc
  engine/access/access_table.cc
  engine/retries/idempotency_table.cc
  engine/history/history_table.cc
  engine/leases/leases_table.cc
  engine/txn/commit_table.cc
  engine/items/items_table.cc
  engine/usage/usage_table.cc
  engine/usage/quotas_table.cc
  engine/history/gaps_table.cc
  engine/usage/holdings_table.cc
  engine/access/config_table.cc
  engine/handover/handover_table.cc
)
set(table_declarations "")
set(table_types "")
target_sources(cairn_kv_engine PRIVATE ${tables}
  engine/retries/idempotency_record.cc engine/retries/session_copies.cc engine/retries/session_records.cc)
foreach(source IN LISTS tables)
  cmake_path(GET source STEM table)
  string(APPEND table_declarations "TableType ${table}();\n")
  string(APPEND table_types "${table}(), ")
endforeach()
configure_file(engine/standard_schema.cc.in standard_schema.cc @ONLY)
target_sources(cairn_kv_engine PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/standard_schema.cc)

cairn_includes_xxhash(storage/common/hash.cc)
# leveldb_base.h says why. Our own sanitizers check virtual tables, and get a LevelDB with RTTI.
if(NOT CAIRN_SANITIZE)
  cairn_compile_alone(storage/leveldb/leveldb_base.cc)
  set_source_files_properties(storage/leveldb/leveldb_base.cc PROPERTIES
                              COMPILE_OPTIONS -fno-rtti SKIP_PRECOMPILE_HEADERS ON)
endif()
target_link_libraries(cairn_kv_engine
  PUBLIC cairn::kv_command cairn::kv_placement cairn::raft cairn::wal Boost::headers
  PRIVATE leveldb::leveldb CairnSnappy::snappy)

# One member of a cluster, without any I/O of its own. The library also holds kv/service and the
# folders that only a node uses.
capnp_generate_cpp(rpc_schema_sources rpc_schema_headers replica/rpc/rpc.capnp)

cairn_library(kv_node INTERNAL
  node/disk/log_commits.cc
  node/disk/node_storage.cc
  node/peers/feature_levels.cc
  node/peers/peer_links.cc
  node/peers/peer_requests.cc
  node/peers/router.cc
  node/replication/log_mismatch.cc
  node/replication/raft_driver.cc
  node/runtime/node_runtime.cc
  node/runtime/ticker.cc
  node/runtime/timings.cc
  access/needs.cc
  access/principal.cc
  access/rights.cc
  limits/limiter.cc
  repair/state_watch.cc
  repair/states.cc
  replica/member/apply_stage.cc
  replica/read/ask_partition.cc
  replica/member/batch_timings.cc
  replica/rpc/fan_out.cc
  replica/read/folders.cc
  replica/routing/forwarder.cc
  replica/routing/leader_calls.cc
  replica/member/lifecycle.cc
  replica/read/list_cursor.cc
  replica/read/pins.cc
  replica/member/read_permit.cc
  replica/read/read_queue.cc
  replica/read/reads.cc
  replica/read/remote_reads.cc
  replica/member/replica.cc
  replica/member/replica_proposals.cc
  replica/member/replica_reads.cc
  replica/time/revision_clock.cc
  replica/routing/routes.cc
  replica/rpc/rpc.cc
  replica/read/scans.cc
  replica/rpc/trace_context.cc
  replica/member/waiters.cc
  replica/read/writer_waits.cc
  service/node.cc
  service/node_calls.cc
  service/renewal_rights.cc
  service/peer_dispatch.cc
  service/tick_schedule.cc
  service/admission/gate.cc
  service/leases/prerequisites.cc
  service/read/cut_view.cc
  service/read/direct_reads.cc
  service/read/list_cuts.cc
  service/read/lists.cc
  service/read/queries.cc
  service/read/read_publisher.cc
  service/revisions/closed_revisions.cc
  service/txn/commits.cc
  service/txn/range_service.cc
  service/txn/resolver.cc
  service/txn/transactions.cc
  service/write/conflict_queue.cc
  service/write/catch_up_pacer.cc
  service/write/write_pacer.cc
  service/write/log_window.cc
  service/write/writes.cc
  two_phase/coordinator.cc
  watch/change_record.cc
  watch/event_files.cc
  watch/event_log.cc
  watch/event_reader.cc
  watch/merged_watches.cc
  watch/poll.cc
  watch/watch_cursor.cc
  watch/watches.cc
  watch/watches_parked.cc
  ${rpc_schema_sources}
  COLD
  node/node_metrics.cc
  node/node_parts.cc
  node/node_ticks.cc
  node/disk/background_sync.cc
  node/disk/disk_monitor.cc
  node/disk/merge_pace.cc
  node/disk/node_directory.cc
  node/disk/recovery.cc
  node/disk/stall_monitor.cc
  node/members/admin_calls.cc
  node/members/admin_service.cc
  node/members/healer.cc
  node/members/joining.cc
  node/members/leader_balance.cc
  node/members/leader_transfers.cc
  node/members/peer_admission.cc
  node/members/reconciler.cc
  node/members/record_manager.cc
  node/members/replica_manager.cc
  node/members/suspension.cc
  node/peers/leader_gossip.cc
  node/peers/link_graph.cc
  node/peers/link_monitor.cc
  node/peers/refusals.cc
  node/peers/round_trips.cc
  node/replication/backup_cuts.cc
  node/replication/backups.cc
  node/replication/catch_up.cc
  node/replication/compaction.cc
  node/replication/garbage_manager.cc
  node/replication/log_archive.cc
  node/replication/member_positions.cc
  node/replication/memory_budget.cc
  node/replication/merge_monitor.cc
  node/replication/log_rescue.cc
  node/replication/log_retention.cc
  node/replication/upkeep.cc
  node/runtime/health_log.cc
  node/runtime/node_log.cc
  node/runtime/tracer.cc
  access/auth_service.cc
  access/edits.cc
  access/filters.cc
  access/policy_copy.cc
  access/sizes.cc
  access/tokens.cc
  access/waiting_reads.cc
  limits/accounts.cc
  limits/quota_blocked_writes.cc
  limits/quota_manager.cc
  limits/quota_partitions.cc
  limits/quota_round.cc
  limits/quota_service.cc
  limits/shares.cc
  limits/wait_shares.cc
  repair/bad_places.cc
  repair/damage.cc
  repair/scrub_place.cc
  repair/scrubber.cc
  repair/state_count.cc
  repair/state_repair.cc
  repair/state_rpc.cc
  repair/state_views.cc
  replica/time/cluster_clock.cc
  replica/read/read_budget.cc
  replica/snapshot/low_disk_grace.cc
  replica/snapshot/snapshot_inbox.cc
  replica/snapshot/snapshot_outbox.cc
  service/cluster_report.cc
  service/metrics_report.cc
  service/network_warnings.cc
  service/peer_server.cc
  service/requests.cc
  service/reshard_bounds.cc
  service/reshard_call.cc
  service/service_metrics.cc
  service/services.cc
  service/shutdown.cc
  service/startup.cc
  service/status_report.cc
  service/admission/access_control.cc
  service/admission/guarded_view.cc
  service/admission/holdings_monitor.cc
  service/admission/lease_checks.cc
  service/admission/policy_stand_in.cc
  service/admission/token_date.cc
  service/admission/txn_checks.cc
  service/leases/fenced_queries.cc
  service/leases/keep_alives.cc
  service/leases/lease_branches.cc
  service/leases/lease_calls.cc
  service/leases/lease_expiry.cc
  service/leases/lease_service.cc
  service/leases/lock_service.cc
  service/leases/lock_waiters.cc
  service/read/all_partition_reads.cc
  service/read/initial_items.cc
  service/read/lease_lists.cc
  service/resharding/handover.cc
  service/resharding/resharder.cc
  service/revisions/named_revisions.cc
  service/settings/backup_ledger.cc
  service/settings/config_service.cc
  service/settings/history_manager.cc
  service/txn/double_read.cc
  service/write/prefix_delete.cc
  service/write/session_opening.cc
  two_phase/page.cc
  two_phase/shares.cc
  watch/event_summary.cc
  watch/ownership_interval.cc
  watch/watches_moved.cc
  watch/watches_remote.cc)
set_source_files_properties(${rpc_schema_sources} PROPERTIES COMPILE_OPTIONS -w)
target_compile_definitions(cairn_kv_node PRIVATE CAIRN_VERSION="${PROJECT_VERSION}")
target_include_directories(cairn_kv_node PUBLIC
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/kv/include>)
target_link_libraries(cairn_kv_node
  PUBLIC cairn::raft cairn::wal cairn::net cairn::kv_command cairn::kv_placement cairn::kv_identity
         cairn::kv_engine cairn::kv_backup
  PRIVATE CapnProto::capnp OpenSSL::SSL leveldb::leveldb)

# Store, and its host with real threads, files and sockets.
cairn_library(kv
  audit/audit_acts.cc
  audit/audit_log.cc
  audit/auditor.cc
  host/audit_sinks.cc
  host/audit_writer.cc
  host/borrowed_turns.cc
  host/call_metrics.cc
  host/callback_executor.cc
  host/certificates.cc
  host/change_notifier.cc
  host/closing_hosts.cc
  host/host.cc
  host/host_stop.cc
  host/host_metrics.cc
  host/io_thread.cc
  host/io_threads.cc
  host/loop_watchdog.cc
  host/process.cc
  host/recent_refusals.cc
  host/store_backup_ledger.cc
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
cairn_add_part(cairn_kv schedule
  schedule/backup_files.cc
  schedule/change_feed.cc
  schedule/change_queue.cc
  schedule/change_writer.cc
  schedule/full_backup_job.cc
  schedule/full_backups.cc
  schedule/schedule.cc
  store/backup_schedule.cc)
cairn_compile_alone(store/backup_schedule.cc)
target_include_directories(cairn_kv PUBLIC
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
# Nothing here calls cairn::client, but a program that links only cairn::kv may use Client.
target_link_libraries(cairn_kv PUBLIC Boost::headers Threads::Threads
  PRIVATE cairn::kv_key_value cairn::kv_door cairn::kv_node cairn::kv_offline cairn::net cairn::wal
          cairn::client)

add_subdirectory(sim)
