capnp_generate_cpp(peer_sources peer_headers peer.capnp)
set_source_files_properties(${peer_sources} PROPERTIES COMPILE_OPTIONS -w)

# Frames, without a socket.
cairn_library(net_frame error.cc frame.cc frame_reader.cc)
cairn_includes_xxhash(frame.cc)
target_link_libraries(cairn_net_frame PUBLIC Boost::headers)

# TLS without a socket. OpenSSL stays inside.
cairn_library(net_tls tls_context.cc tls_names.cc tls_pem.cc tls_session.cc tls_trust.cc)
target_link_libraries(cairn_net_tls PUBLIC Boost::headers PRIVATE OpenSSL::SSL)

# The real loop and its sockets. A simulated node never calls them.
cairn_library(net_stream
  asio_loop.cc
  connection_host.cc
  frame_stream.cc
  listener.cc
  name_lookup.cc
  poller.cc
  socket.cc
  socket_calls.cc
  stream.cc
  tls_layer.cc
  server_port.cc)
target_link_libraries(cairn_net_stream
  PUBLIC cairn::net_frame cairn::net_tls cairn::wal Threads::Threads)

# What peers say to each other. A remote client does not link it.
cairn_library(net
  asio_transport.cc
  decode.cc
  decode_raft.cc
  encode.cc
  encode_raft.cc
  peer_handshake.cc
  peer_set.cc
  peer_set_impl.cc
  ${peer_sources})
cairn_compile_alone(asio_transport.cc)  # The simulator links the others without the real loop.
target_link_libraries(cairn_net PUBLIC cairn::net_stream cairn::raft PRIVATE CapnProto::capnp)
