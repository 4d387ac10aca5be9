cairn_test(http_test
  LIBS cairn::http Boost::json Boost::headers Threads::Threads
  SOURCES
    chunks_test.cc
    fake_backend.cc
    heads_test.cc
    head_mutation_test.cc
    json_text_test.cc
    member_routes_test.cc
    node_routes_test.cc
    params_test.cc
    problem_test.cc
    prometheus_test.cc
    render_test.cc
    request_reader_test.cc
    routes_test.cc
    server_fixture.cc
    server_hostile_test.cc
    server_life_test.cc
    server_pipeline_test.cc
    server_routes_test.cc
    test_client.cc
    request_routes_test.cc
    times_test.cc
    txn_json_test.cc
    waiting_test.cc)

cairn_test(http_threads_test LIBS cairn::http SOURCES io_threads_test.cc test_client.cc)
