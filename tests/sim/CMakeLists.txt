# The simulator as its users run it.
add_test(NAME kvsim_seeds COMMAND kvsim --seeds 1..30 --jobs 2 --profile small)
add_test(NAME kvsim_membership COMMAND kvsim --seeds 1..10 --jobs 2 --profile membership)
add_test(NAME kvsim_resharding COMMAND kvsim --seeds 1..10 --jobs 2 --profile resharding)
add_test(NAME kvsim_healing COMMAND kvsim --seeds 1..10 --jobs 2 --profile healing)
add_test(NAME kvsim_regressions
         COMMAND kvsim --replay ${CMAKE_CURRENT_SOURCE_DIR}/regressions.txt --jobs 2)
add_test(NAME kvsim_same_hash
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/same_hash.py
                 $<TARGET_FILE:kvsim>)
set_tests_properties(kvsim_seeds kvsim_membership kvsim_resharding kvsim_healing
                     kvsim_regressions kvsim_same_hash
                     PROPERTIES LABELS "unit;simulated" TIMEOUT 300)
add_test(NAME kvsim_links
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/links_test.py
                 $<TARGET_FILE:kvsim>)
set_tests_properties(kvsim_links PROPERTIES LABELS "unit;simulated" TIMEOUT 300)

cairn_test(sim_shrink_test LIBS cairn_sim_tool SOURCES shrink_test.cc)
if(NOT CAIRN_SANITIZE)
  cairn_test(sim_alone_test
    LIBS cairn_sim_tool SOURCES alone_test.cc ${PROJECT_SOURCE_DIR}/tools/sim/forbidden.cc)
endif()

# What tests the simulator itself: can its checks fail.
add_test(NAME sim_registry_test
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/registry_test.py)
add_test(NAME sim_unplanted_test
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/unplanted_test.py
                 ${PROJECT_BINARY_DIR})
add_test(NAME sim_forbidden_calls
         COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/forbidden_calls.py
                 ${PROJECT_BINARY_DIR})
set_tests_properties(sim_registry_test sim_unplanted_test sim_forbidden_calls PROPERTIES LABELS unit TIMEOUT 300)
