cairn_library(wal
  birth.cc
  log_read.cc
  log_salvage.cc
  memory_faults.cc
  memory_file_system.cc
  memory_node.cc
  posix_file_system.cc
  process.cc
  read_retries.cc
  record_codec.cc
  recovery.cc
  replay.cc
  segment.cc
  segment_check.cc
  segment_scan.cc
  segment_store.cc
  thread_executor.cc
  wal.cc
  wal_batches.cc
  wal_impl.cc
  wal_read.cc
  wal_upkeep.cc
  deferred_syncs.cc)
# What a simulated node must not reach is looked for object by object (tests/sim/forbidden_calls.py).
cairn_compile_alone(posix_file_system.cc process.cc thread_executor.cc)

set(port port/linux/files.cc port/linux/readiness.cc port/linux/socket_ring.cc port/linux/sockets.cc
         port/linux/system.cc port/linux/threads.cc port/linux/limits.cc)
if(CAIRN_PORTABLE)
  set(port port/posix/files.cc port/posix/readiness.cc port/posix/sockets.cc port/posix/system.cc
           port/posix/threads.cc port/posix/limits.cc)
endif()
list(APPEND port port/tcp_timeouts.cc port/thread.cc)
target_sources(cairn_wal PRIVATE ${port})
cairn_compile_alone(${port})

cairn_includes_xxhash(record_codec.cc)
target_link_libraries(cairn_wal PUBLIC Boost::headers Threads::Threads)
