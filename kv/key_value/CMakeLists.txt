# The calls of KeyValue, which Store, Client and the simulator share.
cairn_library(kv_key_value
  attempt.cc
  backup.cc
  follower.cc
  held_lease.cc
  key_value.cc
  lock.cc
  lost_claim.cc
  pinned_reads.cc
  renewer.cc
  stoppable_calls.cc
  transact.cc
  wait_for_replicas.cc
  watch.cc)
target_link_libraries(cairn_kv_key_value PUBLIC cairn::kv_command Threads::Threads)
