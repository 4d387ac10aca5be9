#include "tests/stress/outage.h"

#include <cerrno>
#include <filesystem>
#include <string>
#include <thread>
#include <vector>

#include "tests/stress/failure.h"

namespace cairn::stress {
namespace {

/// The tag keeps these keys in one partition.
constexpr const char* kFillerPrefix = "0{filler}/";

class MemberOutage {
 public:
  MemberOutage(const Site& site, const LifeShape& life, Nodes& nodes)
      : nodes_(nodes),
        dice_(life.seed),
        node_(dice_.below(nodes.size())),
        directory_(site.directory_of(node_)) {
    await_all();
    nodes_.set_out(node_);
  }

  /// The member misses more than a shrunken log keeps, so it needs a snapshot.
  void stay_away_briefly() {
    nodes_.close(node_);
    fill(12);
    std::this_thread::sleep_for(std::chrono::seconds{2});
    nodes_.open(node_);
  }

  /// The member misses more entries than a log keeps, but far fewer bytes than the partition has.
  void stay_away_long(std::atomic<bool>& is_quiet) {
    constexpr int kThreads = 32, kPutsPerThread = 400;
    is_quiet = true;
    fill(32);
    for (std::size_t node = 0; node < nodes_.size(); ++node)
      must(insist([&] { return nodes_.at(node)->compact(); }), "a compaction");
    nodes_.close(node_);
    std::vector<std::jthread> threads;
    for (int i = 0; i < kThreads; ++i)
      threads.emplace_back([this] {
        for (int left = kPutsPerThread; left > 0; --left) put("small", "v");
      });
    threads.clear();
    std::this_thread::sleep_for(std::chrono::seconds{20});
    nodes_.open(node_);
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
    require(eventually([this] { return fs::exists(directory_ + "/quarantine"); }),
            directory_ + " does not miss its log");
    await_all();
    nodes_.close(node_, true);
    fs::remove_all(directory_ + "/quarantine");
    nodes_.open(node_);
  }

  void end() {
    await_all();
    nodes_.set_out(SIZE_MAX);
    must(insist([this] { return other()->remove_prefix(kFillerPrefix); }), "a prefix delete");
  }

 private:
  [[nodiscard]] std::shared_ptr<kv::Store> other() const {
    return nodes_.at((node_ + 1) % nodes_.size());
  }

  void put(const std::string& name, const std::string& value) const {
    must(insist([&] { return other()->put(kFillerPrefix + name, value); }), "a put in an outage");
  }

  void fill(int megabytes) {
    std::string noise(1'000'000, '\0');
    for (char& byte : noise) byte = static_cast<char>(dice_.next());
    for (int i = 0; i < megabytes; ++i) put(std::to_string(i), noise);
  }

  void await_all() const {
    for (std::size_t node = 0; node < nodes_.size(); ++node)
      require(eventually([&] { return nodes_.at(node)->not_ready_reasons().empty(); }),
              "node " + std::to_string(node + 1) + " does not become ready");
    must(insist([this] { return other()->wait_for_replicas(3, kWaitMax); }),
         "the wait for three replicas");
  }

  Nodes& nodes_;
  Dice dice_;
  const std::size_t node_;
  const std::string directory_;
};

}  // namespace

void go_through_outage(const Site& site, const LifeShape& life, Nodes& nodes,
                       std::atomic<bool>& is_quiet) {
  if (life.outage == Outage::kNone) return;
  MemberOutage member(site, life, nodes);
  if (life.outage == Outage::kShortAbsence) member.stay_away_briefly();
  if (life.outage == Outage::kLongAbsence) member.stay_away_long(is_quiet);
  if (life.outage == Outage::kNoSpace) member.fail_writes(ENOSPC);
  if (life.outage == Outage::kIoError) member.fail_writes(EIO);
  if (life.outage == Outage::kDeletedLog) member.delete_log();
  member.end();
}

}  // namespace cairn::stress
