cairn_test(kv_engine_test
  TIMEOUT 600
  LIBS cairn::kv_engine cairn::kv_command cairn::kv_placement cairn::raft cairn::wal leveldb::leveldb
  SOURCES
    ../storage/database_test.cc
    ../storage/env_test.cc
    ../storage/garbage_test.cc
    ../storage/manifest_test.cc
    ../storage/read_ahead_test.cc
    ../storage/reopen_test.cc
    ../storage/value_files_test.cc
    apply_test.cc
    cluster_test.cc
    crash_test.cc
    determinism_test.cc
    fixture.cc
    flush_test.cc
    forged_snapshot_test.cc
    holdings_test.cc
    idempotency_test.cc
    item_changes_test.cc
    large_values_test.cc
    level_test.cc
    metadata_table_test.cc
    prior_log_test.cc
    reclaim_test.cc
    session_test.cc
    snapshot_test.cc
    state_hash_test.cc
    stream.cc
    table_test.cc
    threads_test.cc
    view_test.cc
)
cairn_compile_alone(determinism_test.cc ../storage/read_ahead_test.cc stream.cc)
