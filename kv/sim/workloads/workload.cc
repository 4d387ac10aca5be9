#include "kv/sim/workloads/workload.h"

#include <algorithm>
#include <array>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/node/hosting/runtime/lease_pace.h"
#include "kv/node/watch/event_log.h"
#include "kv/sim/workloads/call_scope.h"
#include "kv/sim/workloads/witness.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {

namespace {

/// The first call number of the workloads, far above those of the plain clients.
constexpr std::uint64_t kFirstWorkloadCall = 1'000'000'000;

std::string item_text(const std::optional<Item>& item) {
  if (!item) return "nothing";
  return item->key + " = " + item->value + " (version " + std::to_string(item->version) +
         ", revision " + std::to_string(item->mod_revision) + ", lease " +
         std::to_string(item->lease) + ")";
}

}  // namespace

Revision KeyArea::newest_before(Time time) const {
  Revision newest = 0;
  for (const auto& [when, revision] : answered)
    if (when < time) newest = std::max(newest, revision);
  return newest;
}

Span Span::since(const Span& first) const {
  Span whole = *this;
  whole.begin = first.begin;
  whole.commit_at_begin = first.commit_at_begin;
  return whole;
}

std::string Span::text() const {
  return std::string(what) + " (call " + std::to_string(call) + " at " + of_node(node) + ", " +
         in_ms(begin) + " to " + in_ms(end) + ")";
}

// --- the clients ---------------------------------------------------------------------------------

Workload::Workload(Scene& scene, const char* oracle, const std::string& folder, std::size_t actors,
                   std::initializer_list<const char*> probes)
    : scene_(scene), oracle_(oracle) {
  areas_.push_back({folder + "/{a}/"});
  if (scene.plan.partitions > 1 || scene.plan.reshards()) areas_.push_back({folder + "/{b}/"});
  worked_.resize(areas_.size());
  for (std::size_t i = 0; i < actors; ++i)
    actors_.push_back({i, 1 + i % scene.plan.nodes, world().random(folder + std::to_string(i))});
  for (const char* probe : probes) scene.probes.emplace(probe, 0);
}

void Workload::use_only(KeyArea area) {
  areas_ = {std::move(area)};
  worked_.resize(1);
}

void Workload::begin() {
  if (plan().reshards()) {
    follow_areas();
  } else {
    place_areas();
  }
  at_work_ = actors_.size();
  for (Actor& actor : actors_) rest(actor);
}

/// Has the ledger track each area across resharding. The tags vary with the seed, since some parts
/// of the hash ring hardly ever move.
void Workload::follow_areas() {
  for (KeyArea& area : areas_) {
    if (const std::size_t end = area.prefix.find('}'); end != std::string::npos)
      area.prefix.insert(end, std::to_string(plan().request.seed % 100));
    area.group = scene_.ledger.follow(area.prefix);
  }
}

void Workload::place_areas() {
  const Node& node = world().node(world().running().front());
  const auto group_of = [&](const KeyArea& area) { return node.ring(area.prefix).partition + 1; };
  // Change the second area's {tag} until it hashes to a different partition than the first's.
  for (KeyArea& second = areas_.back();
       areas_.size() > 1 && group_of(second) == group_of(areas_[0]);)
    ++second.prefix[second.prefix.find('{') + 1];
  for (KeyArea& area : areas_) area.group = group_of(area);
}

void Workload::rest(Actor& actor) {
  Time pause = between(actor.random, Time(10), plan().think);
  if (std::exchange(actor.failed, false)) pause += between(actor.random, Time(1'000), Time(60'000));
  after(pause, [this, &actor] {
    if (stopped_ && !owes(actor)) {
      --at_work_;
      return;
    }
    if (chance(actor.random, 200)) pick_node(actor);
    act(actor);
  });
}

void Workload::after(Time pause, std::function<void()> then) {
  world().at(world().now() + pause, std::move(then));
}

template <class T>
void Workload::await_write(Actor& actor, const char* what, KeyArea& area, const CallPtr<T>& call) {
  await(actor, what, only_keys(area, {area.prefix}), call,
        [this, &actor, &area](const Span& span, const Result<T>& result) {
          if (result) area.answered.emplace_back(span.end, result->revision);
          if (result) area.begun.emplace(result->revision, span.begin);
          rest(actor);
        });
}

void Workload::scribble(Actor& actor, KeyArea& area) {
  const std::uint64_t way = actor.random.between(1, 20);
  const std::string key = pick_key(actor, area);
  const std::string other = pick_key(actor, area);
  const std::string value = new_value() + std::string(actor.random.between(0, 20), '.');
  WriteOptions options{.timeout = plan().timeout};
  if (way <= 3) return await_write(actor, "remove", area, world().remove(actor.at, key, options));
  if (way <= 6) {
    WriteBatch batch;
    batch.put(key, value);
    way == 4 ? batch.remove(other) : batch.put(other, new_value());
    return await_write(actor, "batch", area, world().write(actor.at, batch, options));
  }
  if (way <= 9) {
    Txn txn{.then = {TxnOp::put(area.prefix + "txn", value)}, .timeout = plan().timeout};
    txn.then.push_back(way == 7 ? TxnOp::remove_prefix(area.prefix + "x/")
                                : TxnOp::put(key, new_value()));
    return await_write(actor, "txn", area, world().request(actor.at, txn));
  }
  // Keys with a ttl have names of their own, so that they are not overwritten before they expire.
  const bool mortal = way == 10 && plan().workloads.contains(WorkloadKind::kWatches);
  if (mortal) options.ttl = kTtlMin;
  await_write(actor, "put", area, world().put(actor.at, mortal ? key + "t" : key, value, options));
}

KeyArea& Workload::pick_area(Actor& actor) {
  return areas_[actor.random.next() % areas_.size()];
}

std::string Workload::pick_key(Actor& actor, const KeyArea& area) {
  static constexpr std::array kNames{"k1", "k2", "k3", "x/1", "x/2", "x/y/1", "z/1"};
  return area.prefix + kNames[actor.random.next() % kNames.size()];
}

void Workload::pick_node(Actor& actor) {
  actor.at = scene_.nodes[actor.random.next() % scene_.nodes.size()];
}

std::string Workload::new_value() {
  return "<value " + std::to_string(++scene_.values) + ">";
}

Span Workload::open(const Actor& actor, const char* what, const KeyArea& area, KeyAccess access) {
  Span span{kFirstWorkloadCall + ++scene_.calls, what, actor.at, area.group, world().now()};
  span.commit_at_begin = scene_.ledger.owed(area.group);
  ClientEvent begin{ClientEvent::Kind::kBegin, span.begin, span.call, span.node, what};
  if (area.prefix.contains('{')) {
    begin.key = area.prefix;
    begin.uses = {.keys = {area.prefix}, .former_owners = needs_former_owners()};
  }
  if (area.uses) begin.uses = *area.uses;
  begin.uses.access = access;
  for (Observer* observer : world().observers()) observer->on_client(begin);
  return span;
}

void Workload::close(Actor& actor, Span& span, const std::optional<Error>& error,
                     const std::vector<Errc>& refusals) {
  using enum ClientEvent::Kind;
  span.end = world().now();
  span.commit_at_begin = scene_.ledger.still_owed(span.group, span.begin, span.commit_at_begin);
  span.commit_at_end = scene_.ledger.commit(span.group);
  if (!error) return tell(span, kOk);
  tell(span, error->committed == Committed::kNo ? kRefused : kUnknown, &*error);
  if (std::ranges::contains(refusals, error->code)) return;
  // These errors occur even without faults: before the feature level is reached, or at a key limit.
  const bool in_calm = error->code == Errc::kUpgradePending || error->code == Errc::kOverloaded;
  const bool allowed = is_trouble(*error) && (!plan().calm || in_calm);
  if (!allowed && !excuses(span, *error)) fail(span, error->message());
  actor.failed = true;
  pick_node(actor);
}

void Workload::tell(const Span& span, ClientEvent::Kind kind, const Error* error) {
  const std::string detail = error != nullptr ? error->message() : "";
  ClientEvent event{kind, world().now(), span.call, span.node,     span.what,
                    {},   detail,        error,     plan().timeout};
  event.under_quota = event.what.ends_with("quota");
  for (Observer* observer : world().observers()) observer->on_client(event);
}

void Workload::worked(const KeyArea& area) {
  if (scene_.healed_at) worked_[static_cast<std::size_t>(&area - areas_.data())] = true;
}

bool Workload::served() const {
  return !std::ranges::contains(worked_, false);
}

// --- judging -------------------------------------------------------------------------------------

void Workload::judge(const Models& models) {
  for (const auto& [span, check] : checks_)
    if (const std::string wrong = check(models.at(span.group)); !wrong.empty()) fail(span, wrong);
  judge_together(models);
}

void Workload::fail(const Span& span, const std::string& what) {
  fail(span.text() + ": " + what);
}

void Workload::fail(const std::string& what) {
  world().fail(std::string(oracle_) + ": " + what);
}

Time Workload::committed_at(raft::GroupId group, raft::Index index) const {
  return scene_.ledger.entry(group, index).at;
}

/// Expiry may be late by 2 s and 0.1 % of the ttl, plus the time without a leader and 1 s for each
/// change of leader. A new leader counts only once it has applied its log, since nobody can renew a
/// lease before. During faults, a long gap between commits counts as time without a leader. So
/// does the time in which a hung disk keeps the leader from applying, which may outlast the faults.
Time Workload::latest_end(raft::GroupId group, Time from, Time ttl, Time until) const {
  Time latest = from + ttl + ttl / 1000 + std::chrono::seconds{2};
  // A key that moves may depend on the leaders of any group, one after the other.
  for (const auto& [each, log] : scene_.ledger.committed())
    if (each == group || plan().reshards()) latest += delay_by_leaders(each, from, until);
  return latest;
}

Time Workload::delay_by_leaders(raft::GroupId group, Time from, Time until) const {
  constexpr Time kSilence{300'000};
  Time delay{0};
  const std::vector<CommittedEntry>& log = scene_.ledger.committed().at(group);
  for (std::size_t i = 1; i < log.size() && log[i - 1].at < until; ++i) {
    if (log[i].at < from) continue;
    const Time silence = log[i].at - log[i - 1].at;
    const bool troubled = !plan().calm && log[i - 1].at < scene_.healed_at.value_or(Time::max());
    if (log[i].entry.term != log[i - 1].entry.term) {
      delay += silence + std::chrono::seconds{1};
    } else if ((troubled && silence > kSilence) ||
               scene_.stuck_leaders.contains({group, log[i].at})) {
      delay += silence;
    } else if (const auto takeover = scene_.takeovers.find({group, log[i].entry.term});
               takeover != scene_.takeovers.end()) {
      const Time applied_at = takeover->second.applied_at.value_or(Time::max());
      delay += std::max(std::min(applied_at, log[i].at) - log[i - 1].at, Time(0));
    }
  }
  return delay;
}

bool Workload::may_have_aged(Time from, Time until) const {
  const auto believes_dates = [this](NodeId node) {
    return counts_closed_time(scene_.world.options_of(node));
  };
  const auto is_meanwhile = [&](const auto& takeover) {
    const std::optional<Time>& opened = takeover.second.applied_at;
    return opened && from <= *opened && *opened <= until;
  };
  return !plan().dates_hold() && std::ranges::any_of(scene_.nodes, believes_dates) &&
         std::ranges::any_of(scene_.takeovers, is_meanwhile);
}

bool Workload::events_may_be_gone(std::optional<raft::GroupId> group, Revision position) const {
  // In runs that reshard, a snapshot of any group counts, since a key's events may be in any group.
  const auto covers_it = [&](const auto& snapshot) {
    return (!group || plan().reshards() || snapshot.first == *group) && position <= snapshot.second;
  };
  const Options ample;
  return plan().options.watch_bytes_max != ample.watch_bytes_max ||
         plan().options.watch_window != ample.watch_window || !scene_.struck_disks.empty() ||
         std::ranges::any_of(scene_.snapshots_upto, covers_it);
}

/// Returns false after a disk fault, since the event log may not notice a gap until it is read.
/// Nor does a node count whose work waits for I/O that hangs, since it leaves its reads to others.
bool Workload::holds_events(NodeId node, raft::GroupId group, Revision position) {
  if (scene_.struck_disks.contains(node) || node > world().nodes() || !world().running(node))
    return false;
  if (world().stuck_for(node) > Time(0)) return false;
  Node& holder = world().node(node);
  const auto is_it = [group, &holder](const Node::GroupStatus& replica) {
    return replica.group == group && holder.record().wants(group, replica.member);
  };
  if (holder.event_log() == nullptr || std::ranges::none_of(holder.groups(), is_it)) return false;
  const Revision head = holder.engine()->revision(group);
  return position < head && holder.event_log()->oldest(group, head) <= position;
}

bool Workload::excuses(const Span& /*span*/, const Error& error) const {
  return blames_disk(error);  // Availability checks whether a disk has failed.
}

bool blames_disk(const Error& error) {
  return error.code >= Errc::kCorrupt && error.code <= Errc::kInternal;
}

bool is_trouble(const Error& error) {
  return (error.code >= Errc::kOverloaded && error.code <= Errc::kOutcomeUnknown) ||
         error.code == Errc::kUpgradePending || error.code == Errc::kWiped;
}

std::vector<Item> items_of(const KeyArea& area, std::vector<Item> items) {
  std::erase_if(items, [&](const Item& item) { return !item.key.starts_with(area.prefix); });
  return items;
}

Time between(raft::Random& random, Time low, Time high) {
  const auto width = static_cast<std::uint64_t>((high - low).count());
  return low + Time(static_cast<std::int64_t>(random.between(0, width)));
}

std::string in_ms(Time time) {
  return std::to_string(time.count() / 1000) + " ms";
}

std::string check_fresh(const Span& span, const Model& model, raft::Index index) {
  const std::string answered = "answered from index " + std::to_string(index);
  if (index > span.commit_at_end) return answered + ", which was not committed";
  if (model.next_command(index) > span.commit_at_begin) return {};
  return answered + ", but " + std::to_string(span.commit_at_begin) +
         " was committed before it began";
}

std::string check_some_moment(const Span& span,
                              const std::function<std::string(raft::Index)>& check) {
  std::string wrong;
  for (raft::Index index = span.commit_at_begin; index <= span.commit_at_end; ++index) {
    wrong = check(index);
    if (wrong.empty()) return {};
  }
  return "no moment of the call fits; at its end: " + wrong;
}

std::string check_item(const std::optional<Item>& seen, const std::optional<Item>& expected) {
  if (same_item(seen, expected)) return {};
  return "saw " + item_text(seen) + ", the log says " + item_text(expected);
}

std::string check_items(std::span<const Item> seen, std::span<const Item> expected) {
  for (std::size_t i = 0; i < std::max(seen.size(), expected.size()); ++i) {
    const auto at = [i](std::span<const Item> items) {
      return i < items.size() ? std::optional(items[i]) : std::nullopt;
    };
    if (std::string wrong = check_item(at(seen), at(expected)); !wrong.empty()) return wrong;
  }
  return {};
}

}  // namespace cairn::kv::sim
