# Which tests share a program, and which wait for tools/test --checks. A test that is not named here
# has a program of its own and is in the first tier, unless its label belongs to a later stage. Each
# test lists its sources in the CMakeLists.txt of its folder.

# Every program instantiates the same templates again, so a test costs several times less in a shared
# one. Keep a program near 5,000 lines, for which the compiler needs 1.5 GB.
cairn_shared_program(raft_tests raft_test raft_scenario_test raft_random_test)
cairn_shared_program(codec_tests removed_files_test net_codec_test kv_command_test etcd_wire_test)
cairn_shared_program(store_tests
  kv_store_test kv_store_threads_test kv_store_turns_test kv_store_stop_test kv_store_embedding_test
  kv_held_calls_test kv_test_cluster_test kv_key_value_async_test kv_limits_embedded_test
  kv_backup_schedule_test)
cairn_shared_program(client_tests
  kv_client_test kv_breaker_test kv_door_test kv_key_value_test kv_key_value_members_test
  kv_saga_test)
cairn_shared_program(http_tests http_test http_threads_test)

cairn_shared_program(net_tests SECOND_TIER net_peer_set_test net_asio_test net_tls_test)
cairn_shared_program(table_tests SECOND_TIER
  kv_lease_table_test kv_past_engine_test kv_txn_test kv_event_log_test kv_identity_test
  kv_audit_test)
cairn_shared_program(crash_tests SECOND_TIER
  kv_sim_test kv_sim_parts_test kv_sim_copies_test kv_sim_upgrade_test kv_linearizability_test)
cairn_shared_program(availability_tests SECOND_TIER
  kv_sim_half_broken_test kv_sim_broken_links_test kv_sim_wide_area_test kv_sim_healing_test
  kv_sim_stall_test kv_sim_slow_merges_test kv_sim_availability_test kv_sim_workloads_test
  kv_sim_run_test)
cairn_shared_program(feature_tests SECOND_TIER
  kv_lease_stories_test kv_past_test kv_watch_test kv_reads_test kv_txn_story_test
  kv_sim_steady_load_test kv_resharding_test)
cairn_shared_program(operation_tests SECOND_TIER
  kv_offline_test kv_limits_test kv_access_test kv_sim_space_test)
cairn_shared_program(program_tests SECOND_TIER
  tools_test list_history_test kvd_options_test kv_rights_test sim_shrink_test)

# The rest of the second tier. README.md names what the first tier keeps for each feature.
cairn_second_tier(
  kv_node_test kv_placement_test kv_store_process_test kv_client_symbols sim_alone_test lab_test
  kv_store_space_test ".*leveldb_adapter.*" capacity_model_test process_spellings
  kv_every_call_test released_tokens_test kv_sim_mishaps_test kv_store_memory_test
  docs_examples_test "fuzz_.*" errno_sweep "alloc_sweep.*" assignments_test lessons_on_real_nodes
  "kvsim_(seeds|membership|resharding|healing|regressions|same_hash|links)"
  "process_(bench|catch_up|continuous_backup|corruption|faults|rolling|rot|soak|trust)" demo_chaos
  process_backup_promises kv_sim_backups_test
  "process_(audit|backup|coordination|hostile|limits|manners|openapi|tls|traces)_threads"
  "embed_(simulated|examples|linking|optimised)")

# These get the label "slow". The stages more-embed and foreign leave them to tools/test --full.
set(cairn_slow_tests embed_linking embed_optimised clients_packages process_clients_threads
  process_filesystems process_hosts process_proxy_threads)

# These are the longest of their stages. They start first, so that no stage ends with one alone.
set(cairn_long_tests assignments_test clients_python clients_typescript console_test docs_commands
  embed_examples etcd_import etcd_promises etcd_same_stories kv_sim_test kvbench_capacity_test
  leveldb_adapter_test process_backup_promises process_faults process_leveldb_adapter)
