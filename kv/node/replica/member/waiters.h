// The container for calls that wait in a part of a node. Each call leaves it once: its part takes
// it out, or it fails at its deadline, at a stall of a disk that it needs, or when the node stops.
// Only the event loop uses these classes.
//
// A write that may still take effect must not wait here, because these errors say "committed: no".
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "cairn/kv/error.h"

namespace cairn::kv {

/// What calls wait for, in the order in which a stop ends them. A call that ends may hand its work
/// to a later stage.
enum class WaitStage {
  kListening,
  kCommitTurn,
  kQuotaShare,
  kQuotaRound,
  kLeasePause,
  kReadMemory,
  kUndecidedWriter,
  kPartitionRead,
  kClosedRevision,
  kNamedRevision,
  kComparison,
  kCompaction,
  kLeaderTransfer,
  kPolicy,
  kPartitionMap,
};

/// Only a wait that this node's disk alone can end fails at a stall.
enum class AtStall { kWaits, kFails };

/// Further calls are refused with kOverloaded and `refusal`.
struct WaitBound {
  std::size_t calls;
  const char* refusal;
};
inline constexpr WaitBound kNoWaitBound{SIZE_MAX, ""};
inline constexpr std::chrono::microseconds kNoDeadline = std::chrono::microseconds::max();

/// Knows all Waiters of a node, and outlives them.
class WaitRegistry {
 public:
  /// The part of Waiters that does not depend on the type of its calls.
  class List {
   public:
    List(const List&) = delete;
    List& operator=(const List&) = delete;

   protected:
    List(WaitRegistry& registry, WaitStage stage, WaitBound bound, AtStall at_stall);
    virtual ~List();

    [[nodiscard]] std::optional<Error> refusal(std::size_t waiting);
    void entered(std::chrono::microseconds deadline);
    void left(std::chrono::microseconds deadline);

   private:
    friend class WaitRegistry;
    virtual void tick(std::chrono::microseconds now) = 0;
    virtual void fail_all(const Error& error) = 0;

    WaitRegistry& registry_;
    const std::multimap<WaitStage, List*>::iterator place_;
    const WaitBound bound_;
    const AtStall at_stall_;
  };

  /// Sets the function that is called when needs_ticks() becomes true.
  void on_first_deadline(std::function<void()> wake) { wake_ = std::move(wake); }
  [[nodiscard]] bool needs_ticks() const { return with_deadline_ > 0; }
  void tick(std::chrono::microseconds now);
  /// While an error is set, it ends and refuses the calls that need the disk.
  void set_stall(std::optional<Error> error);
  /// Ends the calls of all stages up to `last`.
  void end_upto(WaitStage last, const Error& error);
  void end_all(const Error& error);

  [[nodiscard]] std::size_t waiting() const { return waiting_; }
  [[nodiscard]] std::uint64_t refused() const { return refused_; }

 private:
  std::multimap<WaitStage, List*> lists_;  // A callback may add one, but not destroy one.
  std::function<void()> wake_;
  std::optional<Error> stall_;
  std::size_t waiting_ = 0, with_deadline_ = 0;
  std::uint64_t refused_ = 0;
};

/// Keeps calls in their order of arrival, and fails one by `call.done(error)`. Any callback may add
/// and take calls.
template <class Call>
class Waiters final : WaitRegistry::List {
 public:
  using Id = std::uint64_t;
  struct Entry : Call {
    std::chrono::microseconds deadline;
  };
  /// Makes the error of a call whose deadline has passed. It may be null if no call has a deadline.
  using Overdue = std::function<Error(const Call&)>;

  /// `recheck`, if given, runs at each tick while calls wait, before any of them is found overdue.
  Waiters(WaitRegistry& registry, WaitStage stage, WaitBound bound, AtStall at_stall,
          Overdue overdue, std::function<void()> recheck = nullptr)
      : List(registry, stage, bound, at_stall),
        overdue_(std::move(overdue)),
        recheck_(std::move(recheck)) {}

  /// Returns 0 if the call was refused, and so has failed already.
  Id add(std::chrono::microseconds deadline, Call call) {
    if (const std::optional<Error> refused = refusal(size())) {
      call.done(*refused);
      return 0;
    }
    entries_.emplace_hint(entries_.end(), ++last_id_, Entry{std::move(call), deadline});
    entered(deadline);
    return last_id_;
  }

  /// Takes the call out and answers it, unless it has ended.
  template <class Outcome>
  void answer(Id id, const Outcome& outcome) {
    if (const auto found = entries_.find(id); found != entries_.end()) take_at(found).done(outcome);
  }

  /// Some call must be waiting.
  [[nodiscard]] Entry take_first() { return take_at(entries_.begin()); }

  /// Takes out each call that `selects`, and gives it to `then`. Calls that arrive meanwhile stay.
  template <class Selects, class Then>
  void take_each(Selects selects, Then then) {
    const Id last = last_id_;
    for (auto at = entries_.begin(); at != entries_.end() && at->first <= last;) {
      if (!std::invoke(selects, std::as_const(at->second))) {
        ++at;
        continue;
      }
      const Id id = at->first;
      Entry taken = take_at(at);
      then(taken);
      at = entries_.upper_bound(id);
    }
  }

  template <class Selects, class Outcome>
  void answer_each(Selects selects, const Outcome& outcome) {
    take_each(selects, [&outcome](Entry& entry) { entry.done(outcome); });
  }

  [[nodiscard]] const Entry* find(Id id) const {
    const auto found = entries_.find(id);
    return found == entries_.end() ? nullptr : &found->second;
  }
  /// These give pairs of an Id and an Entry, whose deadline must stay as it is.
  [[nodiscard]] auto begin() { return entries_.begin(); }
  [[nodiscard]] auto end() { return entries_.end(); }
  [[nodiscard]] std::size_t size() const { return entries_.size(); }
  [[nodiscard]] bool empty() const { return entries_.empty(); }

 private:
  using Entries = std::map<Id, Entry>;

  Entry take_at(typename Entries::iterator at) {
    left(at->second.deadline);
    return std::move(entries_.extract(at).mapped());
  }
  void tick(std::chrono::microseconds now) override {
    if (recheck_ && !empty()) recheck_();
    take_each([now](const Entry& entry) { return entry.deadline <= now; },
              [this](Entry& entry) { entry.done(overdue_(entry)); });
  }
  void fail_all(const Error& error) override {
    answer_each([](const Entry&) { return true; }, error);
  }

  const Overdue overdue_;
  const std::function<void()> recheck_;
  Entries entries_;
  Id last_id_ = 0;
};

}  // namespace cairn::kv
