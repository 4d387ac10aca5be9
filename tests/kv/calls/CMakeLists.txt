cairn_test(kv_every_call_test LIBS cairn::kv cairn::sim
  SOURCES every_call_test.cc cancellation_test.cc client_test.cc slow_grant_test.cc
  OPTIONS "-DCAIRN_PUBLIC_HEADERS=\"${PROJECT_SOURCE_DIR}/kv/include/cairn/kv\"")
