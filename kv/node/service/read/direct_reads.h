// Direct reads: those that need no peer run on their caller's thread, without the node's loop.
//
// A direct read either succeeds or returns nothing. Whatever is unusual, including every refusal
// and every error, is left to the loop, so there is one place that decides and reports it. The node
// publishes an immutable ReadSource, and each group's ReadPermit says what may be read right now.
//
// A reader works in a slot of its own, which holds its reference to the source. So readers write to
// no memory that they share, and drain() can wait for all of them.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/cluster/placement/member.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/codec/list_cursor.h"
#include "kv/command/util/range.h"
#include "kv/engine/engine.h"
#include "kv/node/access/caller.h"
#include "kv/node/access/principal.h"
#include "kv/node/replica/member/read_permit.h"
#include "kv/node/replica/read/partitions_view.h"
#include "kv/node/replica/time/cluster_clock.h"
#include "net/clock.h"
#include "wal/port/mutex.h"
#include "wal/process.h"

namespace cairn::kv {

/// The permission to read one group, and the permit that gave it.
struct GroupGrant {
  raft::GroupId group = 0;
  std::shared_ptr<const ReadPermit> permit;
  ReadPermit::Grant grant;
};

/// All that a direct read needs of a node.
struct ReadSource {
  struct Terms {
    bool serves_program = false;  // No observer needs to see the program's reads.
    bool serves_guests = false;
    bool serves_lists = false;  // Views may be kept between pages.
    friend bool operator==(const Terms&, const Terms&) = default;
  };
  /// The first page of a scan, whose view the event loop is to pin for the later pages.
  struct FirstPage {
    std::uint64_t list = 0;
    std::shared_ptr<const EngineView> view;
    std::vector<GroupGrant> grants;
    std::chrono::microseconds begun{0};
  };

  Terms terms;
  std::shared_ptr<const Engine> engine;
  PartitionMap map;
  std::vector<std::shared_ptr<const ReadPermit>> permits;  // by group; null without a replica
  std::shared_ptr<const Policy> policy;
  const net::Clock* clock = nullptr;
  const ClusterClock* cluster_clock = nullptr;
  NodeNumber self = 0;
  std::size_t key_bytes_max = 0;
  std::chrono::microseconds slow_after{0};
  /// `pin`, `use_pins` and `on_slow` post a task to the event loop, unless the loop is far behind.
  /// In that case `pin` and `use_pins` return false.
  std::function<bool(FirstPage)> pin;
  std::function<bool(std::uint64_t list, std::vector<raft::GroupId>, bool has_ended)> use_pins;
  std::function<void(const char* kind, raft::GroupId, ReadPath, std::chrono::microseconds, TraceId)>
      on_slow;
};

/// Serves direct reads. It outlives the nodes of its host. Any thread may call any function.
class DirectReads {
 public:
  /// Reads that begin from now on use this source. Null sends them all to the loop.
  void publish(std::shared_ptr<const ReadSource> source);
  /// Waits for the running reads, and releases the engine. Call it after publish(nullptr).
  void drain();
  /// Disables direct reads permanently, so that the event loop serves all reads.
  void disable() noexcept { disabled_ = true; }
  /// From now on, leaves an external caller's reads to the event loop if its rights were resolved
  /// before `revision`. Only the event loop may call this.
  void note_auth_revision(std::uint64_t revision);

  [[nodiscard]] std::optional<ReadResult> get(std::string_view key, const ReadOptions& options,
                                              const Caller& who);

  /// A get in two steps, for a caller that can have the loop ask for a read index in between.
  struct GetPlan {
    std::uint64_t source = 0;  // the version of the ReadSource
    raft::GroupId group = 0;
    ReadPermit::Grant grant;
    std::chrono::microseconds begun{0};
    /// The group's replica must first reach a read index that is asked for after plan_get().
    bool needs_read_index = false;
  };
  /// The cached principal of an external caller. A server keeps one for each such caller.
  using KnownGuest = std::shared_ptr<const Principal>;
  [[nodiscard]] std::optional<GetPlan> plan_get(std::string_view key, const ReadOptions& options,
                                                const Caller& who, KnownGuest& known);
  [[nodiscard]] std::optional<ReadResult> get(const GetPlan& plan, std::string_view key,
                                              const ReadOptions& options, const Caller& who,
                                              KnownGuest& known);
  /// Returns the revision that the group has applied here, or 0 while there is no source.
  [[nodiscard]] Revision revision(raft::GroupId group);

  /// Reads the first page of a scan, or a later page of a scan that recently began here. If the
  /// scan must pin its view, `random` supplies the scan's id.
  [[nodiscard]] std::optional<ScanResult> scan(const ScanOptions& options, const Caller& who,
                                               std::uint64_t (*random)());
  /// Takes a long-lived snapshot for the embedding program, if possible without the event loop, and
  /// passes it to `lend` before drain() can return.
  void view(const ReadOptions& options, const Caller& who,
            const std::function<void(std::shared_ptr<const PartitionsView>)>& lend);

  /// Iterates over a snapshot of a range. Between two calls it holds nothing that drain() must wait
  /// for.
  class Walk {
   public:
    Walk(DirectReads& reads, const ScanOptions& options, const Caller& who);
    ~Walk();
    Walk(const Walk&) = delete;
    Walk& operator=(const Walk&) = delete;

    /// Returns the next item, which is valid until the next call. Returns null at the end of the
    /// range, or when the loop has to read the rest.
    [[nodiscard]] const Item* next();
    /// Says whether the whole range has been returned.
    [[nodiscard]] bool ended() const { return begun_ && !broken_off_ && heap_.empty(); }
    /// Returns the cursor from which the loop reads the rest.
    [[nodiscard]] std::string cursor() const;

   private:
    struct Partition {
      raft::GroupId group = 0;
      EngineView::Range rest;
      EngineView::Page page;
      std::size_t position = 0;
      unsigned pages = 0;
    };
    [[nodiscard]] bool begin();
    [[nodiscard]] bool advance(Partition& partition);
    [[nodiscard]] bool read_page(Partition& partition, const EngineView& view);
    [[nodiscard]] bool comes_later(const Partition* a, const Partition* b) const;

    DirectReads& reads_;
    const ScanOptions& options_;
    const Caller& who_;
    KeyRange range_;
    std::vector<GroupGrant> grants_;
    std::optional<std::list<std::unique_ptr<EngineView>>::iterator> view_;
    std::vector<Partition> partitions_;
    std::vector<Partition*> heap_;  // partitions with items left; back() has the current item
    Item item_;
    bool begun_ = false, broken_off_ = false;
  };

  class Snapshot;  // direct_snapshot.h

  /// Counts the gets and pages that were answered.
  [[nodiscard]] std::uint64_t answered() const;

 private:
  class Reader;
  struct Slot;
  /// Returns a free slot with the present source, locked by `lock`, or null if all are taken.
  [[nodiscard]] Slot* take_slot(std::unique_lock<std::mutex>& lock);

  [[nodiscard]] std::optional<ScanResult> first_page(const Reader& reader,
                                                     const ScanOptions& options,
                                                     const KeyRange& range,
                                                     std::uint64_t (*random)());
  [[nodiscard]] std::optional<ScanResult> later_page(const Reader& reader,
                                                     const ScanOptions& options);

  /// A scan whose first page was a direct read. The event loop owns the view, and may drop it.
  struct OpenList {
    std::uint64_t list = 0;
    std::uint64_t source = 0;  // the version of the ReadSource
    std::weak_ptr<const EngineView> view;
    std::vector<GroupGrant> grants;
    std::chrono::microseconds begun{0};
    std::uint64_t begun_wall_ms = 0;
  };

  static constexpr std::size_t kSlots = 64;
  /// A slot is aligned to two cache lines, because processors fetch them in pairs.
  struct alignas(128) Slot {
    std::mutex mutex;  // guards the fields below; unchecked, because its lock is moved
    std::uint64_t version = 0;
    std::shared_ptr<const ReadSource> source;
    std::weak_ptr<const Login> login;  // the last external caller; `principal` is its user
    KnownGuest principal;
    std::atomic<std::uint64_t> answered{0};  // may be read without the mutex
  };

  const wal::MadeHere made_here_;
  std::atomic<bool> disabled_{false};
  std::atomic<std::uint64_t> version_{0};  // of source_
  std::atomic<std::uint64_t> auth_revision_{0};
  std::array<Slot, kSlots> slots_;

  port::Mutex mutex_;  // is taken after a slot's mutex
  std::shared_ptr<const ReadSource> source_ CAIRN_GUARDED_BY(mutex_);
  /// Indexed by the list's id modulo the size.
  std::array<OpenList, 64> lists_ CAIRN_GUARDED_BY(mutex_);
  /// The view of each Walk and Snapshot. drain() nulls each pointer; its owner erases the element.
  std::list<std::unique_ptr<EngineView>> views_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
