# The state machine of all groups of a node, on LevelDB. xxHash is not seen outside.
# The library holds kv/storage too.
cairn_library(kv_engine
  ../storage/compression.cc
  ../storage/cursor.cc
  ../storage/database.cc
  ../storage/database_compaction.cc
  ../storage/database_values.cc
  ../storage/dead_ranges.cc
  ../storage/deletion_guard.cc
  ../storage/flusher.cc
  ../storage/gap_hints.cc
  ../storage/garbage_collector.cc
  ../storage/garbage_map.cc
  ../storage/hash.cc
  ../storage/lasting_moments.cc
  ../storage/leveldb_base.cc
  ../storage/leveldb_env.cc
  ../storage/leveldb_files.cc
  ../storage/manifest.cc
  ../storage/memtable.cc
  ../storage/merge_backlog.cc
  ../storage/read_ahead.cc
  ../storage/record_cache.cc
  ../storage/reopenable_db.cc
  ../storage/run_finder.cc
  ../storage/split_keys.cc
  ../storage/table_check.cc
  ../storage/table_cursor.cc
  ../storage/types.cc
  ../storage/value_files.cc
  ../storage/value_format.cc
  ../storage/value_mover.cc
  ../storage/value_reader.cc
  ../storage/write_buffer.cc
  applier.cc
  snapshot/backup_source.cc
  core/changes.cc
  core/database_label.cc
  core/digest.cc
  engine.cc
  core/groups.cc
  history/history_records.cc
  core/holding_ledger.cc
  core/holding_records.cc
  snapshot/install.cc
  core/item_store.cc
  core/keyed_hash.cc
  core/keyspace.cc
  leases/lease_reader.cc
  core/lease_records.cc
  leases/lease_rules.cc
  leases/leases.cc
  leases/lock_rules.cc
  core/look.cc
  core/metadata_load.cc
  core/metadata_table.cc
  history/past_view.cc
  core/prior_log.cc
  core/recent_records.cc
  history/revision_gaps.cc
  core/schema.cc
  snapshot/snapshot.cc
  snapshot/snapshot_chunk.cc
  core/state_hash.cc
  snapshot/state_view.cc
  core/table.cc
  leases/timed_records.cc
  core/undecided.cc
  txn/commit_records.cc
  txn/commit_steps.cc
  txn/gather.cc
  txn/quota_pool.cc
  txn/range_apply.cc
  txn/range_plan.cc
  txn/range_reader.cc
  txn/range_selection.cc
  txn/remote_keys.cc
  txn/txn_apply.cc
  txn/txn_plan.cc
  txn/txn_read.cc
  usage/usage_records.cc
  usage/usage_view.cc
  view.cc
  usage/quota_records.cc
  core/handover_source.cc
  core/ownership.cc
  newest.cc
  leases/moving_records.cc
  core/timeline.cc
)

# The replicated tables, in the order in which a command passes them. NAME_table.cc defines
# `TableType NAME_table()`.
set(tables
  retries/sessions_table.cc
  access/access_table.cc
  retries/idempotency_table.cc
  history/history_table.cc
  leases/leases_table.cc
  txn/commit_table.cc
  items/items_table.cc
  usage/usage_table.cc
  usage/quotas_table.cc
  history/gaps_table.cc
  usage/holdings_table.cc
  access/config_table.cc
  handover/handover_table.cc
)
set(table_declarations "")
set(table_types "")
target_sources(cairn_kv_engine PRIVATE ${tables}
  retries/idempotency_record.cc retries/session_copies.cc retries/session_records.cc)
foreach(source IN LISTS tables)
  cmake_path(GET source STEM table)
  string(APPEND table_declarations "TableType ${table}();\n")
  string(APPEND table_types "${table}(), ")
endforeach()
configure_file(standard_schema.cc.in standard_schema.cc @ONLY)
target_sources(cairn_kv_engine PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/standard_schema.cc)

cairn_includes_xxhash(../storage/hash.cc)
# leveldb_base.h says why. Our own sanitizers check virtual tables, and get a LevelDB with RTTI.
if(NOT CAIRN_SANITIZE)
  cairn_compile_alone(../storage/leveldb_base.cc)
  set_source_files_properties(../storage/leveldb_base.cc PROPERTIES
                              COMPILE_OPTIONS -fno-rtti SKIP_PRECOMPILE_HEADERS ON)
endif()
target_link_libraries(cairn_kv_engine
  PUBLIC cairn::kv_command cairn::kv_placement cairn::raft cairn::wal Boost::headers
  PRIVATE leveldb::leveldb CairnSnappy::snappy)
