#include "kv/sim/operators/mishaps.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "kv/offline/restore/restore.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr const char* kMarkKey = "mishap";

/// Runs the operator mistakes in random order. Each step returns false if it has failed the run.
class Mishaps {
 public:
  explicit Mishaps(World& world) : world_(world), chance_(world.random("mishaps")) {}

  void play() {
    world_.run_for(seconds{4});  // Let the run's last faults end.
    world_.start_all();
    std::array mishaps{&Mishaps::foreign_directory, &Mishaps::removed_directory,
                       &Mishaps::new_address, &Mishaps::dead_newcomer, &Mishaps::full_disks};
    for (std::size_t i = 1; i < mishaps.size(); ++i)
      std::swap(mishaps[i], mishaps[chance_.between(0, i)]);
    for (const auto mishap : mishaps) {
      victim_ = chance_.between(1, world_.nodes());
      if (!writes() || !(this->*mishap)() || !is_whole()) return;
    }
    if (partial_restore()) is_whole();
  }

 private:
  bool foreign_directory() {
    WorldOptions options;
    options.seed = chance_.next();
    options.nodes = world_.nodes();
    World foreign(options);
    foreign.start_all();
    foreign.run_until([&] { return foreign.all_ready(); }, seconds{30});
    world_.crash(victim_, CrashKind::kPower);
    const auto own = world_.disk(victim_).image();
    restart_with(foreign.disk(victim_).image());
    if (!says(foreign.node(1).cluster().cluster_id) ||
        !says(world_.node(other()).cluster().cluster_id) || !writes() ||
        !soon("the others are ready beside a foreign node",
              [this] { return reasons(other()).empty(); }))
      return false;
    restart_with(own);
    return true;
  }

  bool removed_directory() {
    world_.allow_failure(victim_);
    (void)world_.disk(victim_).remove(world_.options_of(victim_).data_dir + "/LOCK");
    if (!says("was removed", seconds{1}) || !writes()) return false;
    restart_with({});
    world_.allow_failure(victim_, false);
    return true;
  }

  bool new_address() {
    const std::string before = world_.options_of(victim_).peer;
    return move_to("127.0.0.1:9900") && is_whole() && move_to(before);
  }

  bool move_to(const std::string& address) {
    world_.run_for(seconds{2});  // Let the victim learn of its last address change.
    world_.crash(victim_, CrashKind::kProcess);
    world_.set_address(victim_, address);
    world_.start_all();
    const auto logged = [&] {
      return world_.recent_log().find("and it listens at " + address) != std::string::npos;
    };
    return soon("the log names both addresses", logged) &&
           changes({.update = {{victim_, address}}});
  }

  bool dead_newcomer() {
    constexpr NodeId kDead = 99;
    if (!changes({.add = {{kDead, "127.0.0.1:9099"}}})) return false;
    world_.run_for(seconds{2});
    // The dead member has no vote, so one node may still fail.
    world_.crash(victim_, CrashKind::kPower);
    if (!writes()) return false;
    world_.start_all();
    return changes({.remove = {kDead}});
  }

  bool full_disks() {
    constexpr std::uint64_t kRoom = 4u << 20;
    resize_disks(kRoom);
    const std::string value(40'000, 'v');
    int count = 0;
    const auto refused = [&] {
      const auto put = finish(world_.put(victim_, "ballast/" + std::to_string(count++), value));
      return !put && put.error().code == Errc::kDiskFull;
    };
    const auto deleted = [this] {
      const auto gone = finish(world_.remove_prefix(victim_, "ballast/"));
      return gone && gone->deleted == 0;
    };
    if (!soon("a full disk refuses writes", refused) ||
        !soon("a full disk takes deletes", deleted) || !writes() || !is_whole())
      return false;
    resize_disks(1000 * kRoom);
    return true;
  }

  void resize_disks(std::uint64_t room) {
    for (const NodeId id : world_.running()) {
      world_.stop(id);
      world_.set_disk_size(id, 2 * world_.disk(id).used_bytes() + room);
    }
    world_.start_all();
  }

  bool partial_restore() {
    std::string backup;
    if (!soon("a backup is taken", [&] { return read_backup(backup); })) return false;
    for (const NodeId id : world_.running()) erase(id);
    world_.forget_leaders();
    restore(victim_, backup);
    world_.start_all();
    if (!says("restore the same backup there too")) return false;
    for (const NodeId id : world_.running()) {
      if (id == victim_) continue;
      erase(id);
      restore(id, backup);
    }
    world_.start_all();
    return true;
  }

  bool read_backup(std::string& bytes) {
    using Piece = std::optional<std::string>;
    bytes.clear();
    const auto handle = finish(world_.call<std::uint64_t>(
        victim_, [](Node& node, Callback<std::uint64_t> done) { node.backup(std::move(done)); }));
    while (handle) {
      const auto next =
          finish(world_.call<Piece>(victim_, [id = *handle](Node& node, Callback<Piece> done) {
            node.backup_next(id, std::move(done));
          }));
      if (!next) break;
      const Piece& piece = *next;
      if (!piece) return true;
      bytes += *piece;
    }
    return false;
  }

  void restore(NodeId id, const std::string& backup) {
    const Options& node = world_.options_of(id);
    const RestoreOptions options{.backup = "backup",
                                 .data_dir = node.data_dir,
                                 .node_id = id,
                                 .cluster = node.cluster,
                                 .keep_tokens = true};
    if (const auto file = world_.disk(id).open(options.backup, wal::OpenMode::kCreateTruncate))
      (void)(*file)->write_at(0, backup);
    const auto restored = restore_backup(
        world_.disk(id), options, [this] { return chance_.next(); }, nullptr);
    if (!restored) world_.fail("MISHAP: a restore failed: " + restored.error().message());
  }

  void erase(NodeId id) {
    world_.crash(id, CrashKind::kProcess);
    world_.wipe(id);
  }

  void restart_with(const wal::MemoryFileSystem::Image& directory) {
    if (world_.running(victim_)) world_.crash(victim_, CrashKind::kProcess);
    world_.disk(victim_).load(directory);
    world_.start_all();
  }

  bool changes(const MemberChange& change) {
    return soon("a change of members is accepted", [&] {
      const auto plan =
          finish(world_.call<MemberPlan>(other(), [change](Node& node, Callback<MemberPlan> done) {
            node.change_members(change, std::move(done));
          }));
      if (plan) return true;
      const Errc code = plan.error().code;  // An attempt without an answer may have succeeded.
      return code == Errc::kUnchanged || code == Errc::kMemberExists || code == Errc::kUnknownNode;
    });
  }

  bool writes() {
    const std::string key = kMarkKey + std::to_string(++marks_);
    return soon("a write succeeds",
                [&] { return finish(world_.put(other(), key, "v")).has_value(); });
  }

  bool is_whole() {
    ScanOptions marks;
    marks.prefix = kMarkKey;
    return soon("all nodes are ready and have every write", [&] {
      if (!world_.all_ready() || !newest_roster(world_).settled) return false;
      const auto found = finish(world_.scan(victim_, marks));
      return found && found->items.size() == marks_;
    });
  }

  bool says(const std::string& words, Time within = seconds{10}) {
    return soon(
        "node " + std::to_string(victim_) + " says \"" + words + '"',
        [&] { return reasons(victim_).find(words) != std::string::npos; }, within);
  }

  bool soon(const std::string& what, const std::function<bool()>& holds,
            Time within = seconds{60}) {
    for (const Time end = world_.now() + within; world_.now() <= end;
         world_.run_for(milliseconds{50})) {
      if (!world_.failures().empty()) return false;
      if (holds()) return true;
    }
    std::string all;
    for (const NodeId id : world_.running())
      all += " node " + std::to_string(id) + ": " + reasons(id);
    world_.fail("MISHAP: expected that " + what + ";" + all);
    return false;
  }

  template <class T>
  Result<T> finish(const CallPtr<T>& call) {
    world_.run_until([&] { return call->done(); }, seconds{30});
    return call->answer.value_or(Result<T>(Error(Errc::kTimeout)));
  }

  std::string reasons(NodeId id) {
    if (!world_.running(id)) return "it does not run";
    std::string all;
    for (const std::string& reason : world_.node(id).not_ready_reasons()) all += reason + "; ";
    return all;
  }

  [[nodiscard]] NodeId other() const { return victim_ % world_.nodes() + 1; }

  World& world_;
  raft::Random chance_;
  NodeId victim_ = 1;
  std::size_t marks_ = 0;  // keys that writes() has put
};

}  // namespace

void play_mishaps(World& world) {
  Mishaps(world).play();
}

}  // namespace cairn::kv::sim
