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
    settings_test.cc
    text_table_test.cc
    txn_lines_test.cc
    units_test.cc
    verdict_test.cc)

cairn_test(list_history_test LIBS cairn::bench_load SOURCES list_history_test.cc)

if(NOT CAIRN_PORTABLE)
  set(control_groups control_group_test.cc)
endif()
cairn_test(kvd_options_test
  LIBS cairn::server
  SOURCES kvd_log_test.cc kvd_options_test.cc ${control_groups})

# The programs against a door made of Python, which can fail in every way that is asked of it.
foreach(test kvctl kvctl_status kvbench kvbench_truth kvbench_txn)
  string(REGEX REPLACE "_.*" "" program ${test})
  add_test(NAME ${test}_test
           COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${test}_test.py
                   $<TARGET_FILE:${program}>)
  set_tests_properties(${test}_test PROPERTIES LABELS unit TIMEOUT 600)
endforeach()

add_test(NAME toolchain_test
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/toolchain_test.py)
set_tests_properties(toolchain_test PROPERTIES LABELS unit TIMEOUT 120)

add_test(NAME peers_test COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/peers_test.py)
set_tests_properties(peers_test PROPERTIES LABELS unit TIMEOUT 60)
cairn_compile_alone(control_group_test.cc lane_test.cc)

# Every lesson's commands, against what its page says. Sanitizers see the same code in lab_test.
if(NOT CAIRN_SANITIZE)
  add_test(NAME lessons_test
           COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tests/lab/lessons_test.py
                   $<TARGET_FILE:kvlab>)
  set_tests_properties(lessons_test PROPERTIES LABELS unit TIMEOUT 300)
endif()
