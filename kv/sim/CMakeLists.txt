# The simulator: the real node in virtual time. Depends on everything below kv and on the node.
cairn_library(sim
  backup_items.cc
  calls.cc
  clients.cc
  cluster.cc
  cluster_model.cc
  durable_log.cc
  durable_tail.cc
  ends.cc
  event_queue.cc
  fault_kinds.cc
  ghosts.cc
  history.cc
  holdings_check.cc
  ledger.cc
  ledger_log.cc
  ledger_promises.cc
  ledger_quorums.cc
  liveness.cc
  mishaps.cc
  model.cc
  model_commits.cc
  nemesis.cc
  nemesis_disk.cc
  nemesis_members.cc
  nemesis_network.cc
  nemesis_process.cc
  network.cc
  network_faults.cc
  observe.cc
  plan.cc
  plan_line.cc
  precedence.cc
  profiles.cc
  roster.cc
  run.cc
  text_trace.cc
  trace.cc
  upgrades.cc
  visitors.cc
  visitors_reads.cc
  witness.cc
  world.cc
  range_model.cc
  txn_model.cc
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
  config_changes.cc
  model_handovers.cc
  nemesis_handovers.cc
  reshards.cc
  availability.cc
  outage.cc
  network_rates.cc
  spares.cc
  crowds/quotas.cc
  crowds/clocks.cc
  crowds/order.cc
  nemesis_clocks.cc
  losses.cc)
target_include_directories(cairn_sim PUBLIC
  $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
cairn_compile_alone(durable_tail.cc model.cc report.cc)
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
  report.cc report_page.cc ${CMAKE_CURRENT_BINARY_DIR}/report_template.cc)
