# The programs. What they share, and what their tests call, is in these libraries.
add_compile_definitions(CAIRN_VERSION="${PROJECT_VERSION}")

cairn_library(tools
  lib/client/event_stream.cc
  lib/client/http_client.cc
  lib/client/http_message.cc
  lib/client/tcp_socket.cc
  lib/text/json_view.cc
  lib/text/plain_text.cc
  COLD
  lib/client/cluster_client.cc
  lib/status/cluster_page.cc
  lib/status/wait_limit.cc
  lib/settings/completion.cc
  lib/output/console.cc
  lib/settings/environment.cc
  lib/output/line_sink.cc
  lib/text/near_name.cc
  lib/text/read_file.cc
  lib/settings/setting_values.cc
  lib/settings/settings.cc
  lib/text/text_table.cc
  lib/settings/tls_flags.cc
  lib/settings/toml_file.cc
  lib/text/txn_lines.cc
  lib/text/units.cc
  lib/settings/token_flags.cc
  lib/output/secrets.cc
  lib/status/placement_notes.cc
  lib/status/status_json.cc)
set(port program.cc shell_command.cc signals.cc)
if(NOT WIN32)
  list(APPEND port service_manager.cc)
endif()
list(TRANSFORM port PREPEND lib/port/${cairn_system}/)
cairn_add_part(cairn_tools port ${port})
cairn_compile_alone(lib/client/http_message.cc)  # the only one that includes Beast
# Boost 1.81's Beast uses std::aligned_storage, which libc++ deprecates in C++23.
set_source_files_properties(lib/client/http_message.cc PROPERTIES COMPILE_OPTIONS
                            $<$<CXX_COMPILER_ID:Clang>:-Wno-deprecated-declarations>)
target_include_directories(cairn_tools SYSTEM PRIVATE ${CAIRN_TOMLPLUSPLUS_INCLUDE_DIR})
target_link_libraries(cairn_tools PUBLIC cairn::net_tls cairn::http_text Boost::headers Boost::json
                                         Threads::Threads
                      PRIVATE cairn::kv_command cairn::net_stream cairn::wal)

# All of kvd but its main(), which a test replaces to give it a faulty disk.
cairn_library(server
  kvd/kvd.cc kvd/log.cc kvd/options.cc kvd/admin_token.cc kvd/flags.cc kvd/live_settings.cc
  kvd/ship_command.cc kvd/etcd.cc kvd/etcd_hints.cc
  kvd/otlp_exporter.cc kvd/otlp_json.cc kvd/otlp_options.cc kvd/events.cc kvd/start_checks.cc
  kvd/data_directory.cc kvd/setting_warnings.cc)
target_link_libraries(cairn_server PUBLIC cairn::tools cairn::http cairn::kv
                      PRIVATE cairn::etcd_server cairn::http_text cairn::kv_offline)
cairn_program(kvd LIBS cairn_heap cairn::server SOURCES kvd/start.cc)
set_target_properties(kvd PROPERTIES CAIRN_WITHOUT_CLIENT ON)

# The other programs need Linux.
if(NOT LINUX)
  return()
endif()
target_sources(cairn_tools PRIVATE lib/process/child_process.cc lib/process/process_tree.cc
  lib/process/supervisor.cc lib/output/progress_line.cc)

cairn_library(certificates COLD lib/certificates.cc)
target_link_libraries(cairn_certificates PRIVATE OpenSSL::Crypto)

# What kvbench knows without a store: its tests need no more.
cairn_library(bench_load
  bench/drivers/answers.cc
  bench/measure/audit.cc
  bench/measure/backlog.cc
  bench/verdicts/bottleneck.cc
  bench/drivers/call_driver.cc
  bench/verdicts/capacity_search.cc
  bench/cluster/chaos.cc
  bench/cluster/chaos_plan.cc
  bench/verdicts/check.cc
  bench/cluster/cluster.cc
  bench/verdicts/compare.cc
  bench/options/completion.cc
  bench/workloads/cycles.cc
  bench/report/environment.cc
  bench/workloads/fill.cc
  bench/workloads/generators.cc
  bench/options/headers.cc
  bench/options/help.cc
  bench/drivers/http_driver.cc
  bench/drivers/http_loop.cc
  bench/measure/job_audit.cc
  bench/workloads/keys.cc
  bench/drivers/lane.cc
  bench/workloads/list_history.cc
  bench/measure/metrics_page.cc
  bench/options/option_table.cc
  bench/options/options.cc
  bench/report/progress.cc
  bench/drivers/protocol_cairn.cc
  bench/drivers/protocol_etcd.cc
  bench/cluster/relay.cc
  bench/options/repeated_flags.cc
  bench/report/report.cc
  bench/report/report_csv.cc
  bench/report/report_json.cc
  bench/report/report_page.cc
  bench/report/report_table.cc
  bench/measure/series.cc
  bench/measure/server_history.cc
  bench/verdicts/slo.cc
  bench/verdicts/statistics.cc
  bench/steps.cc
  bench/workloads/survey.cc
  bench/measure/tally.cc
  bench/drivers/txn_http.cc
  bench/workloads/txn_work.cc
  bench/workloads/values.cc
  bench/report/warnings.cc
  bench/measure/watcher.cc
  bench/workloads/work.cc
  bench/options/ycsb.cc)
cairn_compile_alone(bench/cluster/cluster.cc bench/workloads/work.cc)
target_link_libraries(cairn_bench_load PUBLIC cairn::tools cairn::net cairn::wal)
target_compile_definitions(cairn_bench_load PRIVATE CAIRN_BUILD_TYPE="${CMAKE_BUILD_TYPE}")

# The page of --report is built in: its parts are files of bench/report/page/.
foreach(part page.html page.css page.js)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS bench/report/page/${part})
endforeach()
file(READ bench/report/page/page.html bench_page_html)
file(READ bench/report/page/page.css bench_page_style)
file(READ bench/report/page/page.js bench_page_script)
configure_file(bench/report/page/page.cc.in bench_page.cc @ONLY)
target_sources(cairn_bench_load PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/bench_page.cc)

cairn_library(transfer
  transfer/csv_doubts.cc
  transfer/csv_format.cc
  transfer/csv_rows.cc
  transfer/env_format.cc
  transfer/export.cc
  transfer/formats.cc
  transfer/json_formats.cc
  transfer/json_input.cc
  transfer/plan.cc
  transfer/properties_format.cc
  transfer/record.cc
  transfer/session.cc
  transfer/sorter.cc
  transfer/spool.cc
  transfer/staging.cc
  transfer/synced_folder.cc
  transfer/text_input.cc
  transfer/tree_format.cc
  transfer/writer.cc
  transfer/shell_words.cc)
target_link_libraries(cairn_transfer PUBLIC cairn::tools PRIVATE cairn::kv_placement)

# These sources have batches of their own, so that installing the libraries of the etcd API later
# compiles no others again.
if(CAIRN_HAS_ETCD)
  cairn_library(grpc grpc/connection.cc)
  target_link_libraries(cairn_grpc PUBLIC cairn::tools cairn::etcd_wire PRIVATE CairnNghttp2::nghttp2)
  cairn_add_part(cairn_transfer etcd transfer/etcd_changes.cc transfer/etcd_client.cc
                                     transfer/etcd_import.cc transfer/etcd_leases.cc)
  cairn_add_part(cairn_bench_load etcd bench/drivers/grpc_loop.cc bench/drivers/grpc_requests.cc)
  target_link_libraries(cairn_transfer PRIVATE cairn::grpc)
  target_link_libraries(cairn_bench_load PRIVATE cairn::grpc)
else()
  cairn_add_part(cairn_transfer etcd transfer/etcd_missing.cc)
  cairn_add_part(cairn_bench_load etcd bench/drivers/grpc_missing.cc)
endif()

cairn_program(kvctl
  LIBS cairn::tools cairn::certificates cairn::transfer cairn::kv_offline cairn::http_text
  SOURCES kvctl/kvctl.cc kvctl/backup.cc kvctl/backup_folder.cc kvctl/restore.cc
    kvctl/cert.cc kvctl/cluster.cc kvctl/completion.cc kvctl/data.cc
    kvctl/etcd_source.cc kvctl/flags.cc kvctl/history.cc kvctl/lease.cc kvctl/lock.cc kvctl/member.cc kvctl/nodes.cc
    kvctl/offline.cc kvctl/operate.cc kvctl/recover.cc kvctl/states.cc kvctl/status.cc kvctl/txn.cc kvctl/file_owner.cc
    kvctl/undo.cc kvctl/usage.cc kvctl/watch.cc kvctl/auth.cc kvctl/quota.cc
    kvctl/health.cc kvctl/transfer.cc kvctl/config.cc kvctl/partitions.cc
    kvctl/folder_keeper.cc kvctl/watch_command.cc kvctl/backup_summary.cc)
cairn_program(kvbench
  LIBS cairn_heap cairn::bench_load cairn::kv
  SOURCES bench/kvbench.cc bench/session.cc bench/session_keys.cc bench/session_verdict.cc
    bench/drivers/native_target.cc bench/drivers/store_target.cc)
# For tools/bench-peers.
add_executable(link_relay EXCLUDE_FROM_ALL bench/cluster/link_relay.cc)
cairn_compile_settings(link_relay)
target_include_directories(link_relay PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(link_relay PRIVATE cairn::bench_load)

cairn_library(sim_tool
  sim/alone.cc
  sim/campaign.cc
  sim/link_costs.cc
  sim/links.cc
  sim/options.cc
  sim/process.cc
  sim/shrink.cc)
target_sources(cairn_sim_tool PRIVATE
  sim/bug_run.cc sim/elsewhere.cc sim/mutants.cc sim/planted.cc)
target_link_libraries(cairn_sim_tool PUBLIC cairn::sim PRIVATE cairn::tools)
cairn_program(kvsim LIBS cairn::sim_tool SOURCES sim/kvsim.cc)
if(NOT CAIRN_SANITIZE)
  target_sources(kvsim PRIVATE sim/forbidden.cc sim/heap.cc)
endif()

add_subdirectory(lab)

# A demo's program: built by `tools/demo` when it is asked for, and for its test.
add_executable(saga_demo demos/saga.cc)
cairn_compile_settings(saga_demo)
target_link_libraries(saga_demo PRIVATE cairn::kv)
