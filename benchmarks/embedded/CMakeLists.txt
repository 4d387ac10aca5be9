# One embedded node beside plain LevelDB, and beside RocksDB, LMDB and SQLite where they are
# installed. The programs need no Google Benchmark, and are built only when they are named:
# --target embedded_bench.
set(adapter ${PROJECT_SOURCE_DIR}/tools/examples/leveldb_adapter.cc)
if(NOT CAIRN_SANITIZE)  # LevelDB may lack RTTI, which a class that derives from its DB would need.
  set_source_files_properties(${adapter} PROPERTIES COMPILE_OPTIONS -fno-rtti
                              SKIP_PRECOMPILE_HEADERS ON SKIP_UNITY_BUILD_INCLUSION ON)
endif()
add_library(contenders OBJECT cairn_contender.cc cairn_session.cc level_contenders.cc ${adapter})
cairn_compile_settings(contenders)
target_include_directories(contenders PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(contenders PUBLIC cairn::kv leveldb::leveldb)

add_executable(embedded_bench dataset.cc embedded_bench.cc measure.cc mixes.cc report.cc
  footprint.cc timing.cc transactions.cc)
add_executable(sustained_bench sustained_bench.cc)
foreach(program embedded_bench sustained_bench)
  cairn_compile_settings(${program})
  target_link_libraries(${program} PRIVATE contenders)
endforeach()

# with_store(NAME header library): links that store if it is installed, and defines CAIRN_WITH_<NAME>.
function(with_store name header library)
  find_path(CAIRN_${name}_INCLUDE_DIR ${header})
  find_library(CAIRN_${name}_LIBRARY ${library})
  mark_as_advanced(CAIRN_${name}_INCLUDE_DIR CAIRN_${name}_LIBRARY)
  if(CAIRN_${name}_INCLUDE_DIR AND CAIRN_${name}_LIBRARY)
    target_compile_definitions(contenders PUBLIC CAIRN_WITH_${name})
    target_include_directories(contenders SYSTEM PRIVATE ${CAIRN_${name}_INCLUDE_DIR})
    target_link_libraries(contenders PUBLIC ${CAIRN_${name}_LIBRARY})
    target_sources(contenders PRIVATE ${ARGN})
  endif()
endfunction()
with_store(ROCKSDB rocksdb/db.h rocksdb rocksdb_session.cc)
with_store(LMDB lmdb.h lmdb lmdb_contender.cc)
with_store(SQLITE sqlite3.h sqlite3 sqlite_session.cc)
