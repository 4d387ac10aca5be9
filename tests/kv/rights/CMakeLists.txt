cairn_test(kv_rights_test LIBS cairn::http cairn::kv cairn::tools
  SOURCES client_rights_test.cc route_rights_test.cc)
