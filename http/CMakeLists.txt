cairn_library(http
  beast.cc
  beast_head.cc
  chunk_reader.cc
  conditions.cc
  door.cc
  field_rules.cc
  handlers.cc
  head_check.cc
  host_policy.cc
  http_metrics.cc
  json_reader.cc
  json_text.cc
  known_head.cc
  kv_handlers.cc
  member_handlers.cc
  node_handlers.cc
  option_rows.cc
  params.cc
  problem.cc
  prometheus.cc
  render.cc
  json_shape.cc
  request_reader.cc
  response.cc
  router.cc
  server.cc
  server_impl.cc
  session.cc
  store_backend.cc
  target.cc
  event_stream.cc
  event_text.cc
  item_wait.cc
  lease_handlers.cc
  lock_handlers.cc
  report_handlers.cc
  times.cc
  txn_handlers.cc
  txn_json.cc
  watch_handlers.cc
  auth_handlers.cc
  guest.cc
  quota_handlers.cc
  openapi.cc)

target_include_directories(cairn_http PUBLIC
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
# Beast's functions are compiled once, in beast.cc.
target_compile_definitions(cairn_http PRIVATE BOOST_BEAST_SEPARATE_COMPILATION)
target_link_libraries(cairn_http
  PUBLIC cairn::kv
  PRIVATE cairn::net Boost::headers Threads::Threads)
