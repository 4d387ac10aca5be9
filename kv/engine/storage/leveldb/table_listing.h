// Parses LevelDB's listing of its tables.
#pragma once

#include <leveldb/db.h>

#include <set>
#include <string>

namespace cairn::kv {

/// Reads each table's first key from LevelDB's listing, whose lines look like `7:1234['first' @ 5 :
/// 1 .. 'last' ...`. A key that imitates this syntax is misread, so the result is only a hint.
[[nodiscard]] std::set<std::string> first_keys_of_tables(leveldb::DB& db);

}  // namespace cairn::kv
