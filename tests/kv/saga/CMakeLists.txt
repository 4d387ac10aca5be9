cairn_test(kv_saga_test LIBS cairn::kv cairn::sim SOURCES saga_test.cc)
