# What was written for a released version goes on working: a program, and the flags, routes and
# metrics of the tools.
add_executable(released_program_test program.cc)
cairn_compile_settings(released_program_test)
set_target_properties(released_program_test PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
target_link_libraries(released_program_test PRIVATE cairn::kv cairn::http cairn::sim)
add_dependencies(first_tier released_program_test)

set(options LABELS process interfaces ENVIRONMENT CAIRN_PATIENCE=4)
cairn_add_test(released_program_test released_program_test ${options} CAIRN_BIN=$<TARGET_FILE_DIR:kvd>)
cairn_test_program(released_tokens_test LIBS cairn::kv SOURCES tokens.cc)
set_target_properties(released_tokens_test PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
target_compile_options(released_tokens_test PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-mismatched-new-delete>)
cairn_add_test(released_tokens_test released_tokens_test)
cairn_python_test(released_interface interface_test.py ${options})
if(NOT CAIRN_HAS_ETCD)
  set_property(TEST released_interface APPEND PROPERTY ENVIRONMENT CAIRN_WITHOUT_ETCD=1)
endif()
