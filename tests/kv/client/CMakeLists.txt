cairn_test(kv_client_test LIBS cairn::kv
  SOURCES client_test.cc contract_test.cc doors_test.cc requests_test.cc retry_test.cc)

# client_writer links cairn::client alone; this test program has a whole node in it.
add_test(NAME kv_client_symbols
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/symbols_test.py
                 $<TARGET_FILE:client_writer> $<TARGET_FILE:kv_client_test>)
set_tests_properties(kv_client_symbols PROPERTIES LABELS process TIMEOUT 60)

cairn_test(kv_breaker_test LIBS cairn::client cairn::kv_door_messages
  SOURCES breaker_test.cc outage_test.cc)
