// What the parts of a node do at its start, at each tick, at its stop and for its metrics.
//
// Each group of parts enters its duties here when it is constructed. Within a phase they run in
// that order: the lowest group first, and in a group as its PartList names them.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <functional>
#include <type_traits>
#include <utility>
#include <vector>

#include "cairn/kv/error.h"
#include "kv/node/runtime/samples.h"

namespace cairn::kv {

/// The phases of a tick, in order. TickSchedule says when each is due.
enum class TickPhase {
  kRaft,
  kHeartbeat,
  kDeadlines,  // ends or repeats the requests that have waited too long
  kLeases,
  kDiskSpace,
  kDirectory,
  kDate,
  kHealth,
  kUpkeep,       // needs no working disk, unlike the next three
  kLogs,         // trims the logs, and begins the metadata group's
  kProposals,    // what a leader does of its own accord
  kMaintenance,  // background work in the engine
  kAccess,
  kGossip,
  kFounding,
  kCount,
};

/// The order in which a node that stops or fails ends its work. A call that ends may hand its work
/// to a part of a later phase, as a proposal does that is then forwarded.
enum class StopPhase { kProposals, kWrites, kReads, kAdminCalls, kPeerRequests, kStreams, kCount };

class Duties {
 public:
  Duties() = default;
  Duties(const Duties&) = delete;
  Duties& operator=(const Duties&) = delete;

  /// Runs once, when the node is both started and a member of a cluster.
  void start() const {
    for (const auto& duty : starts_) duty();
  }
  void tick(TickPhase phase) const {
    for (const auto& duty : ticks_[index(phase)]) duty();
  }
  /// Returns whether some part needs the next tick of this phase.
  [[nodiscard]] bool waited_for(TickPhase phase) const {
    const auto& waits = waits_[index(phase)];
    return std::any_of(waits.begin(), waits.end(), [](const auto& asks) { return asks(); });
  }
  /// Runs all phases, so that no caller is left waiting. It may be repeated.
  void end_all(const Error& error) const {
    for (const auto& phase : stops_)
      for (const auto& duty : phase) duty(error);
  }
  void add_metrics(Samples& out) const {
    for (const auto& duty : metrics_) duty(out);
  }

 private:
  template <class Group, class Below, std::size_t kListedBytes>
  friend class PartList;
  template <class Phase, class Signature>
  using ByPhase =
      std::array<std::vector<std::function<Signature>>, static_cast<std::size_t>(Phase::kCount)>;

  template <class Phase>
  static std::size_t index(Phase phase) {
    return static_cast<std::size_t>(phase);
  }

  std::vector<std::function<void()>> starts_;
  ByPhase<TickPhase, void()> ticks_;
  ByPhase<TickPhase, bool()> waits_;
  ByPhase<StopPhase, void(const Error&)> stops_;
  std::vector<std::function<void(Samples&)>> metrics_;
};

/// Enters the duties of `Group`, which adds its parts to those of its base `Below`. It is one chain
/// of calls that ends with complete(). The chain does not compile if it leaves a part out, or a
/// part's tick() or end_all().
template <class Group, class Below, std::size_t kListedBytes = 0>
class [[nodiscard]] PartList {
 public:
  explicit PartList(Group& group) : group_(group) {}

  /// Names parts, with the TickPhase of their tick() and the StopPhase of their end_all() or
  /// stop(). A part's waited_for() and add_metrics() are used if it has them.
  template <auto... kPhases, class... Parts>
  auto add(Parts&... parts) const {
    (add_part<kPhases...>(parts), ...);
    return PartList<Group, Below, (kListedBytes + ... + padded(sizeof(Parts)))>(group_);
  }

  // These enter work that takes several parts, or that a part offers under another name.
  PartList on_start(std::function<void()> duty) const {
    return enter(group_.duties.starts_, std::move(duty));
  }
  PartList on(TickPhase phase, std::function<void()> duty) const {
    return enter(group_.duties.ticks_[Duties::index(phase)], std::move(duty));
  }
  PartList on(StopPhase phase, std::function<void(const Error&)> duty) const {
    return enter(group_.duties.stops_[Duties::index(phase)], std::move(duty));
  }
  PartList wake_for(TickPhase phase, std::function<bool()> is_needed) const {
    return enter(group_.duties.waits_[Duties::index(phase)], std::move(is_needed));
  }
  PartList metrics(void (*report)(const Group&, Samples&)) const {
    return enter(group_.duties.metrics_, std::bind_front(report, std::cref(group_)));
  }

  /// C++ cannot list a struct's members, but one that was left out shows in the struct's size.
  void complete() const {
    static_assert(sizeof(Group) <= padded(sizeof(Below)) + kListedBytes,
                  "a part of this group is missing from its PartList");
  }

 private:
  static constexpr std::size_t padded(std::size_t bytes) {
    return (bytes + alignof(Group) - 1) / alignof(Group) * alignof(Group);
  }

  template <class List, class Duty>
  PartList enter(List& list, Duty&& duty) const {
    list.emplace_back(std::forward<Duty>(duty));
    return *this;
  }

  template <auto... kPhases, class Part>
  void add_part(Part& part) const {
    constexpr bool kTicks = requires {
      &Part::tick;
    };
    constexpr bool kEnds = requires {
      &Part::end_all;
    };
    static_assert(!kTicks || (std::is_same_v<decltype(kPhases), TickPhase> || ...),
                  "this part has a tick(), so it needs a TickPhase");
    static_assert(!kEnds || (std::is_same_v<decltype(kPhases), StopPhase> || ...),
                  "this part has an end_all(), so it needs a StopPhase");
    (add_phase<kPhases>(part), ...);
    if constexpr (requires { &Part::add_metrics; })
      group_.duties.metrics_.emplace_back([&part](Samples& out) { part.add_metrics(out); });
  }

  template <TickPhase kPhase, class Part>
  void add_phase(Part& part) const {
    (void)on(kPhase, [&part] { part.tick(); });
    // A part with deadlines must have waited_for(), or the node would sleep through them.
    if constexpr (kPhase == TickPhase::kDeadlines || requires { &Part::waited_for; })
      (void)wake_for(kPhase, [&part] { return part.waited_for(); });
  }

  template <StopPhase kPhase, class Part>
  void add_phase(Part& part) const {
    if constexpr (requires { &Part::end_all; })
      (void)on(kPhase, [&part](const Error& error) { part.end_all(error); });
    else
      (void)on(kPhase, [&part](const Error&) { part.stop(); });
  }

  Group& group_;
};

/// The base of the lowest group.
struct PartGroup {
  Duties duties;
};

}  // namespace cairn::kv
