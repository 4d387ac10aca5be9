#include "tools/lab/world.h"

#include <algorithm>
#include <exception>
#include <stdexcept>
#include <utility>

#include "kv/sim/world/random.h"

namespace cairn::lab {

namespace {

constexpr int kSlowDiskFactor = 20;
constexpr Time kClockJump{1'000'000};
// The most messages and saves of one beat. Each call so far allows more for each pair of nodes.
constexpr std::size_t kWorkPerBeat = 20'000, kWorkPerCallAndPair = 8;

Record blank_record(Setting setting, std::uint64_t seed) {
  Record record;
  record.seed = seed;
  record.pace = pace_of(setting.links);
  record.setting = std::move(setting);
  record.hash = 0xcbf29ce484222325ull;
  return record;
}

}  // namespace

World::World(const Protocol& protocol, Setting setting, std::uint64_t seed, Slip slip, bool film)
    : protocol_(protocol),
      record_(blank_record(std::move(setting), seed)),
      slip_(std::move(slip)),
      film_(film),
      queue_(kv::sim::stream(seed, "ties")),
      network_(record_.setting, seed),
      seats_(record_.setting.nodes),
      clients_(*this, protocol, record_) {
  raft::Random clocks = kv::sim::stream(seed, "clocks");
  for (Seat& seat : seats_) {
    seat.rate = 0.97 + 0.06 * static_cast<double>(clocks.between(0, 1000)) / 1000;
    const auto off = static_cast<std::uint64_t>(record_.setting.clock_error.count());
    seat.wall_off = Time{static_cast<Time::rep>(clocks.between(0, 2 * off))} + kClockJump;
  }
  if (protocol.mastered) {
    master_ = std::make_unique<Master>(*this, record_.setting.nodes, record_.pace);
  }
}

template <class Code>
bool World::guarded(NodeId node, Code code) {
  position.node = node;
  position.time = now().count();
  position.turns = position.turns + 1;
  std::optional<std::string> failure;
  try {
    code();
  } catch (const std::exception& error) {
    failure = error.what();
  } catch (...) {
    failure = "it threw something that is no std::exception";
  }
  position.node = kNobody;
  if (!failure) return true;
  record_.facts.push_back({now(), node, {"gave up", 0, std::move(*failure)}});
  end(node, "gave up");
  return false;
}

template <class Turn>
void World::turn(NodeId node, Turn turn) {
  AnyMachine& machine = *seat(node).machine;
  machine.set_clocks(steady(node), now() + seat(node).wall_off);
  guarded(node, [&] {
    turn(machine);
    take_ready(node);
  });
}

Record World::run() {
  position.in_run = true;
  position.seed = record_.seed;
  for (NodeId node = 1; node <= record_.setting.nodes; ++node) start(node);
  if (master_) master_->begin();
  schedule_faults();
  const Time until = record_.setting.calls_until;
  at(record_.setting.calls_from, [this] { clients_.begin(); });
  at(until + Time{1}, [this] { heal(); });
  bool settled = false;
  at(until + record_.pace.patience * protocol_.settling, [this, &settled] {
    settled = true;
    clients_.look_again();
  });
  run_until([this, &settled] { return settled && clients_.idle(); });
  // Replicas are compared before the last writes, which have no time to reach all of them.
  look_at_states();
  record_.last_writes = now();
  if (!record_.cut_short) clients_.write_again();
  run_until([this] { return clients_.idle(); });
  record_.end = now();
  return std::move(record_);
}

void World::schedule_faults() {
  const Time until = record_.setting.calls_until;
  for (Fault fault : record_.setting.faults) {
    if (fault.at >= until) continue;
    const Time rest = until - fault.at;
    fault.length = fault.length.count() == 0 ? rest : std::min(rest, fault.length);
    at(fault.at, [this, fault] { apply(fault, true); });
    at(fault.at + fault.length, [this, fault] { apply(fault, false); });
  }
}

void World::run_until(const std::function<bool()>& done) {
  while (!record_.cut_short && !done()) queue_.pop().run();
}

void World::at(Time when, std::function<void()> task) {
  queue_.at(when, 0, "", std::move(task));
}

// --- nodes ---------------------------------------------------------------------------------------

void World::start(NodeId node) {
  Seat& seat = this->seat(node);
  if (seat.machine) return;
  ++seat.boot;
  seat.saved = seat.synced = 0;
  seat.syncing = false;
  seat.durable = seat.written;  // a process that starts syncs what it found
  Setup setup;
  setup.id = node;
  setup.nodes = record_.setting.nodes;
  setup.pace = record_.pace;
  setup.boot = seat.boot;
  setup.seed = kv::sim::stream(record_.seed, "node", life(node)).next();
  setup.disk = seat.written;
  setup.slip = &slip_;
  record_.lives.push_back({now(), node, "start"});
  if (!guarded(node, [&] { seat.machine = protocol_.start(setup); })) return;
  turn(node, [](AnyMachine& machine) { machine.start(); });
  if (!seat.machine) return;
  at_node(now(), node, [this, node] { tick(node); });
  if (master_) at_node(now(), node, [this, node] { report_to_master(node); });
}

void World::end(NodeId node, const char* what) {
  Seat& seat = this->seat(node);
  if (!seat.machine) return;
  record_.lives.push_back({now(), node, what});
  queue_.drop(life(node));
  seat.machine.reset();
  seat.held.clear();
  seat.paused_until = Time{0};
}

void World::tick(NodeId node) {
  turn(node, [](AnyMachine& machine) { machine.tick(); });
  if (!seat(node).machine) return;
  const double wait = static_cast<double>(record_.pace.tick.count()) / seat(node).rate;
  at_node(now() + Time{static_cast<Time::rep>(wait)}, node, [this, node] { tick(node); });
}

void World::at_node(Time when, NodeId node, std::function<void()> task) {
  queue_.at(when, life(node), "", [this, node, task = std::move(task)] { when_awake(node, task); });
}

void World::when_awake(NodeId node, const std::function<void()>& task) {
  const Seat& seat = this->seat(node);
  if (!seat.machine) return;
  if (now() < seat.paused_until) return at_node(seat.paused_until, node, task);
  task();
}

void World::take_ready(NodeId node) {
  Ready ready = seat(node).machine->take_ready();
  if (ready.disk) save(node, ready.token, std::move(ready.disk));
  for (Said& said : ready.said) {
    check(said);
    const bool early = said.after > seat(node).synced && slip_.happens("answer-before-sync");
    if (said.after > seat(node).synced && !early) {
      seat(node).held.push_back(std::move(said));
    } else {
      speak(node, std::move(said));
    }
  }
}

void World::check(const Said& said) const {
  const auto require = [](int id, int first, int last, const char* what) {
    if (id >= first && id <= last) return;
    throw std::out_of_range(what + std::to_string(id) + ", which does not exist");
  };
  const int nodes = record_.setting.nodes;
  const int last_call = static_cast<int>(record_.calls.size()) - 1;
  if (const auto* post = std::get_if<Post>(&said.what)) {
    require(post->to, 1, nodes, "it sent a message to node ");
  } else if (const auto* answer = std::get_if<Answer>(&said.what)) {
    require(answer->call, 0, last_call, "it answered call ");
  } else if (const auto* refusal = std::get_if<Refusal>(&said.what)) {
    require(refusal->call, 0, last_call, "it refused call ");
    require(refusal->ask, kNobody, nodes, "it sent a client to node ");
  }
}

void World::count_work(NodeId node) {
  if (now() - beat_began_ >= record_.pace.beat) {
    beat_began_ = now();
    work_in_beat_ = 0;
  }
  const std::size_t most =
      kWorkPerBeat + kWorkPerCallAndPair * seats_.size() * seats_.size() * record_.calls.size();
  if (++work_in_beat_ <= most || record_.cut_short) return;
  record_.cut_short = true;
  const std::string text = "a message storm: more than " + std::to_string(most) +
                           " messages and saves within " + describe(record_.pace.beat);
  record_.facts.push_back({now(), node, {"storm", 0, text}});
}

void World::save(NodeId node, Token token, std::shared_ptr<const void> disk) {
  count_work(node);
  Seat& seat = this->seat(node);
  seat.written = std::move(disk);
  seat.saved = token;
  if (!seat.syncing) sync(node);
}

/// One sync makes everything durable that was written before it began.
void World::sync(NodeId node) {
  Seat& seat = this->seat(node);
  seat.syncing = true;
  const Time time = record_.setting.disk_sync * (seat.slow_disk > 0 ? kSlowDiskFactor : 1);
  at_node(now() + time, node,
          [this, node, token = seat.saved, disk = seat.written] { synced(node, token, disk); });
}

void World::synced(NodeId node, Token token, std::shared_ptr<const void> disk) {
  Seat& seat = this->seat(node);
  seat.synced = token;
  seat.durable = std::move(disk);
  seat.syncing = false;
  if (seat.saved > token) sync(node);
  while (!seat.held.empty() && seat.held.front().after <= token) {
    Said said = std::move(seat.held.front());
    seat.held.pop_front();
    speak(node, std::move(said));
  }
  turn(node, [token](AnyMachine& machine) { machine.persisted(token); });
}

// --- what they say -------------------------------------------------------------------------------

void World::speak(NodeId node, Said said) {
  if (auto* parcel = std::get_if<Post>(&said.what)) return post(node, std::move(*parcel));
  if (auto* fact = std::get_if<Fact>(&said.what)) {
    for (const char c : fact->value) mix(static_cast<unsigned char>(c));
    record_.facts.push_back({now(), node, std::move(*fact)});
    return;
  }
  const auto* answer = std::get_if<Answer>(&said.what);
  const auto* refusal = std::get_if<Refusal>(&said.what);
  const CallRecord& call = record_.calls[answer ? answer->call : refusal->call];
  mix(static_cast<std::uint64_t>(now().count()) ^ (answer ? answer->value : 0));
  const Time arrival = now() + network_.client_way(call.site, node);
  if (answer) {
    at(arrival, [this, node, a = *answer] { clients_.answered(node, a); });
  } else {
    at(arrival, [this, node, r = *refusal] { clients_.refused(node, r); });
  }
}

void World::post(NodeId from, Post post) {
  if (seat(from).lies > 0) post.parcel = seat(from).machine->twist(post.to, post.parcel);
  const std::optional<Time> way = network_.way(from, post.to);
  ++record_.sent;
  count_work(from);
  mix(static_cast<std::uint64_t>(now().count() * 64 + from * 8 + post.to));
  deliver(from, post, way);
  if (!way) return;
  if (const auto later = network_.duplicate_delay()) deliver(from, post, *way + *later);
}

void World::deliver(NodeId from, const Post& post, std::optional<Time> way) {
  if (film_) film(from, post.to, way, post.parcel.describe(post.parcel.body.get()));
  if (!way) return;
  at(now() + *way, [this, from, to = post.to, parcel = post.parcel] {
    when_awake(to, [this, from, to, parcel] {
      turn(to, [from, &parcel](AnyMachine& machine) { machine.receive(from, parcel); });
    });
  });
}

void World::film(NodeId from, NodeId to, std::optional<Time> way, const Words& words) {
  const Time arrived = now() + way.value_or(Time{0});
  record_.messages.push_back(
      {from, to, now(), arrived, !way, words.kind, words.text, words.background});
}

void World::ask(int site, NodeId node, const Call& call) {
  at(now() + network_.client_way(site, node), [this, node, call] {
    when_awake(node, [this, node, call] {
      turn(node, [&call](AnyMachine& machine) { machine.propose(call); });
    });
  });
}

void World::report_to_master(NodeId node) {
  const Time clock = steady(node);
  const std::optional<Time> way = network_.way(node, kNobody);
  if (film_) film(node, kNobody, way, {"alive", "", true});
  if (way) {
    at(now() + *way,
       [this, node, boot = seat(node).boot, clock] { master_->heard(node, boot, clock); });
  }
  at_node(now() + record_.pace.beat / 2, node, [this, node] { report_to_master(node); });
}

void World::tell_view(NodeId node, int boot, const View& view) {
  const std::optional<Time> way = network_.way(kNobody, node);
  if (film_) {
    std::string members = "epoch " + std::to_string(view.epoch) + ":";
    for (const NodeId member : view.members) members += ' ' + std::to_string(member);
    film(kNobody, node, way, {"view", std::move(members), true});
  }
  if (!way) return;
  at(now() + *way, [this, node, boot, view] {
    if (seat(node).boot != boot) return;
    when_awake(node, [this, node, view] {
      turn(node, [&view](AnyMachine& machine) { machine.view(view); });
    });
  });
}

// --- what goes wrong -----------------------------------------------------------------------------

void World::apply(const Fault& fault, bool begins) {
  if (fault.kind == FaultKind::kBlackout) {
    for (NodeId node = 1; node <= record_.setting.nodes; ++node) {
      apply({FaultKind::kPowerCut, node, fault.at, fault.length}, begins);
    }
    return;
  }
  network_.apply(fault, begins);
  if (is_link_fault(fault.kind)) return;
  Seat& seat = this->seat(fault.node);
  const int by = begins ? 1 : -1;
  switch (fault.kind) {
    case FaultKind::kKill:
      begins ? end(fault.node, "kill") : start(fault.node);
      break;
    case FaultKind::kPowerCut:
      if (begins) {
        end(fault.node, "power-cut");
        seat.written = seat.durable;
      } else {
        start(fault.node);
      }
      break;
    case FaultKind::kPause:
      seat.paused_until = begins ? now() + fault.length : Time{0};
      break;
    case FaultKind::kSlowDisk:
      seat.slow_disk += by;
      break;
    case FaultKind::kClockJump:
      seat.wall_off += by * kClockJump;
      break;
    case FaultKind::kLie:
      seat.lies += by;
      break;
    case FaultKind::kBlackout:
    case FaultKind::kCut:
    case FaultKind::kMute:
    case FaultKind::kDeaf:
    case FaultKind::kSlowLinks:
    case FaultKind::kSplit:
    case FaultKind::kCutLink:
    case FaultKind::kMuteLink:
    case FaultKind::kDuplicate:
      break;  // the network's, or done above
  }
}

void World::heal() {
  network_.stop_losses();
  for (NodeId node = 1; node <= record_.setting.nodes; ++node) {
    seat(node).paused_until = Time{0};
    start(node);
  }
  record_.healed = now();
}

void World::look_at_states() {
  for (NodeId node = 1; node <= record_.setting.nodes; ++node) {
    if (master_ && std::count(master_->members().begin(), master_->members().end(), node) == 0) {
      continue;
    }
    if (!seat(node).machine) continue;
    guarded(node, [this, node] { record_.states[node] = seat(node).machine->state(); });
  }
}

}  // namespace cairn::lab
