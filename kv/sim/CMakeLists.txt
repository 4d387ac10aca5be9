# The simulator: the real node in virtual time. Depends on everything below kv and on the node.
cairn_library(sim
  oracles/backup_items.cc
  world/calls.cc
  crowds/clients.cc
  cluster.cc
  crowds/cluster_model.cc
  oracles/durable_log.cc
  oracles/durable_tail.cc
  world/ends.cc
  world/event_queue.cc
  faults/fault_kinds.cc
  operators/ghosts.cc
  oracles/history.cc
  oracles/holdings_check.cc
  oracles/ledger.cc
  oracles/ledger_log.cc
  oracles/ledger_promises.cc
  oracles/ledger_quorums.cc
  availability/liveness.cc
  operators/mishaps.cc
  oracles/model.cc
  oracles/model_commits.cc
  faults/nemesis.cc
  faults/nemesis_disk.cc
  faults/nemesis_members.cc
  faults/nemesis_network.cc
  faults/nemesis_process.cc
  world/network.cc
  world/network_faults.cc
  world/observe.cc
  faults/plan.cc
  faults/plan_line.cc
  crowds/precedence.cc
  faults/profiles.cc
  world/roster.cc
  run.cc
  report/text_trace.cc
  world/trace.cc
  operators/upgrades.cc
  crowds/visitors.cc
  crowds/visitors_reads.cc
  crowds/witness.cc
  world/world.cc
  oracles/range_model.cc
  oracles/txn_model.cc
  crowds/consistency.cc
  crowds/crowd.cc
  crowds/crowds.cc
  crowds/leases.cc
  crowds/lists.cc
  crowds/locks.cc
  crowds/past.cc
  crowds/ranges.cc
  crowds/spanning.cc
  crowds/spanning_leases.cc
  crowds/spanning_reads.cc
  crowds/spanning_transactions.cc
  crowds/spanning_watches.cc
  crowds/transactions.cc
  crowds/usage.cc
  crowds/watches.cc
  crowds/access.cc
  operators/config_changes.cc
  oracles/model_handovers.cc
  faults/nemesis_handovers.cc
  operators/reshards.cc
  availability/availability.cc
  availability/outage.cc
  world/network_rates.cc
  availability/spares.cc
  crowds/quotas.cc
  crowds/clocks.cc
  crowds/order.cc
  faults/nemesis_clocks.cc
  availability/losses.cc)
target_include_directories(cairn_sim PUBLIC
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
cairn_compile_alone(oracles/durable_tail.cc oracles/model.cc report/report.cc)
target_link_libraries(cairn_sim PUBLIC cairn::kv cairn::kv_node
  cairn::kv_offline cairn::net cairn::wal cairn::raft
  Boost::headers)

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
configure_file(report/report_template.cc.in report_template.cc @ONLY)
target_sources(cairn_sim PRIVATE
  report/report.cc report/report_page.cc ${CMAKE_CURRENT_BINARY_DIR}/report_template.cc)
