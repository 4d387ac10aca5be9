# Nodes of the section `replicated` of tools/bench-peers. The other stores' nodes need libraries
# that are only unpacked, so benchmarks/peers/programs.sh builds them.
add_library(replicated_driver OBJECT driver.cc)
cairn_compile_settings(replicated_driver)
target_include_directories(replicated_driver PUBLIC ${PROJECT_SOURCE_DIR})
target_link_libraries(replicated_driver PUBLIC Threads::Threads)

foreach(side cairn floor)
  add_executable(replicated_${side} ${side}_node.cc)
  cairn_compile_settings(replicated_${side})
  target_link_libraries(replicated_${side} PRIVATE replicated_driver)
  add_dependencies(benchmarks replicated_${side})
endforeach()
target_link_libraries(replicated_cairn PRIVATE cairn::kv)
