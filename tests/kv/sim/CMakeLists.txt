# A simulated cluster is one thread: ThreadSanitizer is spared what it cannot judge, here by not
# building it, elsewhere by the label.
if(CAIRN_SANITIZE STREQUAL "thread")
  return()
endif()

cairn_test(kv_sim_parts_test LIBS cairn::sim LABELS unit simulated
  SOURCES history_test.cc network_test.cc parts_test.cc report_test.cc)
cairn_test(kv_sim_test LIBS cairn::sim TIMEOUT 900 LABELS unit simulated
  SOURCES cluster_test.cc branches.cc crash_test.cc damage_test.cc founding_test.cc
    direct_write_test.cc drain_test.cc full_disk_test.cc lease_test.cc member_test.cc
    operator_test.cc partition_test.cc power_sweep_test.cc quiet_test.cc replay_test.cc
    retired_replica_test.cc snapshot_test.cc states_test.cc)
cairn_test(kv_sim_half_broken_test LIBS cairn::sim LABELS unit simulated
  SOURCES half_broken_test.cc health_test.cc)
cairn_test(kv_sim_broken_links_test LIBS cairn::sim TIMEOUT 300 LABELS unit simulated
  SOURCES broken_links_test.cc)
cairn_test(kv_sim_wide_area_test LIBS cairn::sim TIMEOUT 300 LABELS unit simulated
  SOURCES wide_area_test.cc preferred_leader_test.cc catch_up_test.cc)
cairn_test(kv_sim_healing_test LIBS cairn::sim TIMEOUT 300 LABELS unit simulated
  SOURCES bad_bytes_test.cc healing_test.cc)
cairn_test(kv_sim_stall_test LIBS cairn::sim TIMEOUT 300 LABELS unit simulated
  SOURCES stall_test.cc)
cairn_test(kv_sim_slow_merges_test LIBS cairn::sim TIMEOUT 300 LABELS unit simulated
  SOURCES slow_merges_test.cc)
cairn_test(kv_sim_availability_test LIBS cairn::sim LABELS unit simulated
  SOURCES availability_test.cc)
cairn_test(kv_sim_steady_load_test LIBS cairn::sim TIMEOUT 600 LABELS unit simulated
  SOURCES steady_load_test.cc)
cairn_test(kv_sim_copies_test LIBS cairn::sim LABELS unit simulated
  SOURCES copies_test.cc reinstall_test.cc)
cairn_test(kv_sim_mishaps_test LIBS cairn::sim TIMEOUT 300 LABELS unit simulated
  SOURCES identity_test.cc lost_log_test.cc straggler_test.cc)
cairn_test(kv_sim_backups_test LIBS cairn::sim TIMEOUT 300 LABELS unit simulated
  SOURCES backup_histories_test.cc backup_holes_test.cc scheduled_backups_test.cc)
cairn_test(kv_sim_space_test LIBS cairn::sim LABELS unit simulated SOURCES space_test.cc)
cairn_test(kv_sim_upgrade_test LIBS cairn::sim LABELS unit simulated SOURCES upgrade_test.cc)
cairn_test(kv_sim_workloads_test LIBS cairn::sim TIMEOUT 300 LABELS unit simulated
  SOURCES workloads_test.cc)
cairn_test(kv_linearizability_test LIBS cairn::sim TIMEOUT 300 LABELS unit simulated
  SOURCES linearizability_test.cc workload.cc)
cairn_test(kv_sim_run_test LIBS cairn::sim TIMEOUT 300 LABELS unit simulated
  SOURCES ledger_test.cc nemesis_test.cc program_test.cc run_test.cc witness_test.cc)

# The errno sweep is a program of its own: its last line is its result. Short here, whole in
# tools/test --full.
cairn_test_program(errno_sweep LIBS cairn::sim SOURCES errno_sweep.cc branches.cc sweep_story.cc)
set(strides 9 11)
if(CAIRN_SANITIZE)
  set(strides 97 151)  # a story takes ten times as long
endif()
list(GET strides 0 alone)
list(GET strides 1 cluster)
cairn_add_test(errno_sweep errno_sweep --stride ${alone} LABELS unit simulated TIMEOUT 900)
cairn_add_test(errno_sweep_cluster errno_sweep --nodes 3 --stride ${cluster}
               LABELS full simulated TIMEOUT 900)

# Likewise for memory. Whose an allocation is, the program finds in its own symbols.
if(NOT CAIRN_SANITIZE)
  cairn_test_program(alloc_sweep LIBS cairn::sim SOURCES alloc_sweep.cc sweep_story.cc)
  set_target_properties(alloc_sweep PROPERTIES ENABLE_EXPORTS ON)
  cairn_add_test(alloc_sweep alloc_sweep --stride 97 LABELS unit simulated)
  cairn_add_test(alloc_sweep_cluster alloc_sweep --nodes 3 --stride 499 LABELS unit simulated)
endif()
