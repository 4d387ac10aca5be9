# The native protocol: what clients and nodes say to each other, and the node's side of it.
capnp_generate_cpp(door_schema_sources door_schema_headers door.capnp)

cairn_library(kv_door_messages decode.cc encode.cc routing.cc ${door_schema_sources})
set_source_files_properties(${door_schema_sources} PROPERTIES COMPILE_OPTIONS -w)
target_link_libraries(cairn_kv_door_messages
  PUBLIC cairn::kv_placement cairn::net_frame
  PRIVATE CapnProto::capnp)

cairn_library(kv_door door_connection.cc door_metrics.cc door_server.cc)
target_link_libraries(cairn_kv_door PUBLIC cairn::kv_door_messages cairn::kv_node cairn::net_stream)
