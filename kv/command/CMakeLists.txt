# Values that every part of kv shares: errors, options and batches of the public headers, commands
# and answers in their byte form. Cap'n Proto stays inside.
file(MAKE_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/codec)
capnp_generate_cpp(command_schema_sources command_schema_headers codec/command.capnp)

cairn_library(kv_command
  types/error.cc
  types/secret.cc
  types/item.cc
  types/tracing.cc
  types/txn.cc
  types/write_batch.cc
  codec/answer.cc
  codec/builders.cc
  codec/command.cc
  codec/commit_command.cc
  codec/entry.cc
  codec/extended.cc
  codec/footprint.cc
  codec/history_command.cc
  codec/holdings.cc
  codec/lease_command.cc
  codec/list_cursor.cc
  codec/message.cc
  codec/moved.cc
  util/range.cc
  codec/txn_codec.cc
  util/hex.cc
  util/key_set.cc
  requests/range_rules.cc
  requests/traits.cc
  ${command_schema_sources}
  COLD
  types/metric_labels.cc
  util/plain_text.cc
  types/option_rows.cc
  types/option_table.cc
  ../store/options.cc  # Programs that link no Store check options too.
  codec/config_records.cc
  codec/policy.cc
  codec/quota_command.cc
  requests/admin_messages.cc
  requests/audit_record.cc
  requests/range_requests.cc
  requests/requests.cc
  requests/codec.cc
  requests/health.cc
  requests/health_text.cc)
set_source_files_properties(${command_schema_sources} PROPERTIES COMPILE_OPTIONS -w)
target_include_directories(cairn_kv_command PUBLIC
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/kv/include>)
target_link_libraries(cairn_kv_command PUBLIC Boost::headers PRIVATE CapnProto::capnp)
