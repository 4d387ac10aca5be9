# The client of the native door, behind <cairn/kv/client.h>. It links nothing of a node.
# The library holds kv/calls too, which Store and the simulator share with the client.
cairn_library(client
  client.cc
  core.cc
  link.cc
  numbering.cc
  outcomes.cc
  requests.cc
  routes.cc
  ../calls/attempt.cc
  ../calls/backup.cc
  ../calls/key_value.cc
  ../calls/lock.cc
  ../calls/transact.cc
  ../calls/watch.cc
  breaker.cc
  holding.cc
  ../calls/follower.cc
  ../calls/pinned_reads.cc)
target_include_directories(cairn_client PUBLIC
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/kv/include>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_libraries(cairn_client
  PUBLIC Boost::headers Threads::Threads
  PRIVATE cairn::kv_door_messages cairn::net_stream)
