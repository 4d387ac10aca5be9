# One embedded node beside plain LevelDB, and beside RocksDB and LMDB where they are installed. It
# needs no Google Benchmark, and is built only when it is named: --target embedded_bench.
add_executable(embedded_bench
  cairn_contender.cc dataset.cc embedded_bench.cc level_contenders.cc measure.cc report.cc
  footprint.cc)
cairn_compile_settings(embedded_bench)
target_include_directories(embedded_bench PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(embedded_bench PRIVATE cairn::kv leveldb::leveldb)

# with_store(NAME header library): links that store if it is installed, and defines CAIRN_WITH_<NAME>.
function(with_store name header library)
  find_path(CAIRN_${name}_INCLUDE_DIR ${header})
  find_library(CAIRN_${name}_LIBRARY ${library})
  mark_as_advanced(CAIRN_${name}_INCLUDE_DIR CAIRN_${name}_LIBRARY)
  if(CAIRN_${name}_INCLUDE_DIR AND CAIRN_${name}_LIBRARY)
    target_compile_definitions(embedded_bench PRIVATE CAIRN_WITH_${name})
    target_include_directories(embedded_bench SYSTEM PRIVATE ${CAIRN_${name}_INCLUDE_DIR})
    target_link_libraries(embedded_bench PRIVATE ${CAIRN_${name}_LIBRARY})
    target_sources(embedded_bench PRIVATE ${ARGN})
  endif()
endfunction()
with_store(ROCKSDB rocksdb/db.h rocksdb)
with_store(LMDB lmdb.h lmdb lmdb_contender.cc)
