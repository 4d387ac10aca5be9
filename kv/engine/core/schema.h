// The list of replicated tables. It dispatches each operation on a record to the record's table.
#pragma once

#include <string_view>
#include <vector>

#include "kv/engine/core/table.h"

namespace cairn::kv {

/// All keys given to this class begin with the byte of their key space, as in a snapshot.
class Schema {
 public:
  /// Commands go through the tables in this order. Throws std::logic_error if two tables claim one
  /// space or a type lacks a function.
  explicit Schema(std::vector<TableType> tables);
  /// Returns the tables that kv/engine/CMakeLists.txt lists.
  [[nodiscard]] static const Schema& standard();

  [[nodiscard]] const std::vector<TableType>& tables() const { return tables_; }
  /// Says whether a group at `level` may hold this record.
  [[nodiscard]] bool accepts(FeatureLevel level, std::string_view key,
                             std::string_view value) const;
  /// Adds the record to a hash, even if no table owns the record.
  void hash(std::string_view key, std::string_view value, StateHash& hash) const;
  /// Adds the record to its table's count, if the table counts such records.
  void count(std::string_view key, TableCounts& counts) const;
  /// Says whether handovers scan the key space that `key` is in.
  [[nodiscard]] bool is_walked(std::string_view key) const;
  /// Says whether a handover of these keys copies the record.
  [[nodiscard]] bool copies(std::string_view key, std::string_view value,
                            const HashedKeys& moving) const;
  /// Visits a generation's records in the spaces that handovers look through, from the key `from`
  /// on, until `visit` returns false. Returns where to go on, or nullopt at the end.
  /// The cursor stands at the record, and reads no value file unless `visit` asks it to.
  using RecordVisitor = std::function<bool(std::string_view key, Cursor& record)>;
  [[nodiscard]] EngineResult<std::optional<std::string>> walk_copied(
      const Database& database, const Moment& moment, const std::string& generation,
      const std::string& from, const RecordVisitor& visit) const;
  /// Returns the table that owns the key space, or null.
  [[nodiscard]] const TableType* owner(Space space) const;

 private:
  std::vector<TableType> tables_;
  std::vector<Space> copied_;  // the copied spaces of all tables, in ascending order
};

}  // namespace cairn::kv
