// The record that names the cluster and node of a database, and which builds can read it.
//
// Its format is the highest feature level that a group in the database has reached. The format is
// raised before any record of that level is written, so an older build refuses to open the
// database. Otherwise it would take the new records for damage and set the data aside.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "kv/command/codec/feature_level.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {

class DatabaseLabel {
 public:
  DatabaseLabel(Database& database, std::uint64_t cluster, std::uint64_t node)
      : database_(database), cluster_(cluster), node_(node) {}

  /// Checks that the database is this node's and not too new; labels an empty one.
  EngineResult<void> check(const EngineOptions& options, std::string* detail);
  /// Raises the format to `level` if it is lower. Only the apply thread calls this.
  EngineResult<void> raise(FeatureLevel level);

  [[nodiscard]] std::uint64_t cluster() const { return cluster_; }
  [[nodiscard]] FeatureLevel level() const { return level_.load(std::memory_order_relaxed); }

 private:
  EngineResult<void> write(FeatureLevel level);
  void adopt(FeatureLevel level);

  Database& database_;
  const std::uint64_t cluster_;
  const std::uint64_t node_;
  std::atomic<FeatureLevel> level_{kFirstLevel};
};

}  // namespace cairn::kv
