# The rules of the house, checked over the whole tree.
cairn_python_test(style_layers check.py layers ${PROJECT_SOURCE_DIR} LABELS style)
cairn_python_test(style_rules check.py rules ${PROJECT_SOURCE_DIR} LABELS style)
cairn_python_test(style_self_test self_test.py LABELS style)
cairn_python_test(style_alone alone_test.py LABELS style)
cairn_python_test(style_headers headers_test.py ${CMAKE_CXX_COMPILER} LABELS style)
cairn_python_test(style_fedora fedora_test.py ${CMAKE_CXX_COMPILER}
                  "$<JOIN:$<TARGET_PROPERTY:cairn_kv_engine,INCLUDE_DIRECTORIES>,:>:" LABELS style)
if(NOT CAIRN_SANITIZE)  # Such a build lacks some tests.
  cairn_python_test(style_tiers tiers_test.py ${CMAKE_CTEST_COMMAND} ${PROJECT_BINARY_DIR} LABELS style)
endif()

# The quickstart's targets must not need the static link, which only Debian's packages allow.
if(CMAKE_GENERATOR STREQUAL "Ninja" AND TARGET static_programs)
  add_test(NAME style_no_static_link
           COMMAND ${CMAKE_MAKE_PROGRAM} -C ${CMAKE_BINARY_DIR} -t commands kvd kvctl kvbench)
  set_tests_properties(style_no_static_link PROPERTIES LABELS style FAIL_REGULAR_EXPRESSION "-static-pie")
endif()
