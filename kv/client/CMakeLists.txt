# The client of the native door, behind <cairn/kv/client.h>. It links nothing of a node.
# The library holds kv/key_value too, which Store and the simulator share with the client.
cairn_library(client
  client.cc
  core.cc
  link.cc
  numbering.cc
  outcomes.cc
  requests.cc
  routes.cc
  ../key_value/attempt.cc
  ../key_value/backup.cc
  ../key_value/key_value.cc
  ../key_value/lock.cc
  ../key_value/transact.cc
  ../key_value/watch.cc
  breaker.cc
  holding.cc
  ../key_value/follower.cc
  ../key_value/held_lease.cc
  ../key_value/renewer.cc
  ../key_value/pinned_reads.cc)
target_include_directories(cairn_client PUBLIC
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/kv/include>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_libraries(cairn_client
  PUBLIC Boost::headers Threads::Threads
  PRIVATE cairn::kv_door_messages cairn::net_stream)
