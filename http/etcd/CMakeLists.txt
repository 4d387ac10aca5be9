if(NOT CAIRN_HAS_ETCD)
  cairn_library(etcd_server server_missing.cc)
  target_link_libraries(cairn_etcd_server PUBLIC cairn::http)
  return()
endif()

add_subdirectory(wire)

cairn_library(etcd_server
  transport/call_head.cc
  transport/exchange.cc
  transport/gateway_protocol.cc
  transport/grpc_protocol.cc
  transport/protocol.cc
  services/call.cc
  services/conversions.cc
  services/election_service.cc
  services/kv_service.cc
  services/lease_service.cc
  services/metrics.cc
  services/metrics_page.cc
  services/node_service.cc
  services/services.cc
  services/snapshot_service.cc
  services/txn_service.cc
  services/watch_service.cc
  connection.cc
  server.cc
  services/claim.cc)
target_link_libraries(cairn_etcd_server
  PUBLIC cairn::http
  PRIVATE cairn::etcd_wire cairn::http_text cairn::net CairnNghttp2::nghttp2 OpenSSL::Crypto
          ${CMAKE_DL_LIBS})

# nghttp2 has this limit from 1.57 on, and distributions have added it to older versions.
file(STRINGS ${CAIRN_NGHTTP2_INCLUDE_DIR}/nghttp2/nghttp2.h limits_resets
     REGEX nghttp2_option_set_stream_reset_rate_limit)
if(limits_resets)
  target_compile_definitions(cairn_etcd_server PRIVATE CAIRN_NGHTTP2_LIMITS_RESETS)
endif()
