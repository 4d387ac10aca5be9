cairn_test(kv_placement_test
  LIBS cairn::kv_placement
  SOURCES churn_test.cc cluster_record_test.cc hash_test.cc partition_map_test.cc ring_test.cc
          move_planner_test.cc spread_test.cc healing_test.cc
)
