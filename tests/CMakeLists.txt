# cairn_test links this into every GoogleTest program.
add_library(removed_files OBJECT removed_files.cc)
cairn_compile_settings(removed_files)
target_include_directories(removed_files PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(removed_files PRIVATE GTest::gmock)
cairn_test(removed_files_test SOURCES removed_files_test.cc)

# Makes the nodes of a test run without I/O threads, and adds NAME_threads, in which they have three.
# The further arguments are the test's command.
function(cairn_test_with_threads name label)
  get_test_property(${name} ENVIRONMENT environment)
  add_test(NAME ${name}_threads COMMAND ${ARGN})
  set_tests_properties(${name}_threads PROPERTIES LABELS ${label} TIMEOUT 900
                       ENVIRONMENT "${environment};CAIRN_IO_THREADS=3")
  set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT CAIRN_IO_THREADS=0)
endfunction()

# tests/<folder> mirrors the sources; process has real processes, embed outside projects, style the
# rules of the house, sim the simulator's own checks, report the pages that programs write. CTest's
# labels: unit (the default), process, embed, package, style, foreign (needs programs of other
# makers), report (needs a browser), upgrade and full (take minutes).
foreach(folder raft wal net kv http etcd tools lab fuzz sim report process demos docs released embed
               package style clients pipelines hacking)
  add_subdirectory(${folder})
endforeach()
