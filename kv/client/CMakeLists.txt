# The client of the native door, behind <cairn/kv/client.h>. It links nothing of a node.
cairn_library(client
  client.cc
  core.cc
  link.cc
  numbering.cc
  outcomes.cc
  requests.cc
  routes.cc
  silence.cc
  breaker.cc
  holding.cc)
target_include_directories(cairn_client PUBLIC
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/kv/include>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_libraries(cairn_client
  PUBLIC Boost::headers Threads::Threads
  PRIVATE cairn::kv_key_value cairn::kv_door_messages cairn::net_stream)
