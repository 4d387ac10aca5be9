// The direct reads (direct_reads.h) of a transaction: linearizable gets and lists from one view.
//
// All groups share one engine, so a view shows them at one instant. It has every write that was
// answered in the groups whose permits gave a grant before it was taken, or which had reached a
// read index by then. Only a transaction across partitions can show in part, so a key that an
// undecided one may write is left to the event loop.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <vector>

#include "cairn/kv/txn.h"
#include "kv/node/service/read/direct_reads.h"

namespace cairn::kv {

/// One thread at a time may use it. Between two calls it holds nothing that drain() must wait for.
class DirectReads::Snapshot {
 public:
  Snapshot(DirectReads& reads, const Caller& who) : reads_(reads), who_(who) {}
  ~Snapshot();
  Snapshot(const Snapshot&) = delete;
  Snapshot& operator=(const Snapshot&) = delete;

  /// Plans the read index without which these operations cannot be read here. Returns none unless
  /// they all lie in one group, whose replica here is sound.
  [[nodiscard]] std::optional<GetPlan> plan(const std::vector<TxnOp>& operations) const;
  /// Notes that the plan's group has reached a read index that was asked for after plan(). Call it
  /// before the view is taken.
  void confirm(const std::optional<GetPlan>& plan) { confirmed_ = plan; }
  [[nodiscard]] const std::optional<GetPlan>& confirmed() const { return confirmed_; }

  /// Answers gets and lists, or returns nothing if the loop has to. The first call takes the view.
  [[nodiscard]] std::optional<std::vector<TxnOpResult>> read(const std::vector<TxnOp>& operations);
  /// Says whether the keys of the last read() may have changed since the view was taken.
  [[nodiscard]] bool met_changes() const { return met_changes_; }
  /// Returns a revision at which all keys were as they were read, unless a partition that was read
  /// has yet to reach the last change of another.
  [[nodiscard]] std::optional<Revision> revision() const {
    return changed_ <= reached_ ? std::optional(reached_) : std::nullopt;
  }

 private:
  struct Group {
    std::optional<ReadPermit::Grant> grant;
    Revision revision = 0;  // in the view; 0 until the group is first read
    Revision last_change = 0;
    std::uint32_t epoch = 0;
  };

  [[nodiscard]] bool take_view(const Reader& reader);
  /// Returns null if the view may lack writes of this group, or it does not own the map's keys.
  [[nodiscard]] const Group* enter(const Reader& reader, raft::GroupId id);
  [[nodiscard]] bool get(const Reader& reader, const TxnOp& operation, TxnOpResult& result);
  [[nodiscard]] bool list(const Reader& reader, const TxnOp& operation, TxnOpResult& result);

  DirectReads& reads_;
  const Caller& who_;
  std::uint64_t source_ = 0;  // the version of the ReadSource
  std::optional<std::list<std::unique_ptr<EngineView>>::iterator> place_;  // in `views_`
  const EngineView* view_ = nullptr;  // valid while a Reader has the version `source_`
  std::optional<GetPlan> confirmed_;
  std::vector<Group> groups_;
  raft::GroupId last_read_ = 0;
  /// All that was read was the same from revision `changed_` up to `reached_`.
  Revision changed_ = 0, reached_ = UINT64_MAX;
  bool met_changes_ = false;
};

}  // namespace cairn::kv
