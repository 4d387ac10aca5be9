# Each library is one folder; README.md shows their order. Programs link cairn::kv, which is the
# folder store, or cairn::client if they hold no data.
set(CAPNPC_SRC_PREFIX ${PROJECT_SOURCE_DIR})
set(CAPNPC_OUTPUT_DIR ${PROJECT_BINARY_DIR})

add_subdirectory(command)
add_subdirectory(key_value)
add_subdirectory(cluster)
add_subdirectory(engine)
add_subdirectory(backup)
add_subdirectory(node)
add_subdirectory(native_protocol)
add_subdirectory(offline)
add_subdirectory(store)
add_subdirectory(client)
add_subdirectory(sim)
