// Reads of one partition: here, after a read index where asked for, or at a node that has a
// replica. Every read ends with a value or a typed error before its deadline (hazard Q4). Home
// executor only.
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
#include "kv/command/key_set.h"
#include "kv/command/moved.h"
#include "kv/replica/lifecycle.h"
#include "kv/replica/pins.h"
#include "kv/replica/read_budget.h"
#include "kv/replica/read_queue.h"
#include "kv/replica/remote_reads.h"
#include "kv/replica/replica.h"
#include "kv/replica/roles.h"
#include "kv/replica/rpc.h"
#include "kv/replica/writer_waits.h"
#include "net/wire.h"

namespace cairn::kv {

class Reads {
 public:
  /// Each has a ReadBudget of its own, because a list waits for pages, and a range may take long.
  /// kGathered is any other answer that is put together from several partitions.
  enum class Large { kLists, kPages, kRanges, kGathered };

  /// Pins may keep a quarter of `memory_bytes` in write buffers that the engine is done with, and
  /// each kind of large read may reserve half of it.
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
                 budget_in(memory_bytes)} {}

  /// A revision that the partition has not reached is kBadRequest; closing it is the caller's job.
  void get(raft::GroupId group, std::string key, Freshness fresh, Micros deadline,
           Callback<ReadResult> done);
  void page(ScanRequest request, Micros deadline, Callback<PageReply> done);
  /// Reads on from the pin on `holder`, which is nobody for this node.
  void pinned_page(NodeNumber holder, ScanRequest request, Micros deadline,
                   Callback<PageReply> done);
  /// Lets the pins on `holder` go, which is nobody for this node.
  void finish_list(NodeNumber holder, std::uint64_t list);

  /// The same for a peer that asks: from the replica here, or a refusal; never forwarded again.
  void get_here(raft::GroupId group, std::string key, Freshness fresh, Micros deadline,
                Callback<ReadResult> done);
  void page_here(ScanRequest request, Micros deadline, Callback<PageReply> done);

  /// The one way to ask a partition for something that changes nothing. If reads_here(), it calls
  /// `read_here(Asked&&, Callback<T>)`; otherwise a peer gets `asked` (see RemoteReads::ask). It
  /// turns to a peer if the replica here goes away or refuses with kNoLeader while there is time
  /// left, and back if this node becomes the leader. The caller repeats what ends in keys_moved().
  template <class T, class Asked, class ReadHere>
  void ask_partition(const PartitionRead& read, Asked asked, ReadHere read_here, Callback<T> done) {
    ask_at<T>(reads_here(read.group, read.fresh), read, std::move(asked), std::move(read_here),
              std::move(done));
  }
  /// Only for a caller that has reasons of its own to ask another node.
  [[nodiscard]] RemoteReads& remote() { return remotes_; }
  /// Says whether a replica is here, and no other node would answer better.
  [[nodiscard]] bool reads_here(raft::GroupId group, const Freshness& fresh = {}) const;
  /// Says whether a read has failed here because the replica was retired, or diverged, meanwhile.
  [[nodiscard]] bool lost_replica(raft::GroupId group, const Error& error) const;
  /// Runs a transaction that only reads on a linearizable view, on the read executor. Needs a
  /// replica here. It fails with kTxnConflict if transactions that write `keys` keep coming.
  void with_view(raft::GroupId group, std::function<KeySet()> keys, Micros deadline,
                 std::function<Result<TxnResult>(const EngineView&)> read,
                 Callback<TxnResult> done);
  /// Reads the usage of a prefix linearizably. Needs a replica here.
  void usage(raft::GroupId group, UsageRequest asked, Micros deadline, Callback<Usage> done);
  /// done(ok) when a state at least that fresh is applied here. Needs a replica here.
  void await(raft::GroupId group, Freshness fresh, Micros deadline,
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
  /// Likewise repeats `step` on a view of the present state until it returns something.
  using ViewStep = std::function<std::optional<Result<void>>(const EngineView&)>;
  void step_aside(raft::GroupId group, Micros deadline, ViewStep step, Callback<void> done);
  [[nodiscard]] WriterWaits& writers() { return writers_; }
  [[nodiscard]] const WriterWaits& writers() const { return writers_; }

  /// Asks again where there was no answer; ends what is past its deadline.
  void tick();
  void end_all(const Error& error);
  [[nodiscard]] bool waited_for() const {
    return remotes_.size() > 0 || !locals_.empty() || writers_.size() > 0 ||
           std::ranges::any_of(budgets_, &ReadBudget::waiting);
  }
  [[nodiscard]] ReadBudget& budget(Large kind) {
    return budgets_.at(static_cast<std::size_t>(kind));
  }
  [[nodiscard]] const std::array<ReadBudget, 4>& budgets() const { return budgets_; }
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

  /// Reads the state that is applied now, and answers with `Served` as it is given.
  template <class T>
  using Read = std::function<void(const Served&, Callback<T>)>;

  /// Says how the read is served if what is applied here now is enough.
  [[nodiscard]] std::optional<Served> fresh_already(raft::GroupId group, const Freshness& fresh);
  /// Like await(), for a read that fresh_already() has turned down.
  template <class Done>
  void await_confirmed(raft::GroupId group, const Freshness& fresh, Micros deadline, Done done);
  /// `read` gives its answer once a state that is fresh enough is applied here.
  template <class T>
  void read_fresh(raft::GroupId group, Freshness fresh, Micros deadline, Read<T> read,
                  Callback<T> done);

  /// Gives a view in which no transaction that the read must see is undecided, and the revision up
  /// to which it has every change of the range. `upto` is empty at the first look.
  using Settled = std::function<void(Result<std::pair<View, Revision>>)>;
  void freeze_settled(raft::GroupId group, const KeyRange& range, const Freshness& fresh,
                      std::optional<Revision> upto, Micros deadline, const Settled& done);
  void read_txn(raft::GroupId group, const std::function<KeySet()>& keys, int waits_left,
                Micros deadline, const std::function<Result<TxnResult>(const EngineView&)>& read,
                Callback<TxnResult> done);
  /// Begins the spans of a read with those of the wait that has just ended, if there was one.
  [[nodiscard]] PhaseSpans spans_so_far(raft::GroupId group, Micros now) const;
  /// It waits for the transactions that were prepared up to `upto`, or up to now if that is less.
  void read_item(raft::GroupId group, std::string key, const Served& served, Revision upto,
                 Micros deadline, Callback<ReadResult> done);
  void read_item_later(raft::GroupId group, std::string key, const Served& served, Revision upto,
                       Micros deadline, Callback<ReadResult> done);
  void read_past_item(raft::GroupId group, std::string key, Revision revision, Micros deadline,
                      Callback<ReadResult> done);
  void read_page(const View& view, const ScanRequest& request, const Served& served,
                 Revision settled, Micros deadline, Callback<PageReply> done);
  void resume_page(const ScanRequest& request, Micros deadline, Callback<PageReply> done);
  /// One bounded step of a read. It returns nothing while there are more to take.
  template <class T>
  using Step = std::function<std::optional<Result<T>>()>;
  /// Takes the steps on the read executor, for as long as somebody waits for the answer.
  template <class T>
  void read_aside(raft::GroupId group, Micros deadline, View view, Step<T> step, Callback<T> done);
  /// Likewise, once there is memory for an answer of so many bytes.
  template <class T>
  void read_large(raft::GroupId group, std::size_t bytes, Micros deadline, View view, Step<T> step,
                  Callback<T> done);

  /// A read on the read executor. Once ended it is not begun there any more.
  struct Local {
    Micros deadline{0};
    std::shared_ptr<std::atomic<bool>> ended;
    std::function<void(Error)> fail;
    View view;  // kept for a pin, and never by a callback that may outlive the node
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
  std::array<ReadBudget, 4> budgets_;      // by Large
  std::map<std::uint64_t, Local> locals_;  // by id
  std::uint64_t last_local_ = 0;
  Micros get_cost_{0};  // moving average of a point get on the loop
};

}  // namespace cairn::kv
