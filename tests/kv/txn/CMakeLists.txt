cairn_test(kv_txn_test
  LIBS cairn::kv_node cairn::kv_engine leveldb::leveldb
  SOURCES ../engine/fixture.cc apply_test.cc checks_test.cc codec_test.cc model_test.cc
    paging_test.cc)

if(NOT CAIRN_SANITIZE STREQUAL "thread")
  cairn_test(kv_txn_story_test LIBS cairn::sim LABELS unit simulated
    SOURCES claim_test.cc range_story_test.cc spanning_test.cc story_test.cc)
endif()
