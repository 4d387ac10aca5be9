cairn_test(kv_door_test LIBS cairn::kv cairn::kv_door SOURCES door_test.cc messages_test.cc)
