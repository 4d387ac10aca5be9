# The examples of tools/pipelines against their real engines. These tests are skipped until
# tools/pipelines/install has run, which the stage "pipelines" sees to.
set(analytics_python ${PROJECT_SOURCE_DIR}/build/analytics/bin/python)
set(if_installed sh -c "test -x \"$0\" || exit 77 && exec \"$0\" -B \"$@\"" ${analytics_python})
foreach(name analytics feed)
  add_test(NAME pipelines_${name}
           COMMAND ${if_installed} ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
endforeach()
add_test(NAME pipelines_demo
         COMMAND ${if_installed} ${PROJECT_SOURCE_DIR}/tests/demos/demos_test.py e2e_stack)
set_tests_properties(pipelines_analytics pipelines_feed pipelines_demo
  PROPERTIES LABELS pipelines TIMEOUT 600 SKIP_RETURN_CODE 77
             ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>")
