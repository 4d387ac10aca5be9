cairn_test(kv_audit_test LIBS cairn::kv SOURCES audit_log_test.cc audit_sinks_test.cc)
