add_library(leveldb_adapter STATIC ${PROJECT_SOURCE_DIR}/tools/examples/leveldb_adapter.cc)
cairn_compile_settings(leveldb_adapter)
target_link_libraries(leveldb_adapter PUBLIC cairn::kv leveldb::leveldb)
# LevelDB may lack RTTI. Our sanitizers check virtual tables, and get a LevelDB that has it.
if(NOT CAIRN_SANITIZE)
  target_compile_options(leveldb_adapter PRIVATE -fno-rtti)
  set_target_properties(leveldb_adapter PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
  set_source_files_properties(leveldb_adapter_counter.cc PROPERTIES COMPILE_OPTIONS -fno-rtti
                              SKIP_PRECOMPILE_HEADERS ON SKIP_UNITY_BUILD_INCLUSION ON)
endif()

cairn_test(leveldb_adapter_test LIBS leveldb_adapter cairn::kv_node cairn::wal
  SOURCES leveldb_adapter_test.cc)
cairn_test_program(leveldb_adapter_counter LIBS leveldb_adapter SOURCES leveldb_adapter_counter.cc)
cairn_python_test(process_leveldb_adapter leveldb_adapter_failover_test.py LABELS process interfaces
                  ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/process)
