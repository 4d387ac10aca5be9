cairn_test(kv_event_log_test LIBS cairn::kv_node SOURCES event_log_test.cc pieces_test.cc)
# A simulated cluster is one thread, so ThreadSanitizer has nothing to judge there.
if(NOT CAIRN_SANITIZE STREQUAL "thread")
  cairn_test(kv_watch_test LIBS cairn::sim LABELS unit simulated
    SOURCES resume_test.cc take_test.cc watch_test.cc)
endif()
