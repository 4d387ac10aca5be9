cairn_test(kv_client_test LIBS cairn::kv
  SOURCES client_test.cc contract_test.cc doors_test.cc requests_test.cc retry_test.cc)

# client_writer links cairn::client alone; this test program has a whole node in it.
cairn_python_test(kv_client_symbols symbols_test.py $<TARGET_FILE:client_writer>
                  ${PROJECT_BINARY_DIR}/bin/kv_client_test LABELS process interfaces TIMEOUT 60)

cairn_test(kv_breaker_test LIBS cairn::client cairn::kv_door_messages
  SOURCES breaker_test.cc outage_test.cc slow_nodes_test.cc)
