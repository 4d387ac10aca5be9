# The pages that our programs write, in a browser.
foreach(program kvsim kvbench kvlab)
  add_test(NAME ${program}_report_test
           COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${program}_report_test.py
                   $<TARGET_FILE:${program}>)
  set_tests_properties(${program}_report_test PROPERTIES LABELS report TIMEOUT 900
                       SKIP_RETURN_CODE 77)
endforeach()

# A watch, as the browser's own EventSource reads it, and the console.
foreach(name event_source console)
  add_test(NAME ${name}_test
           COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(${name}_test PROPERTIES LABELS report TIMEOUT 900 SKIP_RETURN_CODE 77
                       ENVIRONMENT "CAIRN_BIN=$<TARGET_FILE_DIR:kvd>")
endforeach()
