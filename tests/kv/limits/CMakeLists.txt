# Limits of users and addresses, and quotas: alone, on one engine, and on simulated clusters.
if(NOT CAIRN_SANITIZE STREQUAL "thread")
  cairn_test(kv_limits_test LIBS cairn::kv_offline cairn::sim leveldb::leveldb LABELS unit simulated
    SOURCES ../engine/fixture.cc limiter_test.cc quota_cluster_test.cc quota_table_test.cc)
endif()
cairn_test(kv_limits_embedded_test LIBS cairn::kv cairn::client SOURCES embedded_test.cc)
