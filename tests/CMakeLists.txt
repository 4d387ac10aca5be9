include(${PROJECT_SOURCE_DIR}/cmake/CairnTests.cmake)
if(WIN32)
  add_subdirectory(windows)
  return()
endif()
include(tiers.cmake)

# cairn_test links these into every GoogleTest program.
foreach(part removed_files shared_main)
  add_library(${part} OBJECT ${part}.cc)
  cairn_compile_settings(${part})
  target_include_directories(${part} PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(${part} PRIVATE GTest::gmock)
endforeach()
cairn_test(removed_files_test SOURCES removed_files_test.cc)

# README.md describes the folders and CTest's labels.
foreach(folder raft wal net kv http etcd tools lab fuzz sim report process demos docs released embed
               package style clients pipelines hacking stress examples)
  add_subdirectory(${folder})
endforeach()
