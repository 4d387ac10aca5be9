// The differences between a source and the cluster, in key order.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "tools/transfer/record.h"
#include "tools/transfer/session.h"
#include "tools/transfer/spool.h"
#include "tools/transfer/staging.h"

namespace cairn::tools::transfer {

enum class Action { kCreate, kUpdate, kDelete, kSkip };

/// What an update takes from a key. A ttl is possible if the cluster has not recorded it.
enum class Removal { kNothing, kTtl, kLease, kPossibleTtl };

struct Change {
  Action action = Action::kCreate;
  bool grows = false;  // It adds keys or bytes, which a quota may refuse.
  Record record;       // without a value if the key is only in the cluster
  std::string before;  // the present value, if PlanOptions::keep_old_values asks for it
  Removal removes = Removal::kNothing;
  bool keeps_lifetime = false;  // The record has the key's present lease, or else its ttl stays.
  bool if_absent = false;       // It is not written if the key exists by then.
};

struct PlanOptions {
  bool prune = false;  // delete the keys below StagingOptions::within that the source lacks
  bool keep_old_values = false;
  bool from_folder = false;      // A prune then keeps the keys that no folder can give.
  bool keeps_lifetimes = false;  // The source cannot state any.
  bool if_absent = false;        // A key that exists counts as unchanged.
};

class Plan {
 public:
  void add(const Change& change);
  void add_unchanged() { ++unchanged_; }

  [[nodiscard]] std::uint64_t count(Action action) const {
    return counts_.at(static_cast<std::size_t>(action));
  }
  [[nodiscard]] std::uint64_t unchanged() const { return unchanged_; }
  [[nodiscard]] std::uint64_t writes() const { return writes_; }
  [[nodiscard]] std::uint64_t bytes_to_write() const { return bytes_; }

  /// From now on a change that is written on a lease gets the id that this returns for it.
  void translate_leases(std::function<std::uint64_t(const Record&)> lease_of) {
    lease_of_ = std::move(lease_of);
  }

  /// Calls `visit` with each Change&&.
  template <class Visit>
  void for_each(Visit visit) const {
    for (SpoolReader reader(changes_); reader.left() > 0;) visit(read_change(reader));
  }

 private:
  Change read_change(SpoolReader& reader) const;

  Spool changes_;
  std::function<std::uint64_t(const Record&)> lease_of_;
  std::array<std::uint64_t, 4> counts_{};
  std::uint64_t unchanged_ = 0, writes_ = 0, bytes_ = 0;
};

/// Writes nothing. It fails if a prune cannot see all keys, or if the result would pass a quota.
[[nodiscard]] Plan make_plan(Session& session, Staging& source, const PlanOptions& options);

}  // namespace cairn::tools::transfer
