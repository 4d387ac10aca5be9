#include "kv/node/service/admission/holdings_monitor.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <variant>

#include "kv/engine/engine.h"

namespace cairn::kv {
namespace {

/// A shared capacity (Room) is reported as nearly full at this ratio. Fair sharing begins to refuse
/// requests at 0.9, so the warning comes first.
constexpr double kRoomNearlyFull = 0.8;
constexpr double kRoomFineAgain = 0.7;
constexpr Micros kRoomsLookEvery = std::chrono::seconds{1};
constexpr std::size_t kHoldersShown = 10;     // the most users listed for each kind
constexpr std::size_t kUserWarningsMax = 10;  // in one status, and in the log per check

using Holder = std::pair<std::uint64_t, std::uint64_t>;  // a user's id and the amount held

std::vector<Holder> largest_holders(const std::map<std::uint64_t, std::uint64_t>& by_user) {
  std::vector<Holder> holders(by_user.begin(), by_user.end());
  std::stable_sort(holders.begin(), holders.end(),
                   [](const Holder& a, const Holder& b) { return a.second > b.second; });
  holders.resize(std::min(holders.size(), kHoldersShown));
  return holders;
}

std::string user_limit_flag(const HoldingInfo& kind) {
  std::string flag = std::string("--user-") + kind.name + "-max";
  std::replace(flag.begin(), flag.end(), '_', '-');
  return flag;
}

}  // namespace

std::optional<Error> HoldingsMonitor::admit(const Principal& user, const Request& request,
                                            Callback<Reply>& done) {
  const auto* const lock = std::get_if<LockRequest>(&request);
  const bool watches = std::holds_alternative<EventsRequest>(request);
  if (!watches && (lock == nullptr || lock->wait.count() == 0)) return std::nullopt;
  const WaitShares::Kind kind = watches ? WaitShares::kWatcher : WaitShares::kLockRequest;
  return waits_.enter(user.id, kind, places_(kind), done);
}

void HoldingsMonitor::Room::consider(std::string place, std::uint64_t used_there,
                                     std::uint64_t max_there) {
  held += used_there;
  if (max_there == 0) return;
  const double share = static_cast<double>(used_there) / static_cast<double>(max_there);
  if (share <= fullness) return;
  fullness = share;
  where = std::move(place);
  used = used_there;
  max = max_there;
}

std::string HoldingsMonitor::Room::warning() const {
  return where + " holds " + std::to_string(used) + " of at most " + std::to_string(max) + ' ' +
         words + (used < max ? ", which is nearly full: " : ", and refuses more: ") + advice;
}

std::vector<HoldingsMonitor::Room> HoldingsMonitor::rooms(bool by_user) const {
  std::vector<Room> all;
  all.reserve(kHoldingKinds.size() + 2);
  for (const HoldingInfo& kind : kHoldingKinds) all.push_back({kind.name, kind.words, kind.advice});
  for (const auto& [group, replica] : replicas_) {
    if (!storage_.has_engine()) break;
    HoldingsReport report = storage_.engine().holdings(group, by_user);
    report.room[kHeldIdempotencyKeys] = runtime_.options().idempotency_keys_max;
    for (std::size_t kind = 0; kind < kHoldingKinds.size(); ++kind) {
      Room& room = all[kind];
      if (report.total[kind] != 0)
        room.consider(routes_.map().group_name(group), report.total[kind], report.room[kind]);
      for (const auto& [user, amounts] : report.by_principal)
        if (user != 0 && amounts[kind] != 0) room.by_user[user] += amounts[kind];
      for (std::size_t bound = 0; by_user && bound < kHoldingBoundNames.size(); ++bound)
        room.refused[kHoldingBoundNames[bound]] += report.refused[kind][bound];
    }
  }
  for (const WaitShares::Kind kind : {WaitShares::kWatcher, WaitShares::kLockRequest}) {
    Room& room = all.emplace_back(
        kind == WaitShares::kWatcher
            ? Room{"watchers", "watchers", "end some watches, or raise --watchers-max"}
            : Room{"lock_requests", "lock requests", "spread the clients over more nodes"});
    const WaitShares::Places places = places_(kind);
    room.consider("the node", places.taken, places.max);
    room.refused["share"] = waits_.refused()[kind];
    for (const auto& [user, counts] : waits_.by_user())
      if (by_user && counts[kind] != 0) room.by_user[user] = counts[kind];
  }
  return all;
}

std::vector<HoldingsMonitor::UserHolding> HoldingsMonitor::users_near_limits(
    double fullness) const {
  std::map<std::pair<std::uint64_t, std::string>, UserHolding> fullest;
  const auto is_near = [fullness](std::uint64_t used, std::uint64_t max) {
    return max != 0 && static_cast<double>(used) / static_cast<double>(max) >= fullness;
  };
  for (const auto& [group, replica] : replicas_) {
    if (!storage_.has_engine()) break;
    if (storage_.engine().holdings(group, false).limits.per_user == HoldingAmounts{}) continue;
    const HoldingsReport report = storage_.engine().holdings(group, true);
    for (const auto& [user, amounts] : report.by_principal) {
      for (std::size_t kind = 0; user != 0 && kind < kHoldingKinds.size(); ++kind) {
        const std::uint64_t max = report.limits.per_user[kind];
        if (!is_near(amounts[kind], max)) continue;
        const HoldingInfo& info = kHoldingKinds[kind];
        UserHolding& known = fullest[{user, info.words}];
        if (amounts[kind] <= known.used) continue;
        known = {user,          info.words, user_limit_flag(info), routes_.map().group_name(group),
                 amounts[kind], max};
      }
    }
  }
  std::vector<UserHolding> all;
  all.reserve(fullest.size());
  for (auto& [key, holding] : fullest) all.push_back(std::move(holding));
  const std::uint64_t waits_max = runtime_.options().limits.per_user.waits_under_way;
  for (const auto& [user, counts] : waits_.by_user()) {
    const std::uint64_t waits = counts[WaitShares::kWatcher] + counts[WaitShares::kLockRequest];
    if (user == 0 || !is_near(waits, waits_max)) continue;
    all.push_back(
        {user, "waiting requests", "--user-waits-under-way", "the node", waits, waits_max});
  }
  std::stable_sort(all.begin(), all.end(), [](const UserHolding& a, const UserHolding& b) {
    return a.fullness() > b.fullness();
  });
  return all;
}

std::string HoldingsMonitor::warning_of(const UserHolding& holding) const {
  return "user " + name_of(holding.user) + " holds " + std::to_string(holding.used) +
         " of at most " + std::to_string(holding.max) + ' ' + holding.words + " in " +
         holding.where +
         (holding.used < holding.max ? ", near its limit" : ", and is refused more") +
         ": have it hold fewer, or raise " + holding.flag;
}

std::string HoldingsMonitor::name_of(std::uint64_t user) const {
  const auto& policy = policy_.shared();
  if (policy)
    if (const auto found = policy->users.find(user); found != policy->users.end())
      return found->second.name;
  return "#" + std::to_string(user);
}

void HoldingsMonitor::tick() {
  if (runtime_.now() < next_look_) return;
  next_look_ = runtime_.now() + kRoomsLookEvery;
  log_rooms();
  log_users();
}

void HoldingsMonitor::log_users() {
  std::set<std::pair<std::uint64_t, std::string>> still_near;
  std::size_t lines = 0;
  for (const UserHolding& holding : users_near_limits(kRoomFineAgain)) {
    std::pair key{holding.user, holding.words};
    if (near_limit_.erase(key) == 0) {
      if (holding.fullness() < kRoomNearlyFull || ++lines > kUserWarningsMax) continue;
      runtime_.write({LogLine::Level::kWarning, warning_of(holding), "user_near_limit"});
    }
    still_near.insert(std::move(key));
  }
  for (const auto& [user, words] : std::exchange(near_limit_, std::move(still_near)))
    runtime_.write({LogLine::Level::kInfo,
                    "user " + name_of(user) + " is below its limit of " + words + " again",
                    "user_below_limit"});
}

void HoldingsMonitor::log_rooms() {
  for (const Room& room : rooms(false)) {
    bool& told = nearly_full_[room.name];
    if (told == (room.fullness >= (told ? kRoomFineAgain : kRoomNearlyFull))) continue;
    told = !told;
    if (told)
      runtime_.write({LogLine::Level::kWarning, room.warning(), "room_nearly_full"});
    else
      runtime_.write({LogLine::Level::kInfo, "there is capacity for " + room.words + " again",
                      "room_available"});
  }
}

void HoldingsMonitor::add_status(const Principal* viewer, NodeStatus& status) const {
  const bool sees_all = viewer == nullptr || viewer->unrestricted() || viewer->administrator;
  for (const Room& room : rooms(true)) {
    const auto named = [&room](const auto& count) { return count.first == room.words; };
    if (std::ranges::none_of(status.counts, named))
      status.counts.emplace_back(room.words, room.held);
    if (room.fullness >= kRoomNearlyFull)
      status.warnings.push_back({room.warning(), room.used >= room.max});
    if (sees_all) {
      for (const auto& [user, held] : largest_holders(room.by_user))
        status.counts.emplace_back(room.words + " of user " + name_of(user), held);
    } else if (const auto own = room.by_user.find(viewer->id); own != room.by_user.end()) {
      status.counts.emplace_back(room.words + " of user " + viewer->name, own->second);
    }
  }
  // Warnings about users near their limits are not urgent: all other users are served as usual.
  std::size_t shown = 0;
  for (const UserHolding& holding : users_near_limits(kRoomNearlyFull))
    if ((sees_all || holding.user == viewer->id) && ++shown <= kUserWarningsMax)
      status.warnings.push_back({warning_of(holding), false});
}

void HoldingsMonitor::add_metrics(Samples& out) const {
  const std::vector<Room> all = rooms(true);
  for (const Room& room : all)
    out.gauge("cairn_holdings", "what clients make this node keep besides items, by kind",
              static_cast<double>(room.held), label("kind", room.name));
  for (const Room& room : all)
    out.gauge("cairn_holdings_used_ratio",
              "the highest share of a capacity that is in use, for each kind", room.fullness,
              label("kind", room.name));
  for (const Room& room : all)
    for (const auto& [bound, count] : room.refused)
      out.counter("cairn_holdings_refused_total",
                  "requests refused because a capacity was used up, by limit", count,
                  label("kind", room.name) + label("bound", bound));
}

}  // namespace cairn::kv
