cmake_minimum_required(VERSION 4.4)
project(plugin LANGUAGES CXX)

find_package(cairn 0.1 CONFIG REQUIRED)

add_library(plugin MODULE plugin.cc)
set_target_properties(plugin PROPERTIES CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON)
target_link_libraries(plugin PRIVATE cairn::kv)
