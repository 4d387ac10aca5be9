// A simulated cluster whose nodes run the schedule of backups, and ship to one bucket.
#pragma once

#include <algorithm>
#include <map>
#include <memory>

#include "kv/command/requests/health.h"
#include "kv/node/service/settings/backup_ledger.h"
#include "kv/offline/backups/backup_histories.h"
#include "kv/sim/operators/backup_host.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {

using Names = std::vector<std::string>;

inline WorldOptions world_of(std::size_t nodes, std::uint64_t seed = seeds(1)[0]) {
  WorldOptions options = Story::options(seed, nodes);
  options.wall_offset_ms_max = 0;
  return options;
}

struct BackupStory : Story {
  explicit BackupStory(std::size_t nodes) : Story(world_of(nodes)) {
    bucket.create_directories("b").value();
  }

  void start() {
    world.start_all();
    std::erase_if(hosts, [](const auto& one) { return !one.second->lives(); });
    for (const NodeId id : world.running()) {
      if (hosts.contains(id)) continue;
      BackupPlan own = plan;
      if (ships)
        own.ship = [this, id](const std::string& path, const auto&) { return ship(id, path); };
      hosts[id] = std::make_shared<BackupHost>(
          world, id, [this, id] { return space_at(id); }, [](Node&) {});
      hosts[id]->schedule().set_plan(own);
    }
  }
  void start_and_catch_up() {
    start();
    catch_up();
  }
  Result<void> ship(NodeId id, const std::string& path) {
    const bool is_writers_backup = path.ends_with(".cairn") && view(id).changes.writer == id;
    if (ship_fails || (is_writers_backup && !writer_ships_backups))
      return Error(Errc::kIo, "the bucket is away");
    bucket.open(path, wal::OpenMode::kCreate)
        .value()
        ->write_at(0, world.disk(id).read_file(path))
        .value();
    return {};
  }
  void await(const std::function<bool()>& holds, Time step = milliseconds{20}) {
    const Time deadline = world.now() + seconds{120};
    while (!holds() && world.now() < deadline) world.run_for(step);
    ASSERT_TRUE(holds());
  }
  void catch_up() {
    await([this] { return status_says("all writes are shipped"); });
  }
  void save(const std::string& key, int times = 1) {
    for (; times > 0; --times) {
      await([&] { return finish(world.put(1, key, "1")).has_value(); });
      world.run_for(seconds{2});
    }
  }
  void stop(const std::vector<NodeId>& ids) {
    for (const NodeId id : ids) hosts.at(id)->schedule().stop();
    await_stops(ids);
  }
  /// Each node stops as soon as its schedule has.
  void await_stops(const std::vector<NodeId>& ids) {
    await(
        [&] {
          std::erase_if(hosts, [this](const auto& one) {
            if (one.second->state() != Schedule::State::kStopped) return false;
            world.stop_later(one.first, seconds{5}, [](bool) {});
            return true;
          });
          return std::ranges::none_of(ids, [this](NodeId id) { return world.running(id); });
        },
        milliseconds{1});
  }
  void lose_events(NodeId id) {
    if (world.running(id)) world.stop(id);
    const std::string dir = world.options_of(id).data_dir + "/events";
    const Names names = world.disk(id).list(dir).value();
    for (const std::string& name : names) world.disk(id).remove(dir + '/' + name).value();
  }
  /// The node goes back to a copy, but for its backup directory.
  void put_back(wal::MemoryFileSystem::Image copy, NodeId id = 1) {
    world.crash(id, CrashKind::kProcess);
    for (const auto& [path, bytes] : world.disk(id).image().files)
      if (path.starts_with("b/")) copy.files[path] = bytes;
    world.disk(id).load(std::move(copy));
    world.forget_leaders();
  }
  /// Files must give way, but saving goes on.
  void run_short() { space = {.free_inodes = 60, .total_inodes = 100}; }

  /// The bytes of the node's backup directory are taken from those that `space` has free.
  BackupSpace space_at(NodeId id) {
    BackupSpace left = space;
    if (space.total_bytes == 0) return left;
    for (const std::string& name : files("", id))
      left.free_bytes -= std::min(left.free_bytes, world.disk(id).file_size("b/" + name).value());
    return left;
  }

  BackupView view(NodeId id = 1) { return world.node(id).backup_ledger().view(); }
  bool status_says(const char* words) {
    std::vector<NodeStatus> all;
    for (const NodeId id : world.running()) all.push_back(world.node(id).status());
    return std::ranges::any_of(
        health::assess(world.node(all[0].node).cluster(), all, {}).findings,
        [&](const auto& one) { return one.text.find(words) != std::string::npos; });
  }
  bool has_logged(const char* words) const {
    return world.recent_log().find(words) != std::string::npos;
  }
  Names files(const char* suffix, NodeId id = 1) {
    const auto all = world.disk(id).list("b");
    Names names = all ? *all : Names();
    std::erase_if(names, [&](const std::string& name) { return !name.ends_with(suffix); });
    return names;
  }
  bool has(const std::string& name, NodeId id = 1) {
    return world.disk(id).exists("b/" + name).value();
  }
  std::vector<BackupFolderReport> histories() {
    return verify_backup_histories(bucket, "b", {}).value();
  }

  BackupPlan plan{.dir = "b", .keep = 2, .changes_every = milliseconds{100}};
  bool ships = true, ship_fails = false, writer_ships_backups = true;
  BackupSpace space;
  wal::MemoryFileSystem bucket;
  std::map<NodeId, std::shared_ptr<BackupHost>> hosts;
};

}  // namespace cairn::kv::sim
