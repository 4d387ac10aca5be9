// The transactions across partitions that a group has not finished with: those that are prepared
// here, and the decisions that some participant may not have heard. The commit table maintains
// them.
//
// The apply thread changes them, and any thread may ask. A reader names the revision of the state
// that it reads, and gets the locks of that state, however far the apply thread has gone on.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/command/codec/commit_command.h"
#include "kv/command/codec/footprint.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

/// The quota that is reserved for a prepared put, in case it commits.
struct ReservedGrowth {
  std::string key{};
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;
};

struct PreparedTxn {
  TxnId id{};
  TxnId priority{};
  Revision prepared = 0;
  raft::GroupId decider = 0;
  std::uint32_t timeout_ms = 0;
  Footprint locks{};
  std::vector<ReservedGrowth> growth{};
  std::vector<LeaseId> leases{};  // Their records are kept while the transaction is prepared.
};

/// A transaction that may yet write a key, at some revision above `prepared`.
struct PendingWriter {
  /// The value of `prepared` if the locks at the revision being read are no longer known.
  static constexpr Revision kUnknown = 1;

  Revision prepared = kUnknown;
  raft::GroupId decider = 0;
};

class UndecidedTxns {
 public:
  using Prepared = std::map<Revision, std::shared_ptr<const PreparedTxn>>;
  using Decisions = std::map<Revision, std::shared_ptr<const Decision>>;

  // Any thread may call these.

  /// Returns the first transaction that was undecided at revision `at` and may write the keys.
  [[nodiscard]] std::optional<PendingWriter> writer_of(std::string_view key, Revision at) const {
    return is_quiet(at) ? std::nullopt : find_writer(range_of_key(key), at);
  }
  [[nodiscard]] std::optional<PendingWriter> writer_of(const KeyRange& range, Revision at) const {
    return is_quiet(at) ? std::nullopt : find_writer(range, at);
  }
  /// Says whether there is a prepared transaction or a decision.
  [[nodiscard]] bool any() const { return any_; }
  /// Returns an upper bound on the revision of any state that can be read.
  [[nodiscard]] Revision known_upto() const { return known_upto_; }
  [[nodiscard]] bool is_prepared(Revision prepared) const;
  [[nodiscard]] Prepared copy_prepared() const;
  /// Returns the decisions whose revisions are above `after`.
  [[nodiscard]] Decisions copy_decisions(Revision after) const;

  // Only the apply thread may call these. It is the only writer, so it reads without the lock.

  [[nodiscard]] const Prepared& prepared() const CAIRN_NO_LOCK_CHECK { return prepared_; }
  [[nodiscard]] const Decisions& decisions() const CAIRN_NO_LOCK_CHECK { return decisions_; }
  /// Returns the highest-priority transaction whose locks conflict with `footprint`, or null.
  [[nodiscard]] const PreparedTxn* in_the_way_of(const Footprint& footprint) const;
  [[nodiscard]] bool locks(std::string_view key) const;
  [[nodiscard]] bool keeps_lease(LeaseId lease) const;

  /// Replaces all contents, at a start or after a snapshot.
  void load(Prepared prepared, Decisions decisions, Revision at);
  void add(std::shared_ptr<const PreparedTxn> txn);
  /// `published` is the revision that readers see now. Its locks stay known however large they are.
  void finish(Revision prepared, Revision at, Revision published);
  void add(std::shared_ptr<const Decision> decision);
  void forget(Revision decided);
  /// Notes that the entries up to this revision are applied. Call it before anybody can read them.
  void reached(Revision revision) { known_upto_ = revision; }

 private:
  struct Finished {
    std::shared_ptr<const PreparedTxn> txn;
    Revision at = 0;
  };
  static constexpr std::size_t kFinishedKept = 1024, kFinishedBytesKept = 2u << 20;
  static constexpr Revision kNever = UINT64_MAX;

  [[nodiscard]] bool is_quiet(Revision at) const { return at <= known_upto_ && quiet_since_ <= at; }
  [[nodiscard]] std::optional<PendingWriter> find_writer(const KeyRange& range, Revision at) const;

  std::atomic<Revision> known_upto_{0};
  std::atomic<Revision> quiet_since_{0};  // no transaction is prepared from this revision on
  std::atomic<bool> any_{false};

  mutable port::Mutex mutex_;
  Prepared prepared_ CAIRN_GUARDED_BY(mutex_);
  Decisions decisions_ CAIRN_GUARDED_BY(mutex_);
  /// The latest, for readers of a slightly older state.
  std::deque<Finished> finished_ CAIRN_GUARDED_BY(mutex_);
  std::size_t finished_bytes_ CAIRN_GUARDED_BY(mutex_) = 0;
  Revision known_from_ CAIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace cairn::kv
