cairn_library(kv_placement
  assign.cc
  cluster_change.cc
  cluster_record.cc
  handover_command.cc
  hash.cc
  hash_ranges.cc
  resharding.cc
  partition_map.cc
  ring.cc
  walk.cc
  move_planner.cc
  spread.cc
  healing.cc
)
# Of raft/ only the words are needed, which are a header.
target_link_libraries(cairn_kv_placement PUBLIC cairn::kv_command Boost::headers)
