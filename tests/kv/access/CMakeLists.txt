# Users, roles and tokens: the pure parts, and simulated clusters.
if(NOT CAIRN_SANITIZE STREQUAL "thread")
  cairn_test(kv_access_test LIBS cairn::kv_offline cairn::sim LABELS unit simulated
    SOURCES matrix_test.cc policy_test.cc revocation_test.cc secrecy_test.cc users_test.cc)
endif()
