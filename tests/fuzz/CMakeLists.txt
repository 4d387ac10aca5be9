# Readers of bytes that others wrote. Everywhere: the corpus is replayed, with many small changes of
# each file, by a plain driver. With CAIRN_FUZZ (preset fuzz, clang): libFuzzer programs too.
#
#   cmake --preset fuzz && cmake --build build/fuzz -- fuzzers
#   build/fuzz/bin/fuzz_wal -max_total_time=120 NEW-DIRECTORY tests/fuzz/corpus/wal
function(cairn_fuzz name)
  cmake_parse_arguments(F "" "" "LIBS" ${ARGN})
  set(replay fuzz_${name}_replay)
  cairn_test_program(${replay} LIBS ${F_LIBS} SOURCES ${name}.cc allocation_meter.cc replay_main.cc)
  cairn_add_test(${replay} ${replay} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  if(CAIRN_FUZZ)
    cairn_test_program(fuzz_${name} LIBS ${F_LIBS} SOURCES ${name}.cc allocation_meter.cc)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
    add_dependencies(fuzzers fuzz_${name})
  endif()
endfunction()

if(CAIRN_FUZZ)
  add_custom_target(fuzzers)
endif()
cairn_fuzz(wal LIBS cairn::wal)
cairn_fuzz(snapshot_stream LIBS cairn::kv_engine)
cairn_fuzz(table LIBS cairn::kv_engine leveldb::leveldb)
cairn_fuzz(value_file LIBS cairn::kv_engine)
cairn_fuzz(backup LIBS cairn::kv_backup)
cairn_fuzz(change_file LIBS cairn::kv_offline)
cairn_fuzz(frame LIBS cairn::net)
cairn_fuzz(command LIBS cairn::kv_command)
cairn_fuzz(table_record LIBS cairn::kv_command)
cairn_fuzz(request LIBS cairn::kv_command)
cairn_fuzz(door LIBS cairn::kv_door)
cairn_fuzz(import LIBS cairn::transfer)
if(CAIRN_HAS_ETCD)
  cairn_fuzz(etcd_wire LIBS cairn::etcd_wire)
  cairn_fuzz(etcd_connection LIBS cairn::etcd_server cairn::etcd_wire)
endif()

cairn_test_program(make_corpus LIBS cairn::sim cairn::kv_backup cairn::kv_door SOURCES make_corpus.cc)
set_target_properties(make_corpus PROPERTIES EXCLUDE_FROM_ALL ON)
