#include "tests/stress/monitor.h"

#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <string>
#include <utility>

#include "tests/stress/causes.h"
#include "tests/stress/failure.h"
#include "tests/stress/model.h"
#include "tests/stress/reach.h"
#include "tests/stress/space.h"

namespace cairn::stress {
namespace {

/// Returns false once the thread is to stop.
bool await_next_check(const std::stop_token& stop) {
  const std::int64_t due = now_ms() + 500;
  (void)eventually([&] { return now_ms() >= due || stop.stop_requested(); });
  return !stop.stop_requested();
}

/// The bounds are those of docs/sizing.md and its edge cases.
class NodeMonitor {
 public:
  NodeMonitor(const Site& site, const RunShape& run, const LifeShape& life, const Nodes& nodes,
              std::size_t node)
      : run_(run), life_(life), nodes_(nodes), node_(node), directory_(site.directory_of(node)) {}

  void check() {
    const std::shared_ptr<kv::Store> store = nodes_.at(node_);
    metrics_.clear();
    for (const kv::Sample& sample : store->metrics()) {
      if (sample.value <= 0) continue;
      reach(sample.name);
      const std::string& name = sample.name == "cairn_memory_bytes" ? sample.labels : sample.name;
      metrics_[name] += static_cast<std::uint64_t>(sample.value);
    }
    if (!life_.slow_thread.empty()) return;  // Its pauses are cause enough for any backlog.
    const bool is_ready = store->not_ready_reasons().empty();
    if (nodes_.out() != node_ && (holds_up_requests() || !is_ready)) note_cause();
    check_files(is_ready);
    check_descriptors();
    check_memory();
    for (const char* age : {"cairn_txn_undecided_oldest_seconds", "cairn_lease_expiry_lag_seconds"})
      limit(age, nodes_.has_outage() ? 0 : metrics_[age], 60);
  }

 private:
  /// A bound may be passed while background work catches up, but not for a third of a minute.
  void limit(const std::string& what, std::uint64_t value, std::uint64_t bound) {
    if (value <= bound) {
      exceeded_since_ms_.erase(what);
      return;
    }
    require(now_ms() - exceeded_since_ms_.try_emplace(what, now_ms()).first->second < 20'000,
            directory_ + ": " + what + " is " + std::to_string(value) + ", and stays above " +
                std::to_string(bound));
  }

  /// An outage is no cause, because the other two members must serve without the third.
  bool holds_up_requests() {
    std::uint64_t delays = 0;
    for (const char* counter :
         {"cairn_leader_changes_total", "cairn_merge_writes_delayed_total",
          "cairn_paced_writes_total", "cairn_handover_bytes_total", "cairn_moved_requests_total",
          "cairn_txn_lock_conflicts_total", "cairn_loop_held_total"})
      delays += metrics_[counter];
    return std::exchange(delays_, delays) != delays ||
           metrics_["cairn_merge_writes_waiting"] + metrics_["cairn_txn_waiting_requests"] != 0 ||
           (!nodes_.has_outage() && metrics_["cairn_replicas_missing"] != 0);
  }

  void check_files(bool is_ready) {
    const kv::Options& options = life_.options;
    // The manifest has two keys for each table. It may double, and then take one more edit.
    tables_max_ = std::max(tables_max_, files_named(directory_ + "/engine", ".ldb").paths.size());
    const std::uint64_t listing = (tables_max_ + 8) * 2 * (run_.key_bytes_max + 100);
    limit("the manifest's size", files_named(directory_ + "/engine", "MANIFEST-").bytes,
          3 * listing + 256 * kKiB);
    const auto if_ready = [&](const char* folder, const char* part) {
      return is_ready ? files_named(directory_ + folder, part) : FileList();
    };
    limit("the number of spare segments", if_ready("/wal", "spare-").paths.size(), 4);
    limit("the log's size", if_ready("/wal", "wal-").bytes,
          256 * kMiB + 4 * (kPartitionsMax * options.log_bytes_kept + options.segment_bytes));
    limit("the events' size", if_ready("/events", "").bytes, options.watch_bytes_max + 16 * kMiB);
    limit("the value files' size", is_ready ? metrics_["cairn_value_file_bytes"] : 0,
          2 * metrics_["cairn_value_file_live_bytes"] + options.memory_bytes / 4 + 16 * kMiB);
  }

  void check_descriptors() {
    std::uint64_t removed = 0, of_database = 0, others = 0;
    std::error_code closed;
    for (const auto& descriptor : std::filesystem::directory_iterator("/proc/self/fd")) {
      const std::string file = std::filesystem::read_symlink(descriptor, closed);
      removed += file.starts_with(directory_) && file.ends_with(" (deleted)") ? 1 : 0;
      of_database += file.starts_with(directory_ + "/engine/") ? 1 : 0;
      others += file.starts_with('/') ? 0 : 1;
    }
    limit("the number of removed files that are open", removed, 16);
    limit("the number of the database's open files", of_database,
          std::max<std::uint64_t>(::sysconf(_SC_OPEN_MAX) / 8, 512) + 16);
    // The relay keeps each attempt to connect over a cut link.
    limit("the number of sockets and pipes", nodes_.has_outage() ? 0 : others, 256);
  }

  void check_memory() {
    const std::uint64_t memory = life_.options.memory_bytes;
    const auto bytes_of = [this](const std::string& part) {
      return metrics_["part=\"" + part + '"'];
    };
    for (const std::string cache : {"metadata_table", "record_cache", "history_cache"})
      limit("the size of the " + cache, bytes_of(cache), memory / 4 + 2 * kMiB);
    // Indexes may exceed their share, but the blocks must then have given way.
    const std::uint64_t indexes = bytes_of("table_indexes");
    limit("the size of the tables' indexes", indexes, memory / 4 * 3 + 2 * kMiB);
    limit("the size of the tables' blocks and indexes",
          bytes_of("block_cache") + std::min(indexes, memory / 4), memory / 16 * 5 + 2 * kMiB);
    // The nodes share the heap with the writers. Each of those has a model, may restore a backup,
    // and has three snapshots that keep two write buffers each.
    const struct mallinfo2 heap = ::mallinfo2();
    limit("the heap's size", heap.uordblks + heap.hblkhd,
          run_.nodes * (memory * 5 / 4 + 88 * kMiB) + run_.writers * (memory * 3 / 4 + 96 * kMiB));
  }

  const RunShape& run_;
  const LifeShape& life_;
  const Nodes& nodes_;
  const std::size_t node_;
  const std::string directory_;
  std::map<std::string, std::uint64_t> metrics_;  // by name, but the parts of memory by label
  std::map<std::string, std::int64_t> exceeded_since_ms_;
  std::size_t tables_max_ = 0;
  std::uint64_t delays_ = 0;
};

/// No cause excuses a node that stays ready while it fails one get after another.
void probe_node(const std::stop_token& stop, const Nodes& nodes, std::size_t node) {
  const std::string name = "node " + std::to_string(node + 1);
  std::int64_t served_at_ms = now_ms();
  for (int failures = 0; await_next_check(stop);) {
    const std::shared_ptr<kv::Store> store = nodes.at(node);
    const auto is_ready = [&store] { return store->not_ready_reasons().empty(); };
    const CallTimer timer;
    failures = is_ready() && store->get("0probe").has_error() && is_ready() ? failures + 1 : 0;
    if (failures == 0) served_at_ms = now_ms();
    require(failures < 3 || now_ms() - served_at_ms < 15'000,
            name + " is ready, and fails its gets");
    // A member's calls time out, which insist() sees. A lone store's wait for up to a minute.
    if (nodes.size() > 1) continue;
    must(insist([&] { return store->put("0probe", "v"); }), "a put");
    timer.require_cause_if_late("a get and a put");
  }
}

}  // namespace

Monitors::Monitors(const Site& site, const RunShape& run, const LifeShape& life,
                   const Nodes& nodes) {
  set_causes_monitored(life.slow_thread.empty());
  for (std::size_t node = 0; node < nodes.size(); ++node) {
    threads_.emplace_back([&, node](const std::stop_token& stop) {
      for (NodeMonitor monitor(site, run, life, nodes, node); await_next_check(stop);)
        monitor.check();
    });
    if (life.slow_thread.empty()) threads_.emplace_back(probe_node, std::cref(nodes), node);
  }
}

Monitors::~Monitors() {
  set_causes_monitored(false);
  for (std::jthread& thread : threads_) thread.request_stop();
}

}  // namespace cairn::stress
