# One member of a cluster, on seams alone. The library holds kv/replica and kv/repair too.
set(CAPNPC_SRC_PREFIX ${PROJECT_SOURCE_DIR})
set(CAPNPC_OUTPUT_DIR ${PROJECT_BINARY_DIR})
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/kv/replica)
capnp_generate_cpp(rpc_schema_sources rpc_schema_headers ${PROJECT_SOURCE_DIR}/kv/replica/rpc.capnp)

cairn_library(kv_node
  ../repair/damage.cc
  ../repair/scrubber.cc
  ../repair/state_repair.cc
  ../repair/state_rpc.cc
  ../repair/state_views.cc
  ../repair/state_watch.cc
  ../repair/states.cc
  ../replica/apply_stage.cc
  ../replica/flights.cc
  ../replica/forwarder.cc
  ../replica/leader_calls.cc
  ../replica/lifecycle.cc
  ../replica/list_cursor.cc
  ../replica/pins.cc
  ../replica/reads.cc
  ../replica/remote_reads.cc
  ../replica/replica.cc
  ../replica/replica_proposals.cc
  ../replica/revision_clock.cc
  ../replica/routes.cc
  ../replica/rpc.cc
  ../replica/scans.cc
  ../replica/snapshot_inbox.cc
  ../replica/snapshot_outbox.cc
  ../replica/trail.cc
  ../watch/change_record.cc
  ../watch/event_files.cc
  ../watch/event_log.cc
  ../watch/event_peers.cc
  ../watch/event_reader.cc
  ../watch/poll.cc
  ../watch/watch_cursor.cc
  ../watch/watches.cc
  ../watch/watches_parked.cc
  admin.cc
  admin_calls.cc
  admin_desk.cc
  admission.cc
  backups.cc
  closing.cc
  cluster_report.cc
  compaction.cc
  disk_watch.cc
  feature_levels.cc
  fenced_queries.cc
  gate.cc
  health_log.cc
  history_keeper.cc
  joining.cc
  keep_alives.cc
  leader_balance.cc
  leader_gossip.cc
  leader_transfers.cc
  lease_calls.cc
  lease_checks.cc
  lease_desk.cc
  lease_expiry.cc
  lists.cc
  lock_desk.cc
  lock_watch.cc
  log_commits.cc
  metrics_report.cc
  node.cc
  node_directory.cc
  node_log.cc
  node_parts.cc
  node_runtime.cc
  node_storage.cc
  peer_dispatch.cc
  peer_door.cc
  peer_links.cc
  peer_requests.cc
  prefix_delete.cc
  prerequisites.cc
  queries.cc
  reconciler.cc
  record_keeper.cc
  recovery.cc
  refusals.cc
  replica_keeper.cc
  request_relay.cc
  requests.cc
  router.cc
  shutdown.cc
  startup.cc
  status_report.cc
  surveys.cc
  tick_schedule.cc
  ticker.cc
  timings.cc
  transactions.cc
  turn.cc
  txn_checks.cc
  upkeep.cc
  writes.cc
  ../access/sizes.cc
  ../limits/accounts.cc
  ../limits/limiter.cc
  ../limits/quota_desk.cc
  ../limits/quota_keeper.cc
  ../limits/quota_partitions.cc
  ../limits/quota_round.cc
  ../limits/shares.cc
  ../limits/short_writes.cc
  ${rpc_schema_sources})
set_source_files_properties(${rpc_schema_sources} PROPERTIES COMPILE_OPTIONS -w)
target_compile_definitions(cairn_kv_node PRIVATE CAIRN_VERSION="${PROJECT_VERSION}")
target_include_directories(cairn_kv_node PUBLIC
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/kv/include>)
target_link_libraries(cairn_kv_node
  PUBLIC cairn::raft cairn::wal cairn::net cairn::kv_command cairn::kv_placement cairn::kv_identity
         cairn::kv_engine cairn::kv_backup
  PRIVATE CapnProto::capnp)
