cmake_minimum_required(VERSION 4.4)
project(visits LANGUAGES CXX)
find_package(cairn CONFIG REQUIRED)

add_executable(visits main.cc)
target_link_libraries(visits PRIVATE cairn::kv cairn::http)
add_executable(visits_test test.cc)
target_link_libraries(visits_test PRIVATE cairn::sim)
