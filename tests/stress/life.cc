#include "tests/stress/life.h"

#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdint>
#include <deque>
#include <latch>
#include <thread>

#include "tests/stress/damage.h"
#include "tests/stress/failure.h"
#include "tests/stress/lone_writer.h"
#include "tests/stress/model.h"
#include "tests/stress/monitor.h"
#include "tests/stress/outage.h"
#include "tests/stress/reader.h"
#include "tests/stress/shared_keys.h"
#include "tests/stress/slow_client.h"
#include "tests/stress/space.h"
#include "tests/stress/writer.h"

namespace cairn::stress {
namespace {

/// A life that waits for the scrub sets this, because a busy machine starves a low priority.
std::atomic<bool> keeps_priorities{false};

/// A model with the thread that writes and reads its keys.
struct Worker {
  Worker(const Site& site, const RunShape& run, const LifeShape& life, Nodes& nodes,
         std::size_t number)
      : model(run, number, site.home),
        dice(life.seed + number + 1),
        reader(site, life, nodes, model, dice) {}

  Model model;
  Dice dice;
  Reader reader;
  std::jthread thread;
};

void await_background_jobs(const kv::Store& store) {
  for (const std::string work : {"cairn_merge_backlog_bytes", "cairn_value_file_retired_bytes",
                                 "cairn_txn_undecided", "cairn_list_pins"})
    require(eventually([&] { return sum_of(store, {work}) == 0; }),
            work + " does not return to 0 in a calm store");
}

class Life {
 public:
  Life(const Site& site, const RunShape& run, const LifeShape& life)
      : site_(site), run_(run), life_(life), dice_(life.seed), nodes_(site, run, life) {
    for (std::size_t number = 0; number < run.writers; ++number)
      workers_.emplace_back(site, run, life, nodes_, number);
  }

  void work(bool follows_kill) {
    if (life_.damages_a_dead_value)
      damage_a_dead_value(*nodes_.at(0), site_.directory_of(0), dice_);
    if (life_.has_slow_client) call_through_slow_client(site_, nodes_, dice_);
    std::latch checked(static_cast<std::ptrdiff_t>(workers_.size()) + 1);
    for (Worker& worker : workers_)
      worker.thread = std::jthread([&, follows_kill] {
        const kv::Revision revision = worker.reader.recover();
        if (follows_kill) worker.reader.check_replicas();
        checked.arrive_and_wait();
        write_and_read(worker, revision);
      });
    checked.arrive_and_wait();
    const Monitors monitors(site_, run_, life_, nodes_);
    if (life_.outlasts_a_scrub)
      check_scrub_under_overwrites(*nodes_.at(0), site_.directory_of(0), dice_);
    go_through_outage(site_, life_, nodes_, is_quiet_);
    ends_at_ms_ = now_ms() + life_.length.count();
    const std::jthread operator_thread([this] { operate(); });
    while (goes_on()) pause_a_loop();
    if (life_.is_killed) (void)std::raise(SIGSTOP);
    for (Worker& worker : workers_) worker.thread.join();
    nodes_.delays().stop();  // On a slow thread, the last compaction could take many minutes.
  }

  void check_and_close() {
    // These two checks wait for the store's timers, so only some lives with large data make them.
    const bool is_large = live_bytes() >= (8u << 20);
    if (is_large && nodes_.size() == 1 && !run_.has_default_limits && dice_.one_in(4))
      delete_on_a_full_disk();
    if (life_.ages_the_manifest) check_aged_manifest(*nodes_.at(0), site_.directory_of(0));
    const bool checks_metrics = is_large && dice_.one_in(8);
    for (Worker& worker : workers_) worker.reader.check_replicas();
    for (std::size_t node = 0; node < nodes_.size(); ++node) {
      run_.has_default_limits
          ? check_default_space(*nodes_.at(node), site_.directory_of(node), live_bytes())
          : check_space(site_.directory_of(node), live_bytes());
      if (!checks_metrics) continue;
      await_background_jobs(*nodes_.at(node));
      check_space_metrics(*nodes_.at(node), site_.directory_of(node));
    }
    for (std::size_t node = 0; node < nodes_.size(); ++node) nodes_.close(node);
  }

 private:
  [[nodiscard]] bool goes_on() const {
    return now_ms() < ends_at_ms_ && finished_ < workers_.size();
  }

  void write_and_read(Worker& worker, kv::Revision revision) {
    Writer writer(run_, life_, nodes_, worker.model, worker.dice, revision);
    std::uint64_t writes = 0;
    do {
      (void)eventually([this] { return !is_quiet_; });
      if (life_.shares_keys && worker.dice.one_in(8)) use_shared_keys(nodes_, worker.dice);
      worker.reader.expect_events(writer.write());
      if (!worker.dice.one_in(life_.reads_one_in)) continue;
      for (std::uint64_t reads = worker.dice.below(3); reads > 0; --reads)
        worker.reader.read(writer.revision());
    } while (++writes < life_.writes_max && goes_on());
    ++finished_;
    worker.reader.finish();
  }

  /// The event loop runs callbacks between its tasks, so a callback can hold it up.
  void pause_a_loop() {
    nodes_.at(++loop_pauses_ % nodes_.size())->async_sleep({}, [this](const kv::Result<void>&) {
      nodes_.delays().pause();
    });
    std::this_thread::sleep_for(milliseconds{5});
  }

  /// Compacts, changes the number of partitions and restarts members, each every few seconds.
  void operate() {
    for (;;) {
      const auto due = now_ms() + static_cast<std::int64_t>(dice_.of_any_size(100, 10'000));
      (void)eventually([&] { return now_ms() >= due || !goes_on(); });
      if (!goes_on()) return;
      const std::size_t node = dice_.below(nodes_.size());
      if (nodes_.size() > 1 && dice_.one_in(2)) {
        nodes_.close(node);
        std::this_thread::sleep_for(milliseconds{dice_.of_any_size(1, 2'000)});
        nodes_.open(node);
      } else if (dice_.one_in(3)) {
        const kv::ReshardRequest request{
            .count = dice_.among<std::uint32_t>({1, 1, 1, 2, 3, kPartitionsMax})};
        must(insist([&] { return nodes_.at(node)->reshard(request); }), "a change of partitions");
      } else {
        must(insist([&] { return nodes_.at(node)->compact(); }), "a compaction");
      }
    }
  }

  [[nodiscard]] std::uint64_t live_bytes() const {
    std::uint64_t bytes = 0;
    for (const Worker& worker : workers_) bytes += worker.model.live_bytes();
    return bytes;
  }

  void delete_on_a_full_disk() {
    const FullDisk full(*nodes_.at(0), site_.directory_of(0));
    for (Worker& worker : workers_)
      Writer(run_, life_, nodes_, worker.model, worker.dice, 0).remove_nine_in_ten();
    require(eventually([this] { return !nodes_.at(0)->status().disk.full; }),
            "the disk stays full although most keys are deleted");
    check_space(site_.directory_of(0), live_bytes());
  }

  const Site& site_;
  const RunShape& run_;
  const LifeShape& life_;
  Dice dice_;
  Nodes nodes_;
  std::atomic<std::int64_t> ends_at_ms_{INT64_MAX};
  std::atomic<std::size_t> finished_{0};
  std::atomic<bool> is_quiet_{false};
  std::size_t loop_pauses_ = 0;
  std::deque<Worker> workers_;
};

}  // namespace

void live(const Site& site, const RunShape& run, const LifeShape& life, bool follows_kill) {
  std::jthread kills_the_start;
  if (Dice dice(~life.seed); life.is_killed && dice.one_in(8))
    kills_the_start = std::jthread([delay = dice.of_any_size(100, 300'000)] {
      std::this_thread::sleep_for(std::chrono::microseconds{delay});
      (void)std::raise(SIGSTOP);
    });
  if (run.has_lone_writer()) return live_as_lone_writer(site, run, life);
  keeps_priorities = life.outlasts_a_scrub;
  Life this_life(site, run, life);
  this_life.work(follows_kill);
  this_life.check_and_close();
}

}  // namespace cairn::stress

/// Takes the place of the C library's function, which a store's background threads call.
extern "C" int setpriority(__priority_which_t which, id_t who, int prio) noexcept {
  if (cairn::stress::keeps_priorities) return 0;
  return static_cast<int>(::syscall(SYS_setpriority, which, who, prio));
}
