# These stories run on one thread, so ThreadSanitizer has nothing to judge.
if(CAIRN_SANITIZE STREQUAL "thread")
  return()
endif()

cairn_test(kv_reads_test LIBS cairn::sim LABELS unit simulated
  SOURCES consistency_test.cc explain_test.cc list_cursor_test.cc lists_test.cc revision_test.cc)
