cmake_minimum_required(VERSION 4.4)
project(consumer LANGUAGES CXX)

add_subdirectory(${CAIRN_SOURCE_DIR} cairn)

add_executable(consumer main.cc)
target_link_libraries(consumer PRIVATE cairn::kv)
