# The calls of KeyValue, which Store, Client and the simulator share.
cairn_library(kv_key_value
  attempt.cc
  backup.cc
  direct_snapshot.cc follower.cc
  get_many.cc
  held_lease.cc
  key_value.cc
  lists.cc
  lock.cc
  lost_claim.cc
  pinned_reads.cc
  remove_all.cc
  renewer.cc
  stoppable_calls.cc
  transact.cc
  transaction_commit.cc
  transaction_retry.cc
  transaction_snapshot.cc
  wait_for_replicas.cc
  watch.cc)
target_link_libraries(cairn_kv_key_value PUBLIC cairn::kv_command Threads::Threads)
