# The rules of the house, checked over the whole tree (label style).
foreach(kind layers rules)
  add_test(NAME style_${kind}
           COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/check.py ${kind}
                   ${PROJECT_SOURCE_DIR})
endforeach()
add_test(NAME style_self_test
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/self_test.py)
add_test(NAME style_alone
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/alone_test.py)
set_tests_properties(style_layers style_rules style_self_test style_alone
                     PROPERTIES LABELS style TIMEOUT 180)
