# History and usage: on one engine, and on simulated clusters.
cairn_test(kv_past_engine_test
  LIBS cairn::kv_engine cairn::kv_command cairn::kv_placement cairn::raft cairn::wal leveldb::leveldb
  SOURCES ../engine/fixture.cc history_test.cc random_log_test.cc usage_test.cc
    history_blocks_test.cc timeline_test.cc)
if(NOT CAIRN_SANITIZE STREQUAL "thread")
  cairn_test(kv_past_test LIBS cairn::kv_offline cairn::sim LABELS unit simulated
    SOURCES backup_test.cc cluster_test.cc wrong_clocks_test.cc)
endif()
