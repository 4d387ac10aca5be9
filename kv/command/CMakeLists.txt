# Values that every part of kv shares: errors, options and batches of the public headers, commands
# and answers in their byte form. Cap'n Proto stays inside. The library holds kv/api too.
set(CAPNPC_SRC_PREFIX ${PROJECT_SOURCE_DIR})
set(CAPNPC_OUTPUT_DIR ${PROJECT_BINARY_DIR})
capnp_generate_cpp(command_schema_sources command_schema_headers command.capnp)

cairn_library(kv_command
  ../error.cc
  ../secret.cc
  ../item.cc
  ../tracing.cc
  ../txn.cc
  ../write_batch.cc
  answer.cc
  builders.cc
  command.cc
  commit_command.cc
  entry.cc
  extended.cc
  footprint.cc
  history_command.cc
  holdings.cc
  lease_command.cc
  message.cc
  moved.cc
  range.cc
  txn_codec.cc
  key_set.cc
  ../api/range_rules.cc
  ../api/traits.cc
  ${command_schema_sources}
  COLD
  ../metric_labels.cc
  ../option_rows.cc
  ../option_table.cc
  ../options.cc
  config_records.cc
  policy.cc
  quota_command.cc
  ../api/admin_messages.cc
  ../api/audit_record.cc
  ../api/range_requests.cc
  ../api/requests.cc
  ../api/codec.cc
  ../api/health.cc)
set_source_files_properties(${command_schema_sources} PROPERTIES COMPILE_OPTIONS -w)
target_include_directories(cairn_kv_command PUBLIC
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/kv/include>)
target_link_libraries(cairn_kv_command PUBLIC Boost::headers PRIVATE CapnProto::capnp)
