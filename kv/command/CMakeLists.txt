# Values that every part of kv shares: errors, options and batches of the public headers, commands
# and answers in their byte form. Cap'n Proto stays inside. The library also holds kv/requests,
# kv/types and the options of kv/store.
set(CAPNPC_SRC_PREFIX ${PROJECT_SOURCE_DIR})
set(CAPNPC_OUTPUT_DIR ${PROJECT_BINARY_DIR})
capnp_generate_cpp(command_schema_sources command_schema_headers command.capnp)

cairn_library(kv_command
  ../types/error.cc
  ../types/secret.cc
  ../types/item.cc
  ../types/tracing.cc
  ../types/txn.cc
  ../types/write_batch.cc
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
  ../requests/range_rules.cc
  ../requests/traits.cc
  ${command_schema_sources}
  COLD
  ../types/metric_labels.cc
  plain_text.cc
  ../types/option_rows.cc
  ../types/option_table.cc
  ../store/options.cc
  config_records.cc
  policy.cc
  quota_command.cc
  ../requests/admin_messages.cc
  ../requests/audit_record.cc
  ../requests/range_requests.cc
  ../requests/requests.cc
  ../requests/codec.cc
  ../requests/health.cc
  ../requests/health_text.cc)
set_source_files_properties(${command_schema_sources} PROPERTIES COMPILE_OPTIONS -w)
target_include_directories(cairn_kv_command PUBLIC
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/kv/include>)
target_link_libraries(cairn_kv_command PUBLIC Boost::headers PRIVATE CapnProto::capnp)
