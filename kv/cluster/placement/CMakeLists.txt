cairn_library(kv_placement
  assign.cc
  cluster_change.cc
  cluster_record.cc
  hash.cc
  partition_map.cc
  ring.cc
  walk.cc
)
# Of raft/ only the words are needed, which are a header.
target_link_libraries(cairn_kv_placement PUBLIC cairn::kv_command Boost::headers)
