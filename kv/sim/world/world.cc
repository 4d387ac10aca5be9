#include "kv/sim/world/world.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <exception>
#include <new>
#include <stdexcept>
#include <utility>

#include "kv/sim/world/life.h"

namespace cairn::kv::sim {

namespace {

constexpr std::size_t kLogLinesMax = 400;
constexpr Time kLostAfter = std::chrono::seconds{1};

/// Says whose code runs, until it is over.
class Acting {
 public:
  Acting(NodeId& whose, NodeId id) : whose_(whose), before_(std::exchange(whose, id)) {}
  Acting(const Acting&) = delete;
  Acting& operator=(const Acting&) = delete;
  ~Acting() { whose_ = before_; }

 private:
  NodeId& whose_;
  NodeId before_;
};

std::string address_of(NodeId id) {
  return "127.0.0.1:" + std::to_string(9000 + id);
}

}  // namespace

World::World(WorldOptions options)
    : options_(std::move(options)),
      queue_(stream(options_.seed, "ties")),
      network_(queue_, trace_, options_.network, stream(options_.seed, "network")),
      clocks_(stream(options_.seed, "clocks")) {
  if (options_.nodes > 1) {
    for (NodeId id = 1; id <= options_.nodes; ++id) founders_.push_back({id, address_of(id)});
  }
  network_.observe(&observers_);
  for (NodeId id = 1; id <= options_.nodes; ++id) make_member(id);
}

World::Member& World::make_member(NodeId id) {
  const auto span = static_cast<std::uint64_t>(options_.wall_offset_ms_max);
  Member& member = members_[id];
  member.disk.keep_rules_of_windows([this, id](const std::string& what) {
    fail("node " + std::to_string(id) + ": " + what + ", which Windows refuses");
  });
  member.options.data_dir = "node";
  member.options.node_id = id;
  member.options.feature_level = options_.level;
  member.options.cluster = founders_;
  if (!founders_.empty()) member.options.peer = address_of(id);
  member.options.segment_bytes = 256u << 10;
  member.options.memory_bytes = 32u << 20;
  member.options.unflushed_entries_max = 600;  // short runs cut their logs as well
  member.clocks.base = Time(static_cast<std::int64_t>(clocks_.between(1, 1'000'000'000'000)));
  member.clocks.wall_offset_ms =
      static_cast<std::int64_t>(clocks_.between(0, 2 * span)) - static_cast<std::int64_t>(span);
  member.adjusted = member.options;
  if (options_.merge_bytes_per_second != 0)
    member.merges = std::make_unique<SimMerges>(queue_, options_.merge_bytes_per_second,
                                                std::bind_front(&World::block_apply, this, id));
  return member;
}

NodeId World::add_node() {
  const NodeId id = members_.rbegin()->first + 1;
  make_member(id);
  return id;
}

NodeId World::add_clone(NodeId original, const std::string& address, const std::string& peer,
                        const std::vector<kv::Member>& cluster) {
  const NodeId id = add_node();
  Member& clone = members_.at(id);
  clone.address = address;
  clone.options = members_.at(original).options;
  clone.options.peer = peer;
  clone.options.cluster = cluster;
  clone.disk.load(disk(original).image());
  return id;
}

void World::list_members(NodeId id, const std::set<NodeId>& members) {
  std::vector<kv::Member>& listed = members_.at(id).options.cluster;
  listed.clear();
  for (const NodeId member : members) listed.push_back({member, address_of(member)});
}

void World::set_address(NodeId id, const std::string& address) {
  Options& options = members_.at(id).options;
  options.peer = address;
  for (kv::Member& listed : options.cluster)
    if (listed.id == id) listed.peer = address;
}

void World::set_disk_size(NodeId id, std::uint64_t bytes) {
  members_.at(id).disk_bytes = bytes;
  members_.at(id).disk.set_capacity(bytes);
}

void World::reopen(LifeId life) {
  Life* const alive_now = alive(life);
  if (alive_now == nullptr) return;
  alive_now->home.post([this, life, node = alive_now->node.get()] {
    node->stop([this, life] {
      // Outside of every life: this one ends in it.
      queue_.at(now(), 0, "reopen", [this, life] {
        const NodeId id = node_of(life);
        if (id == 0) return;
        end_life(id, false);
        members_.at(id).disk.kill_process();
        if (auto started = start(id); !started && !was_power_cut(started.error()))
          not_opened_anew(id, started.error());
      });
    });
  });
}

/// A disk that is full, fails just now or has rotted, and is known to, may refuse a new life. The
/// host waits for space, a program that was told of a failure ends and is started again: both are a
/// later start, whose time the operator chooses as after a crash. Everywhere else it has to
/// succeed.
void World::not_opened_anew(NodeId id, const Error& error) {
  const bool disk =
      error.code == Errc::kDiskFull || error.code == Errc::kIo || error.code == Errc::kCorrupt;
  if (disk && members_.at(id).failure_allowed)
    return tell(NodeEvent::Kind::kCrashed, id, "could not be reopened");
  fail("node " + std::to_string(id) + " is not reopened: " + error.message());
}

World::Member::Member() = default;

World::~World() {
  observers_.clear();  // some die before the world
  for (auto& [id, member] : members_) {
    if (member.life) end_life(id, true);
  }
}

// --- nodes -------------------------------------------------------------------------------------

NodeSeams World::seams_of(Member& member) {
  Life& life = *member.life;
  NodeSeams seams;
  seams.files = seams.read_retries = &member.read_retries;
  if (member.adjusted.storage == Storage::kBackgroundSync) {
    const std::shared_ptr<wal::FileSystem> unowned(std::shared_ptr<void>(), seams.files);
    seams.files = seams.deferred_syncs = &life.deferred_syncs.emplace(unowned, "node/wal");
  }
  seams.clock = &life.shown_clock;
  seams.transport = life.transport.get();
  seams.loop = &life.home;
  seams.log = &life.log;
  seams.apply = &life.apply;
  seams.read = &life.read;
  seams.random = [&life] { return life.chance.next(); };
  seams.reopen = [this, which = life.id] { reopen(which); };
  if (member.disk_bytes != 0)
    seams.disk_space = [&member] {
      const std::uint64_t used = std::min(member.disk_bytes, member.disk.used_bytes());
      return DiskSpace{member.disk_bytes - used, member.disk_bytes};
    };
  if (options_.handover_chunk_bytes != 0)
    seams.handover_chunk_bytes = options_.handover_chunk_bytes;
  if (options_.commit_page_bytes != 0) seams.commit_page_bytes = options_.commit_page_bytes;
  seams.member_applies_on_loop = options_.members_apply_on_loop;
  if (member.merges) member.merges->begin_life();
  seams.merge_timer = member.merges.get();
  seams.witness = observers_.empty() ? nullptr : &life.witness;
  return seams;
}

Options World::options_for(NodeId id) {
  Options options = members_.at(id).options;
  if (options_.adjust) options_.adjust(options);
  members_.at(id).adjusted = options;
  options.log = [this, id](const LogLine& line) { note(id, line); };
  options.on_failure = [this, id](const Error& e) {
    note(id, {LogLine::Level::kError, "failed: " + e.message()});
    const Member& member = members_.at(id);
    // In the moment of a power cut what it says is heard by nobody. A broken invariant never is
    // allowed.
    if (power_is_gone(member)) return;
    tell(NodeEvent::Kind::kFailed, id, e.detail);
    if (member.life && member.life->memory.ran_out) return;
    if (!member.failure_allowed || e.code == Errc::kInternal) {
      fail("node " + std::to_string(id) + " failed: " + e.message());
    }
  };
  return options;
}

Result<void> World::open_node(Member& member, const Options& options) {
  const NodeSeams seams = seams_of(member);
  const Acting acting(acting_, options.node_id);
  try {
    auto opened = Node::open(seams, options);
    if (!opened) return opened.error();
    member.life->node = std::move(*opened);
    return member.life->node->start();
  } catch (const std::exception& e) {  // the host's edge
    if (!member.life->memory.ran_out)
      fail("node " + std::to_string(options.node_id) + ", start: exception: " + e.what());
    return Error(Errc::kInternal, e.what());
  }
}

Result<void> World::start(NodeId id) {
  Member& member = members_.at(id);
  if (member.life) throw std::logic_error("sim: the node runs already");
  const LifeId life = ++last_life_;
  lives_.push_back(id);
  member.life = std::make_unique<Life>(*this, life, id, member.clocks);
  if (!member.options.peer.empty()) {
    const std::string& address = member.address.empty() ? member.options.peer : member.address;
    member.life->transport = network_.attach(id, life, member.life->home, address);
  }
  note(id, {LogLine::Level::kInfo, "starts"});
  const Options options = options_for(id);
  Options checked = options;
  checked.feature_level = 0;
  if (auto valid = validate(checked); !valid && !options_.unchecked_options) {
    end_life(id, false);
    return valid.error();
  }
  const Result<void> started = open_node(member, options);
  trace_.add(started.has_value() ? 1 : 0);
  if (started && !power_is_gone(member)) tell(NodeEvent::Kind::kStarted, id, {});
  if (look_for_power_cut(id)) return Error(Errc::kIo, kPowerWentText);
  if (started && !observers_.empty()) watch_groups(id);
  if (!started) {
    note(id, {LogLine::Level::kError, "does not start: " + started.error().message()});
    tell(NodeEvent::Kind::kRefused, id, started.error().detail);
    end_life(id, false);
    member.disk.kill_process();
  }
  return started;
}

void World::start_all() {
  for (auto& [id, member] : members_) {
    if (member.life) continue;
    if (auto started = start(id); !started) {
      fail("node " + std::to_string(id) + " does not start: " + started.error().message());
    }
  }
}

bool World::running(NodeId id) const {
  return members_.at(id).life != nullptr;
}

std::vector<NodeId> World::running() const {
  std::vector<NodeId> ids;
  for (const auto& [id, member] : members_) {
    if (member.life) ids.push_back(id);
  }
  return ids;
}

Node& World::node(NodeId id) {
  if (!running(id)) throw std::logic_error("sim: the node does not run");
  return *members_.at(id).life->node;
}

wal::MemoryFileSystem& World::disk(NodeId id) {
  return members_.at(id).disk;
}
const Options& World::options_of(NodeId id) const {
  return members_.at(id).adjusted;
}

void World::wipe(NodeId id) {
  Member& member = members_.at(id);
  if (member.life) throw std::logic_error("sim: wipe of a running node");
  member.disk.load({});
}

void World::stall(NodeId id, Time span) {
  if (Life* life = members_.at(id).life.get()) {
    for (SimExecutor* e : {&life->home, &life->log, &life->apply, &life->read}) {
      e->stall_until(now() + span);
    }
  }
}

void World::set_wall_offset(NodeId id, std::int64_t ms) {
  members_.at(id).clocks.wall_offset_ms = ms;
}

void World::set_clock_rate(NodeId id, std::int64_t ppm, Time ahead) {
  members_.at(id).clocks.change(now(), ppm, ahead);
}

void World::set_monotonic(NodeId id, Time shows) {
  Member& member = members_.at(id);
  if (member.life) throw std::logic_error("sim: a running node's clock never goes back");
  member.clocks.base = shows;
  member.clocks.since = now();
}

void World::pause(NodeId id, Time span) {
  Life* life = members_.at(id).life.get();
  if (!life) return;
  life->paused_until = std::max(life->paused_until, now() + span);
  life->paused_slot = std::max(life->paused_slot, life->paused_until);
  tell(NodeEvent::Kind::kPaused, id, {}, life->paused_until);
}

bool World::freeze(NodeId id, Time span, WallClock wall) {
  Member& member = members_.at(id);
  if (!member.life || now() < member.life->paused_until) return false;
  pause(id, span);
  MachineClocks& clocks = member.clocks;
  clocks.base -= clocks.monotonic(now() + span) - clocks.monotonic(now());
  if (wall == WallClock::kStaysBehind) clocks.wall_offset_ms -= span / std::chrono::milliseconds{1};
  return true;
}

bool World::put_off(Event& event, Life* life) {
  if (!life || now() >= life->paused_until) return false;
  life->paused_slot += Time(1);
  // What is posted later comes after it.
  for (SimExecutor* e : {&life->home, &life->log, &life->apply, &life->read}) {
    e->stall_until(life->paused_slot);
  }
  if (life->is_task(event)) {
    queue_.put_back(life->paused_slot, std::move(event));  // an executor keeps its tasks' order
  } else {
    queue_.at(life->paused_slot, event.life, event.kind, std::move(event.run));
  }
  return true;
}

void World::refuses_memory(NodeId id) {
  if (Life* life = members_.at(id).life.get()) life->memory.ran_out = true;
}

void World::starve(NodeId id, std::uint64_t kth, Starved where) {
  Life* life = members_.at(id).life.get();
  if (!life) return;
  (where == Starved::kTask ? life->memory.tasks_left : life->memory.posts_left) = kth;
}

/// As at the edge of a real executor: a task that finds no memory is gone with all that it held,
/// and the node has failed. (Not the k-th allocation: how many there are is a matter of compiler
/// and library, and a seed is one run in any build. Tasks, and what they hand over, are counted
/// alike.)
void World::run_task(Event& event, Life* life) {
  if (!life || !life->node || !life->is_task(event)) return event.run();
  bool gone = !life->memory.for_task();
  if (!gone) {
    const Acting acting(acting_, node_of(event.life));
    life->memory.in_task = true;
    if (event.kind == life->log.kind()) life->shown_clock.readings = 0;
    try {
      event.run();
    } catch (const std::bad_alloc&) {
      if (!life->memory.ran_out) throw;
      gone = true;
    }
    life->memory.in_task = false;
    life->shown_clock.readings.reset();
  }
  if (!gone) return;
  event.run = nullptr;
  life->node->fail("no memory for a task");
  // A call that went with the task is over, as a program hears from its callback's end
  // (kv/store/host/one_answer.h). All others have their answer long before.
  queue_.at(now() + kLostAfter, 0, "lost", [held = life->pending] {
    for (const auto& [number, call] : held) call->lost();
  });
}

void World::slow_down(NodeId id, Part part, std::int64_t factor) {
  Life* life = members_.at(id).life.get();
  if (!life) return;
  life->log.slow_down(factor);
  if (options_.log.min == options_.log.max)
    life->shown_clock.sync_takes = options_.log.min * factor;
  if (part == Part::kLog) return;
  for (SimExecutor* e : {&life->home, &life->apply, &life->read}) e->slow_down(factor);
}

bool World::is_paused(NodeId id) const {
  const Life* life = members_.at(id).life.get();
  return life != nullptr && now() < life->paused_until;
}

bool World::is_slowed(NodeId id) const {
  const Life* life = members_.at(id).life.get();
  return life != nullptr && (hangs(id) || life->home.is_slowed() || life->log.is_slowed() ||
                             life->apply.is_slowed() || life->read.is_slowed());
}

// --- network -----------------------------------------------------------------------------------

void World::isolate(NodeId id) {
  for (const auto& [other, member] : members_) {
    if (other == id) continue;
    network_.cut(id, other);
    network_.cut(other, id);
  }
}

void World::rejoin(NodeId id) {
  for (const auto& [other, member] : members_) {
    if (other == id) continue;
    network_.heal(id, other);
    network_.heal(other, id);
  }
}

// --- time --------------------------------------------------------------------------------------

void World::step() {
  Event event = queue_.pop();
  const NodeId id = node_of(event.life);
  Life* const life = id == 0 ? nullptr : members_.at(id).life.get();
  if (put_off(event, life)) return;
  ++events_;
  if (life) life->count_task(event);
  trace_.add(event.at, id, event.kind);
  const bool at_home = life && event.kind == life->home.kind();
  try {
    run_task(event, life);
  } catch (const std::exception& e) {  // the executor's edge
    fail("node " + std::to_string(id) + ", " + event.kind + ": exception: " + e.what());
    if (Life* still = alive(event.life); still && still->node) still->node->fail(e.what());
  }
  event.run = nullptr;  // what it owns dies before a power cut ends the life
  // Its groups live on its home executor: nothing else changes them.
  if (id != 0 && !look_for_power_cut(id) && at_home && !observers_.empty()) watch_groups(id);
  if (now() >= next_watch_) watch_leaders();
}

void World::run_for(Time span) {
  const Time end = now() + span;
  while (!queue_.empty() && queue_.next() <= end) step();
  queue_.advance(end);
}

bool World::run_until(const std::function<bool()>& predicate, Time span) {
  const Time end = now() + span;
  while (!predicate()) {
    if (queue_.empty() || queue_.next() > end) {
      queue_.advance(end);
      return false;
    }
    step();
  }
  return true;
}

NodeId World::node_of(LifeId life) const {
  return lives_[life];
}

World::Life* World::alive(LifeId life) const {
  const NodeId id = node_of(life);
  return id == 0 ? nullptr : members_.at(id).life.get();
}

void World::note(NodeId id, const LogLine& line) {
  const char* level = line.level <= LogLine::Level::kInfo      ? ""
                      : line.level == LogLine::Level::kWarning ? "warning: "
                                                               : "error: ";
  char when[32];
  std::snprintf(when, sizeof when, "%10.3f ms  ", static_cast<double>(now().count()) / 1000);
  log_.push_back(when + ("node " + std::to_string(id)) + "  " + level + line.text);
  if (log_.size() > kLogLinesMax) log_.pop_front();
}

std::string World::recent_log() const {
  std::string all;
  for (const std::string& line : log_) all += line + "\n";
  return all;
}

}  // namespace cairn::kv::sim
