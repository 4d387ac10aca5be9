if(NOT CAIRN_SANITIZE STREQUAL "thread")
  file(GLOB stories CONFIGURE_DEPENDS *_test.cc)
  cairn_test(kv_resharding_test LIBS cairn::kv_offline cairn::sim LABELS unit simulated SOURCES ${stories})
endif()
