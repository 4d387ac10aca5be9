// The history of the keys below one prefix in the whole cluster: the changes of all groups, in the
// order of their own revisions. The functions named check_ return what is wrong, or an empty
// string.
#pragma once

#include <compare>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/range.h"
#include "kv/sim/oracles/model.h"
#include "kv/sim/oracles/txn_model.h"

namespace cairn::kv::sim {

using KeyRanges = std::vector<KeyRange>;

[[nodiscard]] KeyRange only_key(const std::string& key);
[[nodiscard]] KeyRange keys_below(const std::string& prefix);
/// Returns the keys of the conditions and of these branches.
[[nodiscard]] KeyRanges keys_named(const Txn& txn, bool then, bool otherwise);
[[nodiscard]] bool is_among(const KeyRanges& ranges, const std::string& key);

class ClusterModel {
 public:
  struct Place {
    raft::GroupId group = 0;
    raft::Index index = 0;
    friend auto operator<=>(const Place&, const Place&) = default;
  };

  struct Change : Model::Change {
    Place written{};
    Place decided{};  // differs from `written` for a late write
    /// The moments at which those two entries were committed, and at which the writer was told.
    Time written_at{0}, decided_at{0}, answered_at = Time::max();

    [[nodiscard]] std::string text() const;
  };
  using Versions = std::vector<Change>;

  /// `answered` has the revision of each write that was answered, with the time of the answer.
  ClusterModel(const std::map<raft::GroupId, Model>& models, const Ledger& ledger,
               const std::string& prefix, std::span<const std::pair<Time, Revision>> answered);

  /// Returns where the logs do not fit together, or where a decision differs from what its
  /// transaction does to the state just below its revision. This is checked whether or not a client
  /// was answered.
  [[nodiscard]] const std::vector<std::string>& failures() const { return failures_; }

  [[nodiscard]] const std::map<std::string, Versions>& keys() const { return keys_; }
  /// Returns the changes with revisions above `after` and up to `until`, in order.
  [[nodiscard]] std::span<const Change> between(Revision after, Revision until) const;
  /// Returns the key's last change up to the revision, or null.
  [[nodiscard]] const Change* last_change(const std::string& key, Revision revision) const;
  [[nodiscard]] std::optional<Item> at(const std::string& key, Revision revision) const;
  [[nodiscard]] Items at(const KeyRanges& ranges, Revision revision) const;
  /// Returns the revisions at which the value was put.
  [[nodiscard]] std::vector<Revision> writes_of(const std::string& value) const;
  /// Returns the newest change of these keys that was answered before `time`, or null.
  [[nodiscard]] const Change* newest_answered(const KeyRanges& ranges, Time time) const;
  /// Says whether any transaction across partitions, of any keys, was decided before `time`.
  [[nodiscard]] bool has_decided_before(Time time) const { return first_decision_at_ < time; }
  [[nodiscard]] bool was_asked_to_close(Revision revision) const;

  /// Checks that the entry at `decided` has made exactly the writes of `effect`, in any partitions.
  [[nodiscard]] std::string check_writes(const TxnEffect& effect, Place decided,
                                         Revision revision) const;
  /// Checks that items that always shared a partition show its state after some entry of its log.
  [[nodiscard]] std::string check_partition_states(const KeyRange& range,
                                                   std::span<const Item> seen) const;

 private:
  /// Keys have the same route if they have always been in the same group.
  using Route = std::vector<Place>;

  [[nodiscard]] Route route_of(const Change& change) const;
  void add(Change change);
  void check_decision(raft::GroupId group, const Model::Decided& decision);

  const std::map<raft::GroupId, Model>& models_;
  std::map<std::string, Versions> keys_;
  std::vector<Change> changes_;  // by revision
  std::map<Route, std::vector<Change>> in_log_order_;
  std::multimap<std::string, Revision> values_;
  Time first_decision_at_ = Time::max();
  std::vector<std::string> failures_;
};

}  // namespace cairn::kv::sim
