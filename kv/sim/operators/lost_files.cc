#include "kv/sim/operators/lost_files.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "kv/offline/salvage.h"
#include "kv/sim/operators/offline.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class LostFiles {
 public:
  LostFiles(World& world, std::map<std::string, std::uint64_t>& probes)
      : world_(world), probes_(probes), chance_(world.random("lost-files")) {}

  void play() {
    for (NodeId id = 1; id <= world_.nodes(); ++id) {
      nodes_.insert(id);
      world_.allow_failure(id);
    }
    for (int round = 0; round < kRounds && world_.failures().empty(); ++round) play_round();
  }

 private:
  using Keys = std::set<std::string>;
  enum class Mishap {
    kOldestRemoved,
    kNewestRemoved,
    kSegmentsRemoved,
    kSparesRemoved,
    kFolderRemoved,
    kOldestEmptied,
    kNewestEmptied,
    kBadSectorInLog,
    kBadSectorInTable
  };
  static constexpr std::array kMishapNames{
      "oldest-segment-removed", "newest-segment-removed", "all-segments-removed",
      "spares-removed",         "log-folder-removed",     "oldest-segment-emptied",
      "newest-segment-emptied", "bad-sector-in-log",      "bad-sector-in-table"};
  enum class Setting { kPlain, kFullDisks, kNodeDown, kAllKilled };
  static constexpr std::array kSettingNames{"mishap-alone", "mishap-on-full-disks",
                                            "mishap-while-a-node-is-down",
                                            "mishap-before-all-are-killed"};
  static constexpr int kRounds = 3;
  static constexpr std::uint64_t kRoomBytes = 8u << 20;
  static constexpr const char* kPrefix = "kept/";
  static constexpr const char* kBallast = "ballast";

  void play_round() {
    if (!restart_with_room()) return fail("the cluster does not serve after a restart");
    story_.clear();
    lack_segments_.clear();
    have_bad_logs_.clear();
    may_need_recovery_ = false;
    const auto setting = static_cast<Setting>(draw(kSettingNames));
    const std::set<NodeId> victims = one_in(3) ? std::set{any_node()} : nodes_;
    note(victims == nodes_ ? "mishap-on-all-nodes" : "mishap-on-one-node");
    write_for(milliseconds{chance_.between(100, 1'000)});
    if (setting == Setting::kNodeDown && nodes_.size() > 1) {
      world_.stop(any_node());
      write_for(milliseconds{500});
    }
    if (setting == Setting::kFullDisks) full_ = victims;
    write_for(milliseconds{chance_.between(0, 500)});
    for (int left = one_in(2) ? 2 : 1; left > 0; --left) {
      const auto mishap = static_cast<Mishap>(draw(kMishapNames));
      for (const NodeId id : victims)
        if (world_.running(id)) strike(id, mishap);
    }
    setting == Setting::kAllKilled ? kill_all_soon() : write_for(seconds{1});
    pass(seconds{12});  // The scrub meets a bad sector, and reads it again.
    for (const NodeId id : std::exchange(full_, {})) (void)world_.disk(id).remove(kBallast);
    if (setting == Setting::kFullDisks && !serves()) read_out_faulted(victims);
    if (victims.size() == 1 && can_spare_a_node()) may_need_recovery_ = false;
    judge();
  }

  /// A start lets the nodes see the size of their disks, and begins a pass of the scrub.
  bool restart_with_room() {
    for (const NodeId id : nodes_) world_.stop(id);
    for (const NodeId id : nodes_) {
      // Bad sectors that nothing has met must not add up over the rounds.
      world_.disk(id).load(world_.disk(id).image());
      disk_bytes_[id] = 2 * world_.disk(id).used_bytes() + kRoomBytes;
      world_.set_disk_size(id, disk_bytes_[id]);
    }
    bad_table_at_ = 0;
    return serves();
  }

  void strike(NodeId id, Mishap mishap) {
    wal::MemoryFileSystem& disk = world_.disk(id);
    const auto remove = [&disk](const std::vector<std::string>& paths) {
      for (const std::string& path : paths) (void)disk.remove(path);
    };
    const std::vector<std::string> segments = files(id, "/wal/", "wal-");
    if (segments.empty()) return;
    if (mishap != Mishap::kSparesRemoved && mishap != Mishap::kBadSectorInTable)
      lack_segments_.insert(id);
    switch (mishap) {
      case Mishap::kOldestRemoved:
        return remove({segments.front()});
      case Mishap::kNewestRemoved:
        return remove({segments.back()});
      case Mishap::kSegmentsRemoved:
        return remove(segments);
      case Mishap::kSparesRemoved:
        return remove(files(id, "/wal/", "spare-"));
      case Mishap::kFolderRemoved:
        remove(files(id, "/wal/", ""));
        return (void)disk.remove_directory(world_.options_of(id).data_dir + "/wal");
      case Mishap::kOldestEmptied:
      case Mishap::kNewestEmptied:
        may_need_recovery_ = true;
        have_bad_logs_.insert(id);
        return disk.resize_file(
            mishap == Mishap::kOldestEmptied ? segments.front() : segments.back(), 0);
      case Mishap::kBadSectorInLog:
        may_need_recovery_ = true;
        have_bad_logs_.insert(id);
        return spoil(id, segments);
      case Mishap::kBadSectorInTable:
        // Once the log is trimmed only another node can replace a table, so one node loses one.
        if (bad_table_at_ != 0 || !can_spare_a_node()) return;
        bad_table_at_ = id;
        return spoil(id, files(id, "/engine/", ".ldb"));
    }
  }

  void spoil(NodeId id, const std::vector<std::string>& paths) {
    if (paths.empty()) return;
    const std::string& path = paths[chance_.next() % paths.size()];
    const std::size_t used = world_.disk(id).read_file(path).find_last_not_of('\0') + 1;
    world_.disk(id).set_bad_sector(path, chance_.between(0, used));
  }

  void kill_all_soon() {
    Keys on_disks = exported_keys();
    write_for(milliseconds{chance_.between(0, 600)});
    const auto is_rescue = [](const Sample& sample) {
      return sample.name == "cairn_wal_rescues_total" && sample.value > 0;
    };
    for (const NodeId id : lack_segments_)
      if (!world_.running(id) || std::ranges::none_of(world_.node(id).metrics(), is_rescue))
        may_need_recovery_ = true;
    // A power cut could take the record of how long a harmed log was (wal/FORMAT.md).
    for (const NodeId id : nodes_)
      world_.crash(id, may_need_recovery_ ? CrashKind::kProcess : CrashKind::kPower);
    if (!may_need_recovery_) return;
    on_disks.merge(exported_keys());
    probes_["writes-on-no-disk-at-the-kill"] += std::erase_if(
        *acknowledged_, [&](const std::string& key) { return !on_disks.contains(key); });
  }

  /// Returns the keys that offline exports would find now.
  Keys exported_keys() {
    Keys keys;
    for (const NodeId id : nodes_) {
      if (id == bad_table_at_) continue;
      wal::MemoryFileSystem copy;
      copy.load(readable_image(world_.disk(id)));
      (void)salvage(copy, world_.options_of(id).data_dir, kPrefix, [&keys](Item&& item) {
        keys.insert(std::move(item.key));
        return true;
      });
    }
    return keys;
  }

  /// A full disk can fail the test by which a node tells a bad sector from a bad disk, or the flush
  /// that would replace an unreadable log. The operator then saves the keys by reading them.
  void read_out_faulted(const std::set<NodeId>& were_full) {
    for (const NodeId id : were_full) {
      if (!world_.running(id) || (!have_bad_logs_.contains(id) && id != bad_table_at_)) continue;
      const auto is_fault = [](const std::string& why) { return why.starts_with("fenced"); };
      if (std::ranges::none_of(world_.node(id).not_ready_reasons(), is_fault)) continue;
      if (world_.node(id).status().disk.full) continue;
      ++probes_["mishaps-read-out-of-memory"];
      std::erase_if(*acknowledged_, [&, on_disks = exported_keys()](const std::string& key) {
        if (on_disks.contains(key)) return false;
        const auto read = finish(world_.get(id, key, {.consistency = Consistency::kEventual}));
        return read && read->item;
      });
      world_.stop(id);
    }
  }

  void judge() {
    if (!serves()) {
      if (!may_need_recovery_ || reasons().find("kvctl recover") == std::string::npos)
        return fail("the cluster does not serve");
      if (const Result<void> done = recover_all(); !done)
        return fail("kvctl recover refuses: " + done.error().message());
      if (!serves()) return fail("the recovered cluster does not serve");
    }
    for (const std::string& key : *acknowledged_)
      if (!served_.contains(key)) return fail(key + " is lost");
    probes_["oracle-last-copy"] += acknowledged_->size();
  }

  Result<void> recover_all() {
    ++probes_["mishaps-recovered-by-command"];
    for (const NodeId id : nodes_) world_.stop(id);
    world_.forget_leaders();
    nodes_.erase(bad_table_at_);
    for (;;) {
      RefusedDirectory refused;
      Result<void> done = recover_nodes(world_, nodes_, {}, &refused);
      // A node that the others could spare has begun again with an empty directory.
      const auto is_empty = [&](NodeId id) {
        return refused.dir == survivor_path(world_, id) && !files(id, "/quarantine/", "").empty();
      };
      if (done || std::erase_if(nodes_, is_empty) == 0) return done;
    }
  }

  /// Starts the nodes that are down, and waits until all are ready, take a write and list the keys.
  bool serves() {
    refusals_.clear();
    for (const Time end = world_.now() + seconds{30}; world_.now() < end; pass(milliseconds{200})) {
      for (const NodeId id : nodes_)
        if (!world_.running(id) && !refusals_.contains(id))
          if (const auto started = world_.start(id); !started)
            refusals_[id] = started.error().detail;
      if (!refusals_.empty() || !world_.failures().empty()) return false;
      if (world_.all_ready() && newest_roster(world_).settled &&
          finish(world_.put(any_node(), "probe", "v")) && lists_keys())
        return true;
    }
    return false;
  }

  bool lists_keys() {
    served_.clear();
    ScanOptions options;
    options.prefix = kPrefix;
    for (const NodeId at = any_node();;) {
      const Result<ScanResult> page = finish(world_.scan(at, options));
      if (!page) return false;
      for (const Item& item : page->items)
        if (item.value == value_of(item.key)) served_.insert(item.key);
      const auto& next = page->next;
      if (!next) return true;
      options.cursor = *next;
    }
  }

  static std::string value_of(const std::string& key) { return key + std::string(600, 'v'); }

  /// The last write is still in flight when this returns.
  void write_for(Time span) {
    for (const Time end = world_.now() + span; world_.now() < end;) {
      pass(milliseconds{20});
      const std::string key = kPrefix + std::to_string(++writes_);
      world_.put(any_node(), key, value_of(key))->then = [key, keys = acknowledged_](auto& call) {
        if (call.ok()) keys->insert(key);
      };
      pass(Time(chance_.between(0, 2'000)));
    }
  }

  /// Meanwhile another program takes each byte that becomes free on the full disks.
  void pass(Time span) {
    const auto fill = [this] {
      for (const NodeId id : full_) {
        wal::MemoryFileSystem& disk = world_.disk(id);
        const std::uint64_t used = disk.used_bytes();
        if (used >= disk_bytes_[id]) continue;
        const auto ballast = disk.open(kBallast, wal::OpenMode::kCreate).value();
        (void)ballast->truncate(ballast->size().value() + disk_bytes_[id] - used);
      }
      return false;
    };
    world_.run_until(fill, span);
  }

  std::vector<std::string> files(NodeId id, const char* folder, const char* part) {
    const std::string dir = world_.options_of(id).data_dir + folder;
    std::vector<std::string> paths;
    if (const auto names = world_.disk(id).list(dir))
      for (const std::string& name : *names)
        if (name.contains(part)) paths.push_back(dir + name);
    return paths;
  }

  template <class T>
  Result<T> finish(const CallPtr<T>& call) {
    world_.run_until([&] { return call->done(); }, seconds{30});
    return call->answer.value_or(Result<T>(Error(Errc::kTimeout)));
  }

  std::string reasons() {
    std::string all;
    for (const auto& [id, why] : refusals_) all += "; node " + std::to_string(id) + ": " + why;
    for (const NodeId id : world_.running())
      for (const std::string& why : world_.node(id).not_ready_reasons())
        all += "; node " + std::to_string(id) + ": " + why;
    return all;
  }

  void fail(const std::string& what) {
    world_.fail("LAST-COPY: after" + story_ + ", " + what + reasons());
  }
  void note(const std::string& what) {
    ++probes_[what];
    story_ += " " + what;
  }
  std::size_t draw(std::span<const char* const> names) {
    const std::size_t drawn = chance_.next() % names.size();
    note(names[drawn]);
    return drawn;
  }
  [[nodiscard]] bool can_spare_a_node() const {
    return nodes_.size() >= 3 && world_.options_of(1).replicas >= 3;
  }
  bool one_in(std::uint64_t count) { return chance_.next() % count == 0; }
  NodeId any_node() {
    return *std::next(nodes_.begin(), static_cast<std::ptrdiff_t>(chance_.next() % nodes_.size()));
  }

  World& world_;
  std::map<std::string, std::uint64_t>& probes_;
  raft::Random chance_;
  std::set<NodeId> nodes_, full_, lack_segments_, have_bad_logs_;
  std::map<NodeId, std::uint64_t> disk_bytes_;
  std::map<NodeId, std::string> refusals_;  // of nodes that do not start
  const std::shared_ptr<Keys> acknowledged_ = std::make_shared<Keys>();  // Calls may outlive this.
  Keys served_;
  std::uint64_t writes_ = 0;
  NodeId bad_table_at_ = 0;
  bool may_need_recovery_ = false;
  std::string story_;  // of this round
};

}  // namespace

void play_lost_files(World& world, std::map<std::string, std::uint64_t>& probes) {
  LostFiles(world, probes).play();
}

}  // namespace cairn::kv::sim
