# Readers of bytes that others wrote. Everywhere: the corpus is replayed, with many small changes of
# each file, by a plain driver. With CAIRN_FUZZ (preset fuzz, clang): libFuzzer programs too.
#
#   cmake --preset fuzz && cmake --build build/fuzz -- fuzzers
#   build/fuzz/bin/fuzz_wal -max_total_time=120 NEW-DIRECTORY tests/fuzz/corpus/wal
function(cairn_fuzz name)
  cmake_parse_arguments(F "" "" "LIBS" ${ARGN})
  set(replay fuzz_${name}_replay)
  add_executable(${replay} ${name}.cc allocation_meter.cc replay_main.cc)
  cairn_compile_settings(${replay})
  target_include_directories(${replay} PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
  target_link_libraries(${replay} PRIVATE ${F_LIBS})
  add_test(NAME ${replay} COMMAND ${replay} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  set_tests_properties(${replay} PROPERTIES LABELS unit TIMEOUT 300)
  if(CAIRN_FUZZ)
    add_executable(fuzz_${name} ${name}.cc allocation_meter.cc)
    cairn_compile_settings(fuzz_${name})
    target_include_directories(fuzz_${name} PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
    target_link_libraries(fuzz_${name} PRIVATE ${F_LIBS})
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzzers fuzz_${name})
  endif()
endfunction()

if(CAIRN_FUZZ)
  add_custom_target(fuzzers)
endif()
cairn_fuzz(wal LIBS cairn::wal)
cairn_fuzz(snapshot_stream LIBS cairn::kv_engine)
cairn_fuzz(backup LIBS cairn::kv_backup)
cairn_fuzz(frame LIBS cairn::net)
cairn_fuzz(command LIBS cairn::kv_command)
cairn_fuzz(door LIBS cairn::kv_door)
cairn_fuzz(import LIBS cairn::transfer)

add_executable(make_corpus EXCLUDE_FROM_ALL make_corpus.cc)
cairn_compile_settings(make_corpus)
target_include_directories(make_corpus PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
target_link_libraries(make_corpus PRIVATE cairn::sim cairn::kv_backup cairn::kv_door)
