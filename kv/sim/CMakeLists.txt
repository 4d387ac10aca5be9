# The simulator: the real node in virtual time. Depends on everything below kv and on the node.
cairn_library(sim
  cluster.cc
  run.cc
  availability/availability.cc
  availability/broken_links.cc
  availability/liveness.cc
  availability/losses.cc
  availability/needed_groups.cc
  availability/outage.cc
  availability/spares.cc
  faults/fault_kinds.cc
  faults/nemesis.cc
  faults/nemesis_clocks.cc
  faults/nemesis_disk.cc
  faults/nemesis_handovers.cc
  faults/nemesis_members.cc
  faults/nemesis_network.cc
  faults/nemesis_process.cc
  faults/plan.cc
  faults/plan_line.cc
  faults/profiles.cc
  faults/feature_profiles.cc
  operators/clones.cc
  operators/config_changes.cc
  operators/continuous_backup.cc
  operators/ghosts.cc
  operators/lost_files.cc
  operators/mishaps.cc
  operators/offline.cc
  operators/reinstalls.cc
  operators/reshards.cc
  operators/rollbacks.cc
  operators/unsynced_writes.cc
  operators/upgrades.cc
  oracles/backup_items.cc
  oracles/backup_pasts.cc
  oracles/kept_backups.cc
  oracles/durable_log.cc
  oracles/durable_tail.cc
  oracles/history.cc
  oracles/holdings_check.cc
  oracles/ledger.cc
  oracles/ledger_log.cc
  oracles/ledger_promises.cc
  oracles/ledger_quorums.cc
  oracles/model.cc
  oracles/model_commits.cc
  oracles/model_handovers.cc
  oracles/range_model.cc
  oracles/txn_model.cc
  oracles/value_files_check.cc
  report/text_trace.cc
  workloads/access.cc
  workloads/bulk.cc
  workloads/clients.cc
  workloads/clocks.cc
  workloads/cluster_model.cc
  workloads/consistency.cc
  workloads/leases.cc
  workloads/library.cc
  workloads/library_holders.cc
  workloads/library_transactions.cc
  workloads/library_watchers.cc
  workloads/lists.cc
  workloads/locks.cc
  workloads/order.cc
  workloads/past.cc
  workloads/precedence.cc
  workloads/queue.cc
  workloads/quotas.cc
  workloads/ranges.cc
  workloads/spanning.cc
  workloads/spanning_leases.cc
  workloads/spanning_reads.cc
  workloads/spanning_transactions.cc
  workloads/spanning_watches.cc
  workloads/transactions.cc
  workloads/usage.cc
  workloads/visitors.cc
  workloads/visitors_reads.cc
  workloads/watches.cc
  workloads/witness.cc
  workloads/workload.cc
  workloads/workloads.cc
  world/calls.cc
  world/ends.cc
  world/event_queue.cc
  world/network.cc
  world/network_faults.cc
  world/network_rates.cc
  world/observe.cc
  world/roster.cc
  world/trace.cc
  world/world.cc)
target_include_directories(cairn_sim PUBLIC
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
cairn_compile_alone(operators/continuous_backup.cc oracles/backup_pasts.cc oracles/kept_backups.cc)
cairn_compile_alone(operators/unsynced_writes.cc)
cairn_compile_alone(oracles/durable_tail.cc oracles/model.cc report/report.cc)
target_link_libraries(cairn_sim PUBLIC cairn::kv cairn::kv_node
  cairn::kv_offline cairn::net cairn::wal cairn::raft
  Boost::headers PRIVATE leveldb::leveldb)

# The report's page is built in: its parts are files of report/.
foreach(part head.html body.html page.css page.js moves.js)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS report/${part})
endforeach()
file(READ report/head.html report_head)
file(READ report/body.html report_body)
file(READ report/page.css report_style)
file(READ report/page.js report_script)
file(READ report/moves.js report_moves)
string(APPEND report_script "${report_moves}")
# MSVC takes 16 KB in one string literal, so each paragraph of the script gets its own.
string(REPLACE "\n\n" "\n\n)~~~\" R\"~~~(" report_script "${report_script}")
configure_file(report/report_template.cc.in report_template.cc @ONLY)
target_sources(cairn_sim PRIVATE
  report/report.cc report/report_page.cc ${CMAKE_CURRENT_BINARY_DIR}/report_template.cc)
