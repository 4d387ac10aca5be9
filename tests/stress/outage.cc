#include "tests/stress/outage.h"

#include <cerrno>
#include <filesystem>
#include <string>
#include <thread>
#include <vector>

#include "tests/stress/damage.h"
#include "tests/stress/failure.h"
#include "tests/stress/reach.h"
#include "tests/stress/space.h"

namespace cairn::stress {
namespace {

/// The tag keeps these keys in one partition.
constexpr const char* kFillerPrefix = "0{filler}/";
/// After this long, the others have given up all that they keep for a brief silence.
constexpr std::chrono::seconds kLongAbsenceMin{20};

class MemberOutage {
 public:
  MemberOutage(const Site& site, const LifeShape& life, Nodes& nodes)
      : site_(site),
        options_(life.options),
        nodes_(nodes),
        dice_(life.seed),
        is_cut_off_(life.outage == Outage::kCutLink || life.outage == Outage::kSlowReturn),
        node_(is_cut_off_ ? kRelayedNode : dice_.below(nodes.size())),
        directory_(site.directory_of(node_)) {
    await_all();
    nodes_.set_out(node_);
  }

  /// With a shrunken log, the member misses more each time until it has needed a snapshot.
  void stay_away_briefly() {
    for (int megabytes = 12;; megabytes *= 2) {
      require(megabytes < 200, directory_ + " never needs a snapshot");
      leave();
      fill(megabytes);
      come_back();
      await_catch_up();
      if (options_.log_bytes_kept == kv::Options().log_bytes_kept ||
          sum_of(*nodes_.at(node_), {"cairn_snapshots_installed_total"}) != 0)
        return;
    }
  }

  /// The member misses more entries than a log keeps, but far fewer bytes than the partition has.
  void stay_away_long(std::atomic<bool>& is_quiet) {
    constexpr int kThreads = 32, kPutsPerThread = 400;
    is_quiet = true;
    fill(32);
    for (std::size_t node = 0; node < nodes_.size(); ++node)
      must(insist([&] { return nodes_.at(node)->compact(); }), "a compaction");
    leave();
    std::vector<std::jthread> threads;
    for (int i = 0; i < kThreads; ++i)
      threads.emplace_back([this] {
        for (int left = kPutsPerThread; left > 0; --left) put("small", "v");
      });
    threads.clear();
    // Only flushed entries are archived, and only from feature level 8 on.
    for (const std::size_t node : {(node_ + 1) % 3, (node_ + 2) % 3})
      must(insist([&] { return nodes_.at(node)->compact(); }), "a compaction");
    (void)eventually([this] { return has_archive(); }, kLongAbsenceMin);
    come_back(kLongAbsenceMin);
    is_quiet = false;
  }

  /// The member misses nearly all that a log keeps, and takes half a minute to fetch it. The link
  /// is the slowest on which the manual promises that it answers reads meanwhile.
  void return_slowly(std::atomic<bool>& is_quiet) {
    is_quiet = true;
    leave();
    const std::string value = dice_.noise(50'000);
    for (int i = 0; i < 1'200; ++i) put(std::to_string(i % 100), value);
    nodes_.relay().set_shape({.bytes_per_second = 2 * kMiB});
    come_back(kLongAbsenceMin);
    await_catch_up();
    nodes_.relay().set_shape({});
    is_quiet = false;
  }

  /// After ENOSPC the member must come back by itself. After EIO it needs a restart.
  void fail_writes(int error) {
    has_harmed_a_disk = true;
    nodes_.disk().fail_writes(directory_ + dice_.among({"/wal", "/engine"}), error);
    const auto has_noticed = [this] {
      put("small", "v");
      return !nodes_.at(node_)->compact() && !nodes_.at(node_)->not_ready_reasons().empty();
    };
    require(eventually(has_noticed), directory_ + " stays ready although its writes fail");
    if (error == EIO) nodes_.close(node_);
    nodes_.disk().fail_writes(directory_, 0);
    if (error == EIO) nodes_.open(node_);
  }

  void delete_log() {
    namespace fs = std::filesystem;
    has_harmed_a_disk = true;
    std::error_code gone;
    for (const auto& file : std::vector(fs::directory_iterator(directory_ + "/wal"), {}))
      if (file.path().filename().string().starts_with("wal-")) fs::remove(file.path(), gone);
    const auto is_rescue = [](const kv::Sample& sample) {
      return sample.name == "cairn_wal_rescues_total" && sample.value > 0;
    };
    require(eventually([&] { return std::ranges::any_of(nodes_.at(node_)->metrics(), is_rescue); }),
            directory_ + " does not save its log");
    nodes_.close(node_);
    nodes_.open(node_);
    await_all();
    require(!has_quarantine(), directory_ + " has set its data aside for a log that it had saved");
  }

  /// A bit may hit what nobody needs, so this goes on until the member notices. Each round leaves a
  /// live and a dead value in a file, which the next compaction must read. On a busy machine there
  /// are few rounds and nearly all values die in between, so later rounds aim at a live one.
  void damage_database() {
    has_harmed_a_disk = has_flipped_bits = true;
    const char* const extension =
        options_.value_file_threshold != 0 && dice_.one_in(2) ? ".val" : ".ldb";
    std::uint64_t round = 0;
    const auto aims_from = std::chrono::steady_clock::now() + std::chrono::seconds{20};
    const auto has_noticed = [&] {
      put(std::to_string(++round % 100), dice_.noise(10'000));
      put("small", dice_.noise(5'000));
      if (!nodes_.at(node_)->compact()) return has_quarantine();
      const bool aims = std::chrono::steady_clock::now() >= aims_from;
      flip_bits(directory_, extension, aims ? kFillerPrefix + std::string("1") : "", dice_);
      return has_quarantine();
    };
    require(eventually(has_noticed) || eventually([this] { return has_quarantine(); }),
            directory_ + " does not notice flipped bits");
    reach("flipped bit found");
    await_new_copy();
  }

  void end() {
    await_all();
    require(eventually([this] { return !has_archive(); }), "the log's archive outlasts an outage");
    nodes_.set_out(SIZE_MAX);
    remove_all(*other(), kFillerPrefix);
  }

 private:
  [[nodiscard]] std::shared_ptr<kv::Store> other() const {
    return nodes_.at((node_ + 1) % nodes_.size());
  }

  void put(const std::string& name, const std::string& value) const {
    must(insist([&] { return other()->put(kFillerPrefix + name, value); }), "a put in an outage");
  }

  void fill(int megabytes) {
    const std::string noise = dice_.noise(1'000'000);
    for (int i = 0; i < megabytes; ++i) put(std::to_string(i % 32), noise);
  }

  void leave() {
    is_cut_off_ ? nodes_.relay().cut(0) : nodes_.close(node_);
    left_at_ = std::chrono::steady_clock::now();
    const auto is_missed = [this] { return sum_of(*other(), {"cairn_peer_up"}) < 2; };
    require(eventually(is_missed), directory_ + " is away, and counts as up");
    if (is_cut_off_) reach("link cut");
  }

  void come_back(std::chrono::seconds absence_min = {}) {
    std::this_thread::sleep_until(left_at_ + absence_min);
    is_cut_off_ ? nodes_.relay().heal(0) : nodes_.open(node_);
  }

  /// A snapshot is served only from the member's own replicas.
  void await_catch_up() const {
    require(eventually([this] { return nodes_.at(node_)->snapshot().has_value(); }),
            directory_ + " does not catch up");
  }

  [[nodiscard]] bool has_archive() const {
    for (std::size_t node = 0; node < nodes_.size(); ++node)
      if (!files_named(site_.directory_of(node) + "/wal", "archive-").paths.empty()) return true;
    return false;
  }

  [[nodiscard]] bool has_quarantine() const {
    return std::filesystem::exists(directory_ + "/quarantine");
  }

  void await_new_copy() {
    await_all();
    nodes_.close(node_, true);
    std::filesystem::remove_all(directory_ + "/quarantine");
    nodes_.open(node_);
  }

  void await_all() const {
    for (std::size_t node = 0; node < nodes_.size(); ++node)
      require(eventually([&] { return nodes_.at(node)->not_ready_reasons().empty(); }),
              "node " + std::to_string(node + 1) + " does not become ready");
    must(insist([this] { return other()->wait_for_replicas(3, kWaitMax); }),
         "the wait for three replicas");
  }

  const Site& site_;
  const kv::Options& options_;
  Nodes& nodes_;
  Dice dice_;
  const bool is_cut_off_;  // Otherwise an absent member is closed.
  const std::size_t node_;
  const std::string directory_;
  std::chrono::steady_clock::time_point left_at_;
};

}  // namespace

void go_through_outage(const Site& site, const LifeShape& life, Nodes& nodes,
                       std::atomic<bool>& is_quiet) {
  if (life.outage == Outage::kNone) return;
  MemberOutage member(site, life, nodes);
  if (life.outage == Outage::kShortAbsence) member.stay_away_briefly();
  if (life.outage == Outage::kLongAbsence || life.outage == Outage::kCutLink)
    member.stay_away_long(is_quiet);
  if (life.outage == Outage::kSlowReturn) member.return_slowly(is_quiet);
  if (life.outage == Outage::kNoSpace) member.fail_writes(ENOSPC);
  if (life.outage == Outage::kIoError) member.fail_writes(EIO);
  if (life.outage == Outage::kDeletedLog) member.delete_log();
  if (life.outage == Outage::kFlippedBits) member.damage_database();
  member.end();
}

}  // namespace cairn::stress
