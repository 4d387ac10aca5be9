# The programs that are built for Windows, of which README.md says what they leave out.
add_library(removed_files INTERFACE)  # It replaces functions of Linux's C library.
add_library(shared_main OBJECT ../shared_main.cc)
cairn_compile_settings(shared_main)
target_include_directories(shared_main PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(shared_main PRIVATE GTest::gmock)

# cairn_windows_test(name folder LIBS libraries... SOURCES sources...): tests of another folder.
function(cairn_windows_test name folder)
  cmake_parse_arguments(T "" "" "LIBS;SOURCES" ${ARGN})
  list(TRANSFORM T_SOURCES PREPEND ../${folder}/)
  cairn_test(${name} LIBS ${T_LIBS} SOURCES ${T_SOURCES})
endfunction()

cairn_windows_test(wal_test wal LIBS cairn::wal
  SOURCES executor_test.cc file_system_test.cc format_test.cc log_allocation_test.cc
    log_corruption_test.cc log_crash_test.cc log_model.cc log_growth_test.cc log_lost_files_test.cc
    log_salvage_test.cc log_segment_size_test.cc log_segments_test.cc segment_store_test.cc
    wal_test.cc)
cairn_library(certificates INTERNAL ${PROJECT_SOURCE_DIR}/tools/lib/certificates.cc)
target_link_libraries(cairn_certificates PRIVATE Boost::headers OpenSSL::Crypto)
cairn_windows_test(net_test net LIBS cairn::net cairn::certificates OpenSSL::Crypto
  SOURCES address_test.cc asio_loop_test.cc asio_transport_test.cc codec_test.cc
    codec_hostile_test.cc connection_host_test.cc frame_reader_test.cc peer_handshake_test.cc
    peer_set_test.cc peer_set_tcp_test.cc peers_first_test.cc stream_test.cc tls_test.cc)
cairn_windows_test(kv_store_test kv/store LIBS cairn::kv cairn::kv_node cairn::kv_offline cairn::net
  SOURCES async_test.cc background_sync_test.cc backup_schedule_test.cc batch_test.cc
    callbacks_test.cc compression_test.cc direct_reads_test.cc follower_test.cc held_calls_test.cc
    iterator_test.cc open_test.cc operate_test.cc restore_test.cc scan_test.cc space_test.cc
    stop_test.cc store_test.cc test_cluster_test.cc tracing_test.cc)
cairn_windows_test(kv_client_test kv/client LIBS cairn::kv cairn::kv_door_messages
  SOURCES breaker_test.cc client_test.cc contract_test.cc doors_test.cc outage_test.cc
    requests_test.cc retry_test.cc slow_nodes_test.cc)
# This case needs its deadline to pass between two attempts. Under Wine an attempt takes so long
# that the deadline may pass during one, whose outcome is then rightly unknown.
set_property(TEST kv_client_test APPEND PROPERTY ENVIRONMENT
             GTEST_FILTER=-RetryTest.TwoNodesNameEachOther_CallEndsInTime)
cairn_test(windows_files_test LIBS cairn::kv cairn::wal SOURCES files_test.cc)

cairn_test_program(run_seed LIBS cairn::sim SOURCES run_seed.cc)
cairn_test_program(restore_backup LIBS cairn::kv SOURCES restore_backup.cc)
cairn_test_program(close_console SOURCES close_console.cc)

add_custom_target(windows_tests)
add_dependencies(windows_tests first_tier run_seed restore_backup close_console)
