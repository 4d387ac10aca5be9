cairn_test(tools_test
  LIBS cairn::bench_load cairn::sim
  SOURCES
    answers_test.cc
    audit_test.cc
    base64_test.cc
    generators_test.cc
    histogram_test.cc
    http_message_test.cc
    lane_test.cc
    line_sink_test.cc
    long_run_test.cc
    report_test.cc
    wait_limit_test.cc
    settings_test.cc
    text_table_test.cc
    txn_lines_test.cc
    units_test.cc
    verdict_test.cc)

cairn_test(capacity_model_test LIBS cairn::bench_load LABELS unit simulated
           SOURCES capacity_model_test.cc)
cairn_test(list_history_test LIBS cairn::bench_load SOURCES list_history_test.cc)

if(NOT CAIRN_PORTABLE)
  set(control_groups control_group_test.cc)
endif()
cairn_test(kvd_options_test
  LIBS cairn::server
  SOURCES kvd_log_test.cc kvd_options_test.cc ${control_groups})

# The programs against a door made of Python, which can fail in every way that is asked of it.
foreach(test kvctl kvctl_status kvbench kvbench_capacity kvbench_inputs kvbench_queue
             kvbench_truth kvbench_txn)
  string(REGEX REPLACE "_.*" "" program ${test})
  cairn_python_test(${test}_test ${test}_test.py $<TARGET_FILE:${program}>)
endforeach()

cairn_python_test(toolchain_test toolchain_test.py)
cairn_python_test(peers_test peers_test.py)
