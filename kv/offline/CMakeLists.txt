# What is done with data directories and backups while no node runs on them.
cairn_library(kv_offline COLD
  addresses.cc
  backups/backup_evidence.cc
  backups/backup_file.cc
  backups/backup_folder.cc
  backups/backup_histories.cc
  backups/change_file.cc
  restore/roll_forward.cc
  restore/scratch_map.cc
  recover/lost_identity.cc
  recover/overlay_file_system.cc
  recover/rebuilt_log.cc
  recover/recover.cc
  restore/restore.cc
  restore/restore_target.cc
  restore/restored_locks.cc
  restore/restored_txns.cc
  restore/rewind.cc
  recover/survivor.cc
  verify.cc
  wal_dump.cc
  recover/cluster_tables.cc
  recover/forced_group.cc
  recover/key_owners.cc
  recover/partition_repair.cc
  salvage.cc
  state_check.cc
  recover/stale_tokens.cc
  recover/surviving_logs.cc)
target_link_libraries(cairn_kv_offline
  PUBLIC cairn::kv_backup cairn::kv_identity cairn::kv_node cairn::wal Boost::headers)
