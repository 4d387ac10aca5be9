# The simulator as its users run it.
set(options LABELS unit simulated)
cairn_add_test(kvsim_seeds kvsim --seeds 1..30 --jobs 2 --profile small ${options})
foreach(profile membership resharding healing)
  cairn_add_test(kvsim_${profile} kvsim --seeds 1..10 --jobs 2 --profile ${profile} ${options})
endforeach()
cairn_add_test(kvsim_regressions kvsim --replay ${CMAKE_CURRENT_SOURCE_DIR}/regressions.txt --jobs 2
               ${options})
cairn_add_test(kvsim_endless_replay kvsim --replay /dev/zero ${options}
               PROPERTIES PASS_REGULAR_EXPRESSION "it has more than 1MiB")
cairn_python_test(kvsim_same_hash same_hash.py $<TARGET_FILE:kvsim> ${options})
cairn_python_test(kvsim_links links_test.py $<TARGET_FILE:kvsim> ${options})

cairn_test(sim_shrink_test LIBS cairn_sim_tool SOURCES shrink_test.cc)
if(NOT CAIRN_SANITIZE)
  cairn_test(sim_alone_test
    LIBS cairn_sim_tool SOURCES alone_test.cc ${PROJECT_SOURCE_DIR}/tools/sim/forbidden.cc)
endif()

# What tests the simulator itself: can its checks fail.
cairn_python_test(sim_registry_test registry_test.py)
cairn_python_test(sim_unplanted_test unplanted_test.py ${PROJECT_BINARY_DIR})
cairn_python_test(sim_forbidden_calls forbidden_calls.py ${PROJECT_BINARY_DIR})
