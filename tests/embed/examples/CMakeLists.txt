cmake_minimum_required(VERSION 4.4)
project(examples LANGUAGES CXX)

find_package(cairn 0.1 CONFIG REQUIRED)
enable_testing()
set(examples ${PROJECT_SOURCE_DIR}/../../../tools/examples)

# The examples read the same headers, so they are compiled once for all.
foreach(example cache configuration election fencing job_queue transfer)
  add_executable(${example} ${examples}/${example}.cc)
  target_link_libraries(${example} PRIVATE cairn::kv)
  if(example STREQUAL cache)
    target_precompile_headers(cache PRIVATE <cairn/kv/test_cluster.h> <iostream>)
  else()
    target_precompile_headers(${example} REUSE_FROM cache)
  endif()
  add_test(NAME ${example} COMMAND ${example})

  # The same program must work on eight partitions.
  file(READ ${examples}/${example}.cc source)
  string(REPLACE "start(1)" "start(1, [](Options& o) { o.partitions = 8; })" changed "${source}")
  if(changed STREQUAL source)
    message(FATAL_ERROR "${example}.cc does not call TestCluster::start(1)")
  endif()
  file(WRITE ${PROJECT_BINARY_DIR}/${example}_on_eight.cc "${changed}")
  add_executable(${example}_on_eight ${PROJECT_BINARY_DIR}/${example}_on_eight.cc)
  target_link_libraries(${example}_on_eight PRIVATE cairn::kv)
  target_precompile_headers(${example}_on_eight REUSE_FROM cache)
  add_test(NAME ${example}_on_eight COMMAND ${example}_on_eight)
endforeach()

# The coroutines of the example ../add_subdirectory work with the installed package as well.
add_executable(coroutines ../add_subdirectory/main.cc)
target_link_libraries(coroutines PRIVATE cairn::kv)
add_test(NAME coroutines COMMAND coroutines)

add_executable(asio_queue ${examples}/asio_queue.cc)
target_link_libraries(asio_queue PRIVATE cairn::kv)
add_test(NAME asio_queue COMMAND python3 -B ${PROJECT_SOURCE_DIR}/asio_queue_test.py $<TARGET_FILE:asio_queue>)
set_tests_properties(asio_queue PROPERTIES TIMEOUT 120)

find_path(LEVELDB_HEADERS leveldb/db.h REQUIRED)
find_library(LEVELDB_LIBRARY leveldb REQUIRED)
add_executable(from_leveldb from_leveldb.cc)
target_include_directories(from_leveldb SYSTEM PRIVATE ${LEVELDB_HEADERS})
target_link_libraries(from_leveldb PRIVATE cairn::kv ${LEVELDB_LIBRARY})
add_test(NAME from_leveldb COMMAND from_leveldb)

# The service of docs/growing.md is a project of its own.
add_subdirectory(../../../tools/examples/visits visits)
find_program(KVCTL kvctl REQUIRED)
add_test(NAME visits_simulated COMMAND visits_test)
add_test(NAME visits COMMAND python3 -B ${PROJECT_SOURCE_DIR}/visits_test.py $<TARGET_FILE:visits> ${KVCTL})
