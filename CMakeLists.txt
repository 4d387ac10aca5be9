cmake_minimum_required(VERSION 3.25)

# Cap'n Proto's package looks for libatomic with the C compiler, so C is enabled beside C++.
project(cairn VERSION 0.3.0 LANGUAGES C CXX
        DESCRIPTION "An embedded key-value store with Raft replication")

include(cmake/CairnProject.cmake)
include(cmake/CairnDependencies.cmake)

# From the bottom of the house to the top: what is included stands before what includes it.
add_subdirectory(raft)
add_subdirectory(wal)
add_subdirectory(net)
add_subdirectory(kv)
add_subdirectory(http)
if(CAIRN_INSTALL)
  include(cmake/CairnInstall.cmake)
  include(cmake/CairnPkgConfig.cmake)
endif()
if(CAIRN_TOOLS)
  add_subdirectory(tools)
  if(CAIRN_INSTALL)
    include(cmake/CairnManuals.cmake)
    include(cmake/CairnPackage.cmake)
  endif()
endif()
if(CAIRN_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
if(CAIRN_BENCHMARKS)
  add_subdirectory(benchmarks)
endif()
