# The state machine of all groups of a node, on LevelDB. Neither LevelDB nor xxHash is seen outside.
# The library holds kv/storage too.
cairn_library(kv_engine
  ../storage/compression.cc
  ../storage/cursor.cc
  ../storage/database.cc
  ../storage/database_compaction.cc
  ../storage/dead_ranges.cc
  ../storage/flusher.cc
  ../storage/garbage_collector.cc
  ../storage/garbage_map.cc
  ../storage/hash.cc
  ../storage/leveldb_env.cc
  ../storage/leveldb_files.cc
  ../storage/manifest.cc
  ../storage/memtable.cc
  ../storage/read_ahead.cc
  ../storage/reopenable_db.cc
  ../storage/table_check.cc
  ../storage/table_cursor.cc
  ../storage/types.cc
  ../storage/write_buffer.cc
  applier.cc
  backup_source.cc
  changes.cc
  database_label.cc
  digest.cc
  engine.cc
  groups.cc
  history_records.cc
  holding_ledger.cc
  holding_records.cc
  install.cc
  item_store.cc
  keyed_hash.cc
  keyspace.cc
  lease_reader.cc
  lease_records.cc
  lease_rules.cc
  leases.cc
  lock_rules.cc
  look.cc
  metadata_table.cc
  past_view.cc
  prior_log.cc
  recent_records.cc
  revision_gaps.cc
  schema.cc
  snapshot.cc
  snapshot_chunk.cc
  state_hash.cc
  state_view.cc
  table.cc
  timed_records.cc
  txn_apply.cc
  txn_plan.cc
  txn_read.cc
  usage_records.cc
  usage_view.cc
  view.cc
)

# The replicated tables, in the order in which a command passes them. tables/NAME.cc defines
# `TableType NAME_table()`.
set(tables
  sessions
  access
  idempotency
  history
  leases
  items
  usage
  quotas
  gaps
  holdings
)
set(table_declarations "")
set(table_types "")
foreach(table IN LISTS tables)
  target_sources(cairn_kv_engine PRIVATE tables/${table}.cc)
  string(APPEND table_declarations "TableType ${table}_table();\n")
  string(APPEND table_types "${table}_table(), ")
endforeach()
configure_file(standard_schema.cc.in standard_schema.cc @ONLY)
target_sources(cairn_kv_engine PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/standard_schema.cc)

cairn_includes_xxhash(../storage/hash.cc)
target_link_libraries(cairn_kv_engine
  PUBLIC cairn::kv_command cairn::raft cairn::wal Boost::headers
  PRIVATE cairn::kv_placement leveldb::leveldb CairnSnappy::snappy)
