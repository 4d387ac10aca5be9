# What docs/demos.md tells is what the demos print.
foreach(demo raft network consistency replication saga chaos balancer discovery governance grow)
  add_test(NAME demo_${demo}
           COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/demos_test.py ${demo})
  set_tests_properties(demo_${demo} PROPERTIES LABELS process TIMEOUT 300 SKIP_RETURN_CODE 77
                       ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>")
endforeach()
set_tests_properties(demo_balancer PROPERTIES LABELS foreign)  # It runs HAProxy.
set_tests_properties(demo_grow PROPERTIES LABELS full)  # It runs nine nodes.
