#include "cairn/kv/sim/cluster.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include "kv/command/codec/commit_command.h"
#include "kv/sim/faults/nemesis.h"
#include "kv/sim/faults/plan.h"
#include "kv/sim/oracles/ledger.h"
#include "kv/sim/world/node_driver.h"
#include "kv/sim/world/world.h"

namespace cairn::sim {

namespace {

namespace ks = kv::sim;

constexpr Duration kCallMax = std::chrono::hours{25};  // above every timeout that may be asked for

kv::Result<void> check_trouble(const Trouble& trouble) {
  const auto bad = [](const char* what) { return kv::Error(kv::Errc::kBadRequest, what); };
  const auto within = [](Duration span, Duration least) {
    return span >= least && span <= kTroubleSpanMax;
  };
  const bool strength_fits = trouble.strength >= 0.001 && trouble.strength <= 10;  // not NaN
  if (!strength_fits) return bad("Trouble::strength must be between 0.001 and 10");
  if (!within(trouble.spell, Duration(1)))
    return bad("Trouble::spell must be positive and at most 1000 years");
  if (!within(trouble.calm, Duration(0)))
    return bad("Trouble::calm must be between zero and 1000 years");
  if (!within(trouble.wait_max, Duration(1)))
    return bad("Trouble::wait_max must be positive and at most 1000 years");
  return {};
}

ks::Plan plan_of(std::uint64_t seed, const Cluster::Settings& settings) {
  if (settings.nodes < 1 || settings.nodes > 7)
    throw kv::Exception({kv::Errc::kConfiguration, "nodes: must be from 1 to 7"});
  ks::RunRequest request;
  request.seed = seed;
  request.nodes = settings.nodes;
  request.keeps_partitions = true;
  ks::Plan plan = *ks::draw_plan(request);
  // Damage is left out: what became of a program's data would depend on who was hurt. So are
  // changes of members: the program knows its nodes by their ids, and asks them afterwards.
  std::erase_if(plan.faults, [](const auto& fault) {
    return ks::damages(fault.first) || ks::is_operators(fault.first) ||
           fault.first == ks::Fault::kClockEdge;  // strikes only before the first start
  });
  plan.long_hangs = false;
  // A program that asks for trouble gets some, whatever the seed has drawn.
  if (plan.faults.empty()) plan.faults[ks::Fault::kKill] = std::chrono::seconds{1};
  return plan;
}

ks::WorldOptions world_options(std::uint64_t seed, const Cluster::Settings& settings,
                               const ks::Plan& plan) {
  ks::WorldOptions o;
  o.seed = seed;
  o.nodes = settings.nodes;
  o.network = plan.network;
  o.log = plan.log;
  o.apply = plan.apply;
  o.adjust = settings.adjust;
  return o;
}

/// A node opens a session before it forwards its first entry, also if that is a read's.
bool may_be_of_a_read(const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand || !entry.data) return false;
  const auto split = kv::split_entry(*entry.data);
  kv::Command command;
  if (!split || !kv::decode_command(split->command, command)) return false;
  if (command.kind == kv::CommandKind::kOpenSession) return true;
  const std::optional<kv::CommitCommand> step = kv::commit_command_of(command);
  const kv::Finish* finish = step ? std::get_if<kv::Finish>(&*step) : nullptr;
  return finish != nullptr && finish->outcomes.empty() && finish->forget.empty();
}

/// Finds the entries that reads have left at the end of each log. To a program a read changes
/// nothing, so they do not keep a cluster from having converged.
struct ClosingEntries final : ks::Observer {
  void on_committed(const ks::EntriesCommitted& event) override {
    for (const raft::Entry& entry : event.entries) {
      ks::World::Entries& tail = tails[event.group];
      if (entry.index <= tail.last) continue;
      if (entry.index != tail.last + 1 || tail.first == 0) tail.first = entry.index;
      if (!may_be_of_a_read(entry)) tail.first = entry.index + 1;
      tail.last = entry.index;
    }
  }

  std::map<raft::GroupId, ks::World::Entries> tails;
};

}  // namespace

struct Cluster::Impl {
  Impl(std::uint64_t seed, const Settings& settings)
      : plan(plan_of(seed, settings)),
        world(world_options(seed, settings, plan)),
        nemesis(world, plan),
        ledger(
            world, [](ks::NodeId) { return true; }, [](ks::NodeId) { return true; }),
        random(world.random("program")),
        stage(std::make_shared<DriverStage>(
            DriverStage{&world, world.random("calls"), settings.time_max})) {
    world.observe(&ledger);
    world.observe(&nemesis);
    world.observe(&closings);
  }
  ~Impl() { stage->world = nullptr; }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  void begin_spell(const Trouble& trouble) {
    nemesis.begin();
    if (trouble.calm == Duration(0)) return;
    world.at(world.now() + trouble.spell, [this, trouble, own = troubles] {
      if (own == troubles) begin_calm(trouble);
    });
  }

  void begin_calm(const Trouble& trouble) {
    heal();
    world.at(world.now() + trouble.calm, [this, trouble, own = troubles] {
      if (own == troubles) begin_spell(trouble);
    });
  }

  void heal() {
    std::set<ks::NodeId> all;
    for (ks::NodeId id = 1; id <= world.nodes(); ++id) all.insert(id);
    nemesis.end();
    nemesis.heal(all, true);
  }

  template <class T>
  kv::Result<T> wait(const ks::CallPtr<T>& call) {
    if (stage->world == nullptr) return cluster_is_gone();
    if (stage->run_until([&] { return call->done(); }, kCallMax)) return *call->answer;
    if (stage->out_of_time()) return time_is_over(kv::Committed::kUnknown);
    world.fail("a call had no answer");
    return kv::Error(kv::Errc::kInternal, "no answer", kv::Committed::kUnknown);
  }

  template <class T>
  void then(const ks::CallPtr<T>& call, kv::Callback<T> done) {
    if (stage->world == nullptr) return done(cluster_is_gone());
    call->then = [done = std::move(done)](ks::Call<T>& c) { done(*c.answer); };
  }

  ks::Plan plan;
  ks::World world;
  ks::Nemesis nemesis;
  ks::Ledger ledger;
  ClosingEntries closings;
  raft::Random random;
  std::shared_ptr<DriverStage> stage;
  std::map<std::uint64_t, kv::KeyValue> nodes;
  std::uint64_t troubles = 0;  // begun or ended so far: the spells of an earlier one do not go on
};

Cluster::Cluster(std::uint64_t seed) : Cluster(seed, Settings{}) {}
Cluster::Cluster(std::uint64_t seed, Settings settings)
    : impl_(std::make_unique<Impl>(seed, settings)) {}
Cluster::~Cluster() = default;
Cluster::Cluster(Cluster&&) noexcept = default;
Cluster& Cluster::operator=(Cluster&&) noexcept = default;

/// What was moved from gets a stand-in whose time is over, with a node for every possible id.
Cluster::Impl& Cluster::impl() const {
  constexpr std::size_t kClusterNodesMax = 7;
  if (!impl_) {
    impl_ = std::make_unique<Impl>(0, Settings{.nodes = kClusterNodesMax});
    impl_->stage->world = nullptr;
    impl_->world.fail("this Cluster was moved from: use the one that it was moved to");
  }
  return *impl_;
}

// --- time

Duration Cluster::now() const {
  return impl().world.now();
}
bool Cluster::out_of_time() const {
  return impl().stage->out_of_time();
}
void Cluster::run_for(Duration span) {
  if (out_of_time()) return;
  impl().stage->pass_time([&] { impl().world.run_for(impl().stage->bounded(span)); });
}
bool Cluster::run_until(const std::function<bool()>& predicate, Duration span) {
  return impl().stage->run_until(predicate, span);
}
void Cluster::at(Duration when, std::function<void()> act) {
  impl().world.at(when, std::move(act));
}
std::uint64_t Cluster::random() {
  return impl().random.next();
}

// --- nodes

bool Cluster::start(Duration span) {
  if (impl().stage->world == nullptr) return false;
  impl().world.start_all();
  return impl().stage->run_until([this] { return impl().world.all_ready(); }, span);
}
bool Cluster::running(std::uint64_t node) const {
  return impl().world.running(node);
}
void Cluster::stop(std::uint64_t node) {
  if (out_of_time()) return kill(node);  // an orderly stop takes time
  impl().stage->pass_time([&] { impl().world.stop(node); });
}
void Cluster::kill(std::uint64_t node) {
  impl().world.crash(node, ks::CrashKind::kProcess);
}
void Cluster::cut_power(std::uint64_t node) {
  impl().world.crash(node, ks::CrashKind::kPowerTorn);
}
void Cluster::restart(std::uint64_t node) {
  if (impl().world.running(node)) return;
  if (const auto started = impl().world.start(node); !started) {
    impl().world.fail("node " + std::to_string(node) +
                      " does not start: " + started.error().message());
  }
}
void Cluster::pause(std::uint64_t node, Duration span) {
  impl().world.pause(node, std::clamp(span, Duration(0), kTroubleSpanMax));
}

// --- network

void Cluster::cut(std::uint64_t from, std::uint64_t to) {
  impl().world.network().cut(from, to);
}
void Cluster::heal(std::uint64_t from, std::uint64_t to) {
  impl().world.network().heal(from, to);
}
void Cluster::isolate(std::uint64_t node) {
  impl().world.isolate(node);
}
void Cluster::heal_all() {
  impl().world.network().heal_all();
  impl().world.network().unclog_all();
}

// --- trouble

void Cluster::begin_trouble() {
  (void)begin_trouble(Trouble{});  // the defaults are in range
}

kv::Result<void> Cluster::begin_trouble(const Trouble& trouble) {
  if (auto fits = check_trouble(trouble); !fits) return fits;
  ++impl().troubles;
  impl().stage->trouble = trouble;
  impl().nemesis.set_strength(trouble.strength);
  impl().begin_spell(trouble);
  return {};
}

void Cluster::end_trouble() {
  ++impl().troubles;
  impl().stage->trouble.reset();
  impl().heal();
}

// --- calls

kv::KeyValue& Cluster::node(std::uint64_t id) {
  if (const auto known = impl().nodes.find(id); known != impl().nodes.end()) return known->second;
  return impl().nodes.emplace(id, std::make_shared<NodeDriver>(impl().stage, id)).first->second;
}

kv::KeyValue Cluster::node_as(std::uint64_t id, kv::Credentials credentials) {
  kv::Caller guest{.kind = kv::Caller::Kind::kGuest,
                   .login = std::make_shared<kv::Login>(std::move(credentials))};
  return kv::KeyValue(std::make_shared<NodeDriver>(impl().stage, id, std::move(guest)));
}

void Cluster::async_put(std::uint64_t node, kv::StringArg key, kv::StringArg value,
                        kv::WriteOptions options, kv::Callback<kv::PutResult> done) {
  impl().then(impl().world.put(node, std::move(key), std::move(value), std::move(options)),
              std::move(done));
}
void Cluster::async_remove(std::uint64_t node, kv::StringArg key, kv::WriteOptions options,
                           kv::Callback<kv::RemoveResult> done) {
  this->node(node).async_remove(std::move(key), std::move(options), std::move(done));
}
void Cluster::async_write(std::uint64_t node, kv::WriteBatch batch, kv::WriteOptions options,
                          kv::Callback<kv::BatchResult> done) {
  this->node(node).async_write(std::move(batch), std::move(options), std::move(done));
}
void Cluster::async_get(std::uint64_t node, kv::StringArg key, kv::ReadOptions options,
                        kv::Callback<kv::ReadResult> done) {
  impl().then(impl().world.get(node, std::move(key), options), std::move(done));
}
void Cluster::async_scan(std::uint64_t node, kv::ScanOptions options,
                         kv::Callback<kv::ScanResult> done) {
  this->node(node).async_scan(std::move(options), std::move(done));
}

kv::Result<kv::PutResult> Cluster::put(std::uint64_t node, kv::StringArg key, kv::StringArg value,
                                       kv::WriteOptions options) {
  return impl().wait(impl().world.put(node, std::move(key), std::move(value), std::move(options)));
}
kv::Result<kv::RemoveResult> Cluster::remove(std::uint64_t node, kv::StringArg key,
                                             kv::WriteOptions options) {
  return this->node(node).remove(key, std::move(options));
}
kv::Result<kv::BatchResult> Cluster::write(std::uint64_t node, kv::WriteBatch batch,
                                           kv::WriteOptions options) {
  return this->node(node).write(batch, std::move(options));
}
kv::Result<kv::ReadResult> Cluster::get(std::uint64_t node, kv::StringArg key,
                                        kv::ReadOptions options) {
  return impl().wait(impl().world.get(node, std::move(key), options));
}
kv::Result<kv::ScanResult> Cluster::scan(std::uint64_t node, kv::ScanOptions options) {
  return this->node(node).scan(std::move(options));
}

// --- what is seen

bool Cluster::converged() {
  return impl().world.converged_but_for(impl().closings.tails);
}
const std::vector<std::string>& Cluster::failures() const {
  return impl().world.failures();
}
std::uint64_t Cluster::trace_hash() const {
  return impl().world.trace_hash();
}
std::string Cluster::recent_log() const {
  return impl().world.recent_log();
}

}  // namespace cairn::sim
