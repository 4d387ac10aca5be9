# The state machine of all groups of a node, on LevelDB. xxHash is not seen outside.
cairn_library(kv_engine
  storage/leveldb/compression.cc
  storage/common/crc32c.cc
  storage/cursor.cc
  storage/database.cc
  storage/database_compaction.cc
  storage/database_values.cc
  storage/garbage/dead_ranges.cc
  storage/leveldb/deletion_guard.cc
  storage/common/file_fault.cc
  storage/buffer/flusher.cc
  storage/garbage/gap_hints.cc
  storage/garbage_collector.cc
  storage/garbage/garbage_map.cc
  storage/common/hash.cc
  storage/lasting_moments.cc
  storage/leveldb/leveldb_base.cc
  storage/leveldb/leveldb_env.cc
  storage/leveldb/leveldb_env_tasks.cc
  storage/leveldb/leveldb_files.cc
  storage/values/live_values.cc
  storage/leveldb/manifest.cc
  storage/buffer/memtable.cc
  storage/leveldb/merge_backlog.cc
  storage/buffer/record_cache.cc
  storage/leveldb/reopenable_db.cc
  storage/tables/block_memory.cc
  storage/tables/clock_cache.cc
  storage/tables/key_index.cc
  storage/tables/open_table.cc
  storage/tables/run_walk.cc
  storage/tables/table_block.cc
  storage/tables/table_set.cc
  storage/run_finder.cc
  storage/leveldb/split_keys.cc
  storage/leveldb/table_check.cc
  storage/values/stored_records.cc
  storage/values/table_survey.cc
  storage/common/types.cc
  storage/values/value_files.cc
  storage/values/value_format.cc
  storage/buffer/value_mover.cc
  storage/values/value_reader.cc
  storage/buffer/write_buffer.cc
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
  core/item_cursor.cc
  core/item_store.cc
  core/keyed_hash.cc
  core/keyspace.cc
  leases/lease_reader.cc
  core/lease_records.cc
  leases/lease_rules.cc
  leases/leases.cc
  leases/lock_rules.cc
  core/look.cc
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

cairn_includes_xxhash(storage/common/hash.cc)
# leveldb_base.h says why. Our own sanitizers check virtual tables, and get a LevelDB with RTTI.
if(NOT CAIRN_SANITIZE)
  cairn_compile_alone(storage/leveldb/leveldb_base.cc)
  set_source_files_properties(storage/leveldb/leveldb_base.cc PROPERTIES
                              COMPILE_OPTIONS $<$<NOT:$<BOOL:${MSVC}>>:-fno-rtti> SKIP_PRECOMPILE_HEADERS ON)
endif()
target_link_libraries(cairn_kv_engine
  PUBLIC cairn::kv_command cairn::kv_placement cairn::raft cairn::wal Boost::headers
  PRIVATE leveldb::leveldb CairnSnappy::snappy)
