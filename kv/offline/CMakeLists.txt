# What is done with data directories and backups while no node runs on them.
cairn_library(kv_offline COLD
  addresses.cc
  backup_evidence.cc
  backup_file.cc
  backup_folder.cc
  backup_histories.cc
  change_file.cc
  roll_forward.cc
  scratch_map.cc
  lost_identity.cc
  overlay_file_system.cc
  rebuilt_log.cc
  recover.cc
  restore.cc
  restore_target.cc
  restored_locks.cc
  restored_txns.cc
  rewind.cc
  survivor.cc
  verify.cc
  wal_dump.cc
  cluster_tables.cc
  forced_group.cc
  key_owners.cc
  partition_repair.cc
  salvage.cc
  state_check.cc
  surviving_logs.cc)
target_link_libraries(cairn_kv_offline
  PUBLIC cairn::kv_backup cairn::kv_identity cairn::kv_node cairn::wal Boost::headers)
