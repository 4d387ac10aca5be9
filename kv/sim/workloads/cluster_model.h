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

#include "kv/command/util/range.h"
#include "kv/sim/oracles/model.h"
#include "kv/sim/oracles/txn_model.h"

namespace cairn::kv::sim {

using KeyRanges = std::vector<KeyRange>;

[[nodiscard]] KeyRange only_key(const std::string& key);
[[nodiscard]] KeyRange keys_below(const std::string& prefix);
/// Returns the keys that the transaction's conditions and the selected branches use.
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
    Place decided{};  // differs from `written` if another partition decided the write
    /// When the entries `written` and `decided` were committed, and when the client got its answer.
    Time written_at{0}, decided_at{0}, answered_at = Time::max();

    [[nodiscard]] std::string text() const;
  };
  using Versions = std::vector<Change>;

  /// `answered` has the revision of each write that was answered, with the time of the answer.
  ClusterModel(const std::map<raft::GroupId, Model>& models, const Ledger& ledger,
               const std::string& prefix, std::span<const std::pair<Time, Revision>> answered);

  /// Returns the inconsistencies between the logs, and the commit decisions that differ from
  /// running their transaction on the state just below their revision. These are checked whether or
  /// not a client was answered.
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
  /// Checks that the `seen` items which always shared a partition match one of its past states.
  [[nodiscard]] std::string check_partition_states(const KeyRange& range,
                                                   std::span<const Item> seen) const;

 private:
  /// The log entries that moved a key. Keys that always shared a group have the same route.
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
