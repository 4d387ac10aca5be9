#include "kv/sim/availability/outage.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kv/sim/workloads/workload.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {

namespace {

/// The first call number of an outage, far above those of the plain clients and the workloads.
constexpr std::uint64_t kFirstOutageCall = 2'000'000'000;
constexpr Time kOutageStrikesWithin{150'000};
/// Calls begin for this long after the outage has struck, which outlasts the elections.
constexpr Time kOutageCallsFor{1'200'000};
constexpr Time kOutageReshardsFor{400'000};
constexpr int kOutageCallsPerNode = 10;
constexpr const char* kOutagePrefix = "outage/";

class Outage {
 public:
  Outage(World& world, const Plan& plan, Availability& availability)
      : world_(world), plan_(plan), availability_(availability), random_(world.random("outage")) {}

  bool play() {
    const std::set<NodeId> nodes = availability_.serving();
    const std::vector<NodeId> victims = choose_victims(nodes);
    if (victims.empty()) return false;
    if (all_features_ && plan_.reshards() && chance(random_, 500)) reshard(*nodes.begin());
    const Time strikes = world_.now() + kOutageStrikesWithin;
    if (all_features_ && chance(random_, 300)) set_quota(*nodes.begin());
    for (const NodeId node : nodes) {
      for (int i = 0; i < kOutageCallsPerNode; ++i) {
        // Half of the calls are in flight when the outage strikes, also at the victims.
        const Time when = i % 2 == 0
                              ? strikes - between(random_, Time(0), 8 * plan_.network.latency_max)
                              : strikes + between(random_, Time(0), kOutageCallsFor);
        world_.at(when, [this, node] { call_anything(node); });
      }
    }
    world_.run_for(strikes - world_.now());
    for (const NodeId node : victims) strike(node);
    world_.run_for(kOutageCallsFor);
    const auto all_answered = [&] {
      return std::ranges::all_of(waiting_at_,
                                 [&](NodeId at) { return std::ranges::contains(victims, at); });
    };
    if (!world_.run_until(all_answered, std::chrono::seconds{20}))
      world_.fail("AVAILABILITY: a call at a sound node has no answer after 20 s");
    *over_ = true;
    return true;
  }

  void only_call(Time span) {
    const auto now = static_cast<std::uint64_t>(world_.now().count());
    random_ = stream(plan_.request.seed, "calls", now);
    last_call_ += now;
    all_features_ = has_all_features();
    for (const NodeId node : availability_.serving_or_ready())
      for (int i = 0; i < kOutageCallsPerNode / 2; ++i)
        world_.at(world_.now() + between(random_, Time(0), span - Time(1)),
                  [this, node] { call_anything(node); });
    world_.run_for(span);
    if (!world_.run_until([&] { return waiting_at_.empty(); }, std::chrono::seconds{20}))
      world_.fail("AVAILABILITY: a call at a sound node has no answer after 20 s");
    *over_ = true;
  }

 private:
  [[nodiscard]] bool has_all_features() const {
    const auto is_newest = [this](NodeId node) {
      return world_.node(node).status().feature_level == kNewestLevel;
    };
    return std::ranges::all_of(availability_.serving(), is_newest);
  }

  std::vector<NodeId> choose_victims(std::set<NodeId> left) {
    std::vector<NodeId> victims;
    if (left.empty()) return victims;
    all_features_ = has_all_features();
    const std::size_t groups = newest_record(world_).groups.size();
    NodeId next = world_.leader(static_cast<raft::GroupId>(random_.between(1, groups - 1)));
    for (std::size_t tries = left.size(); tries > 0; --tries) {
      if (left.erase(next) == 1) {
        if (availability_.are_majority(left))
          victims.push_back(next);
        else
          left.insert(next);
      }
      next = random_.between(1, world_.nodes());
    }
    return victims;
  }

  void strike(NodeId node) {
    const std::uint64_t way = random_.between(1, 8);
    if (way <= 3) return world_.pause(node, std::chrono::hours{1});
    if (way == 4) return world_.isolate(node);
    if (way <= 6) return world_.crash(node, way == 5 ? CrashKind::kProcess : CrashKind::kPower);
    for (const NodeId other : world_.running())  // The node cannot receive, or cannot send.
      if (other != node)
        way == 7 ? world_.network().cut(other, node) : world_.network().cut(node, other);
  }

  /// Begins a resharding, so that the keys of the calls move while the minority fails.
  void reshard(NodeId at) {
    const auto count = static_cast<std::uint32_t>(random_.between(1, plan_.partitions_max));
    (void)world_.request(at, ReshardRequest{.count = count});
    world_.run_for(between(random_, Time(0), kOutageReshardsFor));
  }

  /// Sets a quota, so that the partitions must divide it among themselves while keys are written.
  void set_quota(NodeId at) {
    has_quota_ = true;
    await("quota", world_.request(at, QuotaRequest{.action = QuotaRequest::Action::kSet,
                                                   .prefix = kOutagePrefix,
                                                   .keys_max = 10'000}));
  }

  std::string any_key() { return kOutagePrefix + std::to_string(random_.between(1, 40)); }

  void call_anything(NodeId at) {
    const std::string key = any_key(), other = any_key() + "b";
    const ReadOptions eventual{.consistency = Consistency::kEventual};
    switch (random_.between(0, all_features_ ? 16 : 6)) {
      case 0:
        return await(
            "keyed put",
            world_.put(at, key, "v", {.idempotency_key = "outage-" + std::to_string(last_call_)}),
            {key}, /*repeatable=*/true);
      case 1:
        return await("get", world_.get(at, key), {key});
      case 2:
        return await("put", world_.put(at, key, "v"), {key});
      case 3:
        return await("remove", world_.remove(at, key), {key});
      case 4:
        return await("list", world_.scan(at, {.prefix = kOutagePrefix}));
      case 5:
        return await("eventual list", world_.scan(at, {.prefix = kOutagePrefix, .read = eventual}));
      case 6:
        return await("eventual get", world_.get(at, key, eventual), {key});
      case 7:
        return await("reading txn",
                     world_.request(at, Txn{.then = {TxnOp::get(key), TxnOp::get(other)}}),
                     {key, other});
      case 8:
      case 9:
        // Skip if commits fetch items page by page: they may hold locks beyond a call's timeout.
        if (plan_.commit_page_bytes != 0) return;
        return await(
            "txn", world_.request(at, Txn{.then = {TxnOp::put(key, "v"), TxnOp::put(other, "v")}}),
            {key, other});
      case 10:
        return await("usage", world_.request(at, UsageRequest{.prefix = kOutagePrefix}));
      case 11:
        return await("settings", world_.request(at, ConfigRequest{}));
      case 12:
        return await("watch",
                     world_.request(at, EventsRequest{.watch = {.prefix = kOutagePrefix}}));
      case 13:
        return await("grant",
                     world_.request(at, LeaseRequest{.action = LeaseRequest::Action::kGrant,
                                                     .ttl = std::chrono::seconds{60}}));
      case 14:
        return await(
            "acquire",
            world_.request(at, LockRequest{.action = LockRequest::Action::kAcquire, .name = key}),
            {key});
      case 15:
        return await("inspect", world_.request(at, LockRequest{.name = key}), {key});
      default:
        return await("list of leases", world_.request(at, LeaseListRequest{}));
    }
  }

  /// Reports the call's start and end to the observers. Without `keys`, it may need every group.
  template <class T>
  void await(const char* what, const CallPtr<T>& call, std::vector<std::string> keys = {},
             bool repeatable = false) {
    const ClientEvent begin{.at = world_.now(),
                            .call = ++last_call_,
                            .node = call->at,
                            .what = what,
                            .repeatable = repeatable,
                            .under_quota = has_quota_,
                            .uses = {std::move(keys), kAccessOf<T>}};
    ClientEvent keyed = begin;  // `begin` is captured below, where a view of the key would dangle.
    if (begin.uses.keys.size() == 1) keyed.key = begin.uses.keys.front();
    tell(keyed);
    waiting_at_.insert(call->at);
    call->then = [this, over = over_, begin](const Call<T>& done) {
      if (*over) return;
      waiting_at_.extract(done.at);
      ClientEvent end = begin;
      end.at = world_.now();
      end.kind = ClientEvent::Kind::kOk;
      end.timeout = world_.options_of(done.at).timeout;
      if (done.ok()) return tell(end);
      const Error error = done.answer->error();
      end.error = &error;
      end.detail = name(error.code);
      const bool refused = error.committed == Committed::kNo;
      end.kind = refused ? ClientEvent::Kind::kRefused : ClientEvent::Kind::kUnknown;
      tell(end);
      if (!is_trouble(error) && error.code != Errc::kTxnConflict && error.code != Errc::kCompacted)
        world_.fail("REFUSAL: a " + std::string(end.what) + " during the outage ended in " +
                    error.message());
    };
  }

  void tell(const ClientEvent& event) {
    for (Observer* observer : world_.observers()) observer->on_client(event);
  }

  World& world_;
  const Plan& plan_;
  Availability& availability_;
  raft::Random random_;
  bool all_features_ = false, has_quota_ = false;
  std::uint64_t last_call_ = kFirstOutageCall;
  std::multiset<NodeId> waiting_at_;
  // Disables the callbacks of calls at failed nodes, which outlive this object.
  const std::shared_ptr<bool> over_ = std::make_shared<bool>();
};

}  // namespace

bool play_outage(World& world, const Plan& plan, Availability& availability) {
  return Outage(world, plan, availability).play();
}

void play_calls(World& world, const Plan& plan, Availability& availability, Time span) {
  Outage(world, plan, availability).only_call(span);
}

}  // namespace cairn::kv::sim
