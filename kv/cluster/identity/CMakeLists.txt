cairn_library(kv_identity COLD
  founding.cc
  founding_record.cc
  identity.cc
  judge.cc
  last_policy.cc
  markers.cc
  quarantine.cc
  sealed_file.cc
)
# Of net/ only the words are needed, which are a header.
target_link_libraries(cairn_kv_identity
  PUBLIC cairn::kv_command cairn::kv_placement cairn::wal Boost::headers)
