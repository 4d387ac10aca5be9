# The rules of the house, checked over the whole tree.
cairn_python_test(style_layers check.py layers ${PROJECT_SOURCE_DIR} LABELS style)
cairn_python_test(style_rules check.py rules ${PROJECT_SOURCE_DIR} LABELS style)
cairn_python_test(style_self_test self_test.py LABELS style)
cairn_python_test(style_alone alone_test.py LABELS style)
cairn_python_test(style_headers headers_test.py ${CMAKE_CXX_COMPILER} LABELS style)
if(NOT CAIRN_SANITIZE)  # Such a build lacks some tests.
  cairn_python_test(style_tiers tiers_test.py ${CMAKE_CTEST_COMMAND} ${PROJECT_BINARY_DIR} LABELS style)
endif()
