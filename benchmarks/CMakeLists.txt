# Google Benchmark programs; configure with -DCAIRN_BENCHMARKS=ON. Never timed tests.

# cairn_benchmark(name libraries...): the program of <name>.cc.
function(cairn_benchmark name)
  add_executable(${name} ${name}.cc)
  cairn_compile_settings(${name})
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
  target_link_libraries(${name} PRIVATE ${ARGN} benchmark::benchmark_main)
  add_dependencies(benchmarks ${name})
endfunction()

add_custom_target(benchmarks)
cairn_benchmark(core_bench cairn::raft)
cairn_benchmark(ring_bench cairn::kv_placement)
cairn_benchmark(store_bench cairn::kv)
cairn_benchmark(usage_bench cairn::kv)
cairn_benchmark(wal_bench cairn::wal)
cairn_benchmark(lease_performance cairn::kv)
cairn_benchmark(lock_performance cairn::kv)
cairn_benchmark(network_performance cairn::net)
add_subdirectory(replicated)

# What the load generator is measured against.
add_executable(constant_server constant_server.cc)
target_link_libraries(constant_server PRIVATE Boost::headers Threads::Threads)
cairn_compile_settings(constant_server)

# What watchers cost the puts of a running kvd.
add_executable(watch_load watch_load.cc)
cairn_compile_settings(watch_load)
add_dependencies(benchmarks watch_load)
