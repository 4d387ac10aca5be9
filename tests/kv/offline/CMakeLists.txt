cairn_test(kv_offline_test LIBS cairn::kv_offline cairn::sim leveldb::leveldb TIMEOUT 300
  OPTIONS -DCAIRN_GOLDEN="${CMAKE_CURRENT_SOURCE_DIR}/golden"
  SOURCES backup_test.cc golden_test.cc recover_test.cc restore_test.cc verify_test.cc
          lost_partitions_test.cc retiring_replicas_test.cc)
