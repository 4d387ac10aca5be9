# The bytes of backups. What is done with them offline is in kv/offline.
cairn_library(kv_backup
  backup_compression.cc
  backup_format.cc
  backup_walk.cc backup_map.cc)
target_link_libraries(cairn_kv_backup PUBLIC cairn::kv_engine cairn::wal Boost::headers)
