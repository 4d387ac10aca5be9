cairn_test(raft_test
  LIBS cairn::raft
  SOURCES
    cluster.cc
    configuration_test.cc
    core_test.cc
    leader_lost_test.cc
    lease_test.cc
    links_test.cc
    log_test.cc
    lost_one_test.cc
    membership_test.cc
    oracles.cc
    paper_test.cc
    priority_test.cc
    progress_test.cc
    quiet_test.cc
    quorum_test.cc
    reads_test.cc
    snapshot_test.cc
    transfer_test.cc
    slow_disks_test.cc
    slow_links_test.cc
)

# One test a file of scenarios/; CAIRN_REWRITE=1 writes the present output into them.
cairn_test(raft_scenario_test
  LIBS cairn::raft
  SOURCES cluster.cc conformance_test.cc scenario.cc scenario_test.cc
  LABELS scenario
  OPTIONS -DCAIRN_SCENARIO_DIR="${CMAKE_CURRENT_SOURCE_DIR}/scenarios"
          -DCAIRN_CONFORMANCE="${PROJECT_SOURCE_DIR}/docs/internals/raft-conformance.md"
)

# CAIRN_SEED=n runs that seed alone, CAIRN_SEEDS=n as many.
cairn_test(raft_random_test
  LIBS cairn::raft
  SOURCES cluster.cc oracles.cc random_test.cc
  LABELS sim-smoke
)
