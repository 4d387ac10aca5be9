cairn_test(kv_lease_table_test
  LIBS cairn::kv_engine cairn::kv_command cairn::raft cairn::wal leveldb::leveldb
  SOURCES table_test.cc ../engine/fixture.cc)

# A simulated cluster is one thread, which ThreadSanitizer has nothing to say about.
if(NOT CAIRN_SANITIZE STREQUAL "thread")
  cairn_test(kv_lease_stories_test LIBS cairn::sim TIMEOUT 300 LABELS unit simulated
    SOURCES lease_stories_test.cc lifetime_stories_test.cc lock_stories_test.cc)
endif()
