cairn_test(kv_key_value_test LIBS cairn::kv cairn::sim
  SOURCES contract_test.cc ends_test.cc new_token_test.cc trouble_test.cc transact_test.cc
    bounds_test.cc held_lease_test.cc result_test.cc many_reads_test.cc service_test.cc
    call_metrics_test.cc folders_test.cc many_keys_test.cc try_transact_test.cc
    defaults_test.cc contention_test.cc)
cairn_test(kv_key_value_members_test LIBS cairn::kv cairn::sim SOURCES members_test.cc)
# gcc sees Asio's own new and delete of a coroutine's frame as strangers.
cairn_test(kv_key_value_async_test LIBS cairn::kv SOURCES tokens_test.cc
  OPTIONS $<$<CXX_COMPILER_ID:GNU>:-Wno-mismatched-new-delete>)
