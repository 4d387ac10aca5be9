# Apart from the rest, so that etcd's messages need nothing of the store.
cairn_library(http_text INTERNAL
  text/encodings.cc text/json_reader.cc text/json_text.cc text/times.cc)
target_link_libraries(cairn_http_text PRIVATE Boost::headers CapnProto::kj)

cairn_library(http
  wire/request_parser.cc
  routing/conditions.cc
  server/door.cc
  wire/field_rules.cc
  handlers/handlers.cc
  wire/host_policy.cc
  server/http_metrics.cc
  wire/line_guard.cc
  handlers/kv_handlers.cc
  routing/params.cc
  wire/problem.cc
  json/render.cc
  json/json_shape.cc
  wire/request_reader.cc
  wire/response.cc
  routing/router.cc
  server/session.cc
  server/store_backend.cc
  wire/target.cc
  handlers/event_stream.cc
  json/event_text.cc
  handlers/item_wait.cc
  handlers/txn_handlers.cc
  json/txn_json.cc
  handlers/watch_handlers.cc
  server/guest.cc
  COLD
  handlers/member_handlers.cc
  handlers/node_handlers.cc
  server/option_rows.cc
  text/prometheus.cc
  server/server.cc
  server/server_impl.cc
  handlers/lease_handlers.cc
  handlers/lock_handlers.cc
  handlers/report_handlers.cc
  handlers/auth_handlers.cc
  handlers/quota_handlers.cc
  handlers/config_handlers.cc
  routing/openapi.cc)

cairn_compile_alone(wire/problem.cc)  # Its `using enum` would reach the rest of a batch.

# Boost 1.81's serializer uses std::aligned_storage, which libc++ deprecates in C++23.
set_source_files_properties(wire/response.cc PROPERTIES COMPILE_OPTIONS
                            $<$<CXX_COMPILER_ID:Clang>:-Wno-deprecated-declarations>)

include(console/embed.cmake)

target_include_directories(cairn_http PUBLIC
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_libraries(cairn_http
  PUBLIC cairn::kv
  PRIVATE cairn::http_text cairn::net Boost::headers Threads::Threads)

add_subdirectory(etcd)
