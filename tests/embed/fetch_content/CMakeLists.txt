cmake_minimum_required(VERSION 4.4)
project(consumer LANGUAGES CXX)

include(FetchContent)
FetchContent_Declare(cairn GIT_REPOSITORY ${CAIRN_URL} GIT_TAG origin/main)
FetchContent_MakeAvailable(cairn)

# This is the program that is also built against the installed package.
add_executable(consumer ../find_package/main.cc)
target_link_libraries(consumer PRIVATE cairn::kv)

# FetchContent has called add_subdirectory, so that example needs no second build of Cairn.
add_executable(coroutines ../add_subdirectory/main.cc)
target_link_libraries(coroutines PRIVATE cairn::kv)
add_dependencies(consumer coroutines)
