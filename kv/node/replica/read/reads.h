// Reads from one partition: locally, after a read index if required, or on a node that has a
// replica. Every read ends with a value or a typed error before its deadline (hazard Q4). Only the
// event loop uses this class.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "cairn/kv/txn.h"
#include "kv/command/codec/moved.h"
#include "kv/command/util/key_set.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/read/pins.h"
#include "kv/node/replica/read/read_budget.h"
#include "kv/node/replica/read/read_queue.h"
#include "kv/node/replica/read/remote_reads.h"
#include "kv/node/replica/read/writer_waits.h"
#include "kv/node/replica/rpc/rpc.h"
#include "net/wire/wire.h"

namespace cairn::kv {

class Reads {
 public:
  /// The kinds of large reads. Each has its own ReadBudget, because a scan waits for its pages, and
  /// a range may take long. kGathered is any other answer assembled from several partitions.
  /// kLogged is that of a transaction which goes through the log, and so waits for a quorum.
  enum class Large { kLists, kPages, kRanges, kGathered, kLogged };

  /// Pinned scan snapshots may keep a quarter of `memory_bytes` alive in obsolete write buffers.
  /// Each kind of large read may reserve half of `memory_bytes`.
  Reads(Runtime& runtime, PeerCalls& peers, Leaders& leaders, const LocalReplicas& replicas,
        LocalData& data, const Lifecycle& life, std::size_t memory_bytes)
      : runtime_(runtime),
        leaders_(leaders),
        replicas_(replicas),
        data_(data),
        life_(life),
        remotes_(runtime, peers, leaders, replicas),
        long_reads_(runtime),
        writers_(runtime, leaders, replicas, data),
        pins_(runtime, replicas, data, memory_bytes / 4),
        budgets_{budget_in(memory_bytes), budget_in(memory_bytes), budget_in(memory_bytes),
                 budget_in(memory_bytes), budget_in(memory_bytes)} {}

  /// Reads a key. A revision that the partition has not reached fails with kBadRequest; the caller
  /// must first advance the partition to that revision.
  void get(raft::GroupId group, std::string key, Freshness fresh, Micros deadline,
           Callback<ReadResult> done);
  void page(ScanRequest request, Micros deadline, Callback<PageReply> done);
  /// Reads a scan's next page from the snapshot pinned on `holder`. kNobody means this node.
  void pinned_page(NodeNumber holder, ScanRequest request, Micros deadline,
                   Callback<PageReply> done);
  /// Releases a scan's pinned snapshots on `holder`. kNobody means this node.
  void finish_list(NodeNumber holder, std::uint64_t list);

  /// Like get() and page(), for a peer's request: they read locally or refuse, and never forward.
  void get_here(raft::GroupId group, std::string key, Freshness fresh, Micros deadline,
                Callback<ReadResult> done);
  void page_here(ScanRequest request, Micros deadline, Callback<PageReply> done);

  /// Routes every read-only request to a partition. If reads_here(), it calls `read_here(Asked&&,
  /// Callback<T>)`; otherwise a peer gets `asked` (see RemoteReads::ask). Until the deadline, it
  /// switches to a peer if the local replica is gone or answers kNoLeader, and back if this node
  /// becomes the leader. The caller must retry after keys_moved().
  template <class T, class Asked, class ReadHere>
  void ask_partition(const PartitionRead& read, Asked asked, ReadHere read_here, Callback<T> done) {
    ask_at<T>(reads_here(read.group, read.fresh), read, std::move(asked), std::move(read_here),
              std::move(done));
  }
  /// Bypasses ask_partition(), for a caller that has its own reason to ask another node.
  [[nodiscard]] RemoteReads& remote() { return remotes_; }
  /// Says whether to read locally: this node has a replica, and no other node is better suited.
  [[nodiscard]] bool reads_here(raft::GroupId group, const Freshness& fresh = {}) const;
  /// Says whether a read has failed here because the replica was retired, or diverged, meanwhile.
  [[nodiscard]] bool lost_replica(raft::GroupId group, const Error& error) const;
  struct TxnRead {
    std::function<KeySet()> keys;
    std::function<Result<TxnResult>(const EngineView&)> read;
    std::size_t answer_bytes_max = 0;
    bool is_short = false;  // It reads a few single keys, and so may go the way of a get.
  };
  /// Runs a read-only transaction on a linearizable view. Needs a local replica. Fails with
  /// kTxnConflict if transactions that write its keys keep arriving.
  void with_view(raft::GroupId group, TxnRead txn, Micros deadline, Callback<TxnResult> done);
  /// Reads the usage of a prefix linearizably. Needs a replica here.
  void usage(raft::GroupId group, UsageRequest asked, Micros deadline, Callback<Usage> done);
  /// Calls `done` once the local replica, which must exist, has a state that satisfies `fresh`.
  void await(raft::GroupId group, Freshness fresh, Micros deadline,
             std::function<void(std::optional<Error>)> done);
  /// Like await(), for a caller that cannot ask another node. It goes on waiting when the replica
  /// turns out to be far behind.
  void await_here(raft::GroupId group, Freshness fresh, Micros deadline,
                  std::function<void(std::optional<Error>)> done);

  using View = std::shared_ptr<const EngineView>;
  /// Returns a view that keeps the engine alive.
  [[nodiscard]] View freeze(EngineView::Life life = EngineView::Life::kBrief) const;
  /// Reads a page from a view that is pinned already.
  void page_of(const View& view, const ScanRequest& request, Micros deadline,
               Callback<PageReply> done);
  /// Runs other work on the read executor, within the bounds and the deadline of a read.
  void run_aside(raft::GroupId group, Micros deadline, std::function<Result<void>()> work,
                 Callback<void> done);
  /// step_aside() is like run_aside(), but repeats `step` on one view until it returns a result.
  using ViewStep = std::function<std::optional<Result<void>>(const EngineView&)>;
  void step_aside(raft::GroupId group, Micros deadline, ViewStep step, Callback<void> done);
  [[nodiscard]] WriterWaits& writers() { return writers_; }
  [[nodiscard]] const WriterWaits& writers() const { return writers_; }

  /// Retries unanswered remote reads, and fails the reads that are past their deadline.
  void tick();
  void end_all(const Error& error);
  [[nodiscard]] bool waited_for() const { return remotes_.size() > 0 || !locals_.empty(); }
  [[nodiscard]] ReadBudget& budget(Large kind) {
    return budgets_.at(static_cast<std::size_t>(kind));
  }
  [[nodiscard]] const std::array<ReadBudget, 5>& budgets() const { return budgets_; }
  [[nodiscard]] const ReadQueue& long_reads() const { return long_reads_; }
  [[nodiscard]] Pins& pins() { return pins_; }
  [[nodiscard]] const Pins& pins() const { return pins_; }

 private:
  template <class T, class Asked, class ReadHere>
  void ask_at(bool here, const PartitionRead& read, Asked asked, ReadHere read_here,
              Callback<T> done) {
    if (!here && !life_.serves_reads()) return done(not_serving());
    Callback<T> answered = [=, this, done = std::move(done)](Result<T>&& result) mutable {
      if (!result && may_ask_again(read, result.error()))
        return ask_at<T>(!here && reads_here(read.group, read.fresh), read, std::move(asked),
                         std::move(read_here), std::move(done));
      if (result && here && has_other_epoch(read)) return done(keys_moved());
      done(std::move(result));
    };
    here ? read_here(std::move(asked), std::move(answered))
         : remotes_.ask(read, std::move(asked), std::move(answered));
  }
  [[nodiscard]] bool may_ask_again(const PartitionRead& read, const Error& error) const;
  [[nodiscard]] bool has_other_epoch(const PartitionRead& read) const;
  [[nodiscard]] static Error not_serving();
  [[nodiscard]] ReadBudget budget_in(std::size_t memory_bytes) const;

  /// Reads the currently applied state, and copies the given `Served` into its answer.
  template <class T>
  using Read = std::function<void(const Served&, Callback<T>)>;

  /// Returns how the read is served if the local state is already fresh enough, or else nullopt.
  [[nodiscard]] std::optional<Served> fresh_already(raft::GroupId group, const Freshness& fresh);
  /// Like await(), for a read that fresh_already() has turned down.
  template <class Done>
  void await_confirmed(raft::GroupId group, const Freshness& fresh, Micros deadline, Done done);
  /// Runs `read` once the local state satisfies `fresh`, and passes its answer to `done`.
  template <class T>
  void read_fresh(raft::GroupId group, Freshness fresh, Micros deadline, Read<T> read,
                  Callback<T> done);

  /// freeze_settled() yields a view in which no transaction that the read must see is undecided,
  /// and the revision up to which it has every change to the range. Only retries set `upto`.
  using Settled = std::function<void(Result<std::pair<View, Revision>>)>;
  void freeze_settled(raft::GroupId group, const KeyRange& range, const Freshness& fresh,
                      std::optional<Revision> upto, Micros deadline, const Settled& done);
  void read_txn(raft::GroupId group, const TxnRead& txn, int waits_left, Micros deadline,
                Callback<TxnResult> done);
  /// Says whether short reads run on the event loop, because they have been quick lately.
  [[nodiscard]] bool reads_on_loop();
  template <class T>
  void answer_from_loop(raft::GroupId group, Micros begun, Result<T>&& result,
                        const Callback<T>& done);
  /// Returns a read's initial timing spans, including those of any wait that has just ended.
  [[nodiscard]] PhaseSpans spans_so_far(raft::GroupId group, Micros now) const;
  /// Reads a key, after waiting for the transactions on it that are already prepared up to `upto`.
  void read_item(raft::GroupId group, std::string key, const Served& served, Revision upto,
                 Micros deadline, Callback<ReadResult> done);
  void read_item_later(raft::GroupId group, std::string key, const Served& served, Revision upto,
                       Micros deadline, Callback<ReadResult> done);
  void read_past_item(raft::GroupId group, std::string key, Revision revision, Micros deadline,
                      Callback<ReadResult> done);
  void read_page(const View& view, const ScanRequest& request, const Served& served,
                 Revision settled, Micros deadline, Callback<PageReply> done);
  void resume_page(const ScanRequest& request, Micros deadline, Callback<PageReply> done);
  /// One bounded step of a read. It returns nullopt while more steps remain.
  template <class T>
  using Step = std::function<std::optional<Result<T>>()>;
  /// Repeats `step` on the read executor until it returns a result or the read is abandoned.
  template <class T>
  void read_aside(raft::GroupId group, Micros deadline, View view, Step<T> step, Callback<T> done);
  /// Like read_aside(), but first reserves `bytes` of memory for the answer.
  template <class T>
  void read_large(raft::GroupId group, std::size_t bytes, Micros deadline, View view, Step<T> step,
                  Callback<T> done);

  /// A read on the read executor. Once `ended` is set, no further step of it starts.
  struct Local {
    Micros deadline{0};
    std::shared_ptr<std::atomic<bool>> ended;
    std::function<void(Error)> fail;
    View view;  // Held here for pinning, and not in a callback, which may outlive the node.
  };

  Runtime& runtime_;
  Leaders& leaders_;
  const LocalReplicas& replicas_;
  LocalData& data_;
  const Lifecycle& life_;
  RemoteReads remotes_;
  ReadQueue long_reads_;
  WriterWaits writers_;
  Pins pins_;
  std::array<ReadBudget, 5> budgets_;      // by Large
  std::map<std::uint64_t, Local> locals_;  // by id
  std::uint64_t last_local_ = 0;
  Micros get_cost_{0};  // the moving average of a point get's time on the event loop
};

}  // namespace cairn::kv
