// A run of kvbench from its options to its report: start nodes, load, warm up, measure, look,
// judge.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "tools/bench/cluster/chaos.h"
#include "tools/bench/cluster/cluster.h"
#include "tools/bench/drivers/driver.h"
#include "tools/bench/measure/audit.h"
#include "tools/bench/measure/marks.h"
#include "tools/bench/measure/watcher.h"
#include "tools/bench/options/options.h"
#include "tools/bench/report/report.h"
#include "tools/bench/trouble.h"
#include "tools/bench/workloads/txn_work.h"

namespace cairn::tools::bench {

inline constexpr const char* kInterrupted = "a signal has interrupted it";

class Session {
 public:
  explicit Session(Options options);
  ~Session();

  /// The nodes that this run started; null: none.
  [[nodiscard]] Cluster* cluster() { return cluster_.get(); }

  /// Each step only after the one before it.
  [[nodiscard]] std::optional<Trouble> open();
  [[nodiscard]] std::optional<Trouble> load();
  [[nodiscard]] std::optional<Trouble> measure();
  /// --verify, --check and --slo.
  [[nodiscard]] std::optional<Trouble> judge();

  /// --cleanup. It follows whichever of the steps behind open() was the last.
  [[nodiscard]] std::optional<Trouble> clean_up();

  /// Makes the steps end soon, with what they have measured. Any thread may call it.
  void interrupt() {
    interrupted_at_ = Clock::now();
    interrupted_ = true;
  }

  /// Says whether measure() has left something to judge and to report, even if it has failed.
  [[nodiscard]] bool has_result() const { return !report_.runs.empty() || !report_.ramp.empty(); }
  [[nodiscard]] const Report& report() const { return report_; }

 private:
  [[nodiscard]] RunResult run_phase(const Phase& phase, const std::string& label);
  /// Why the exit status is 1, if it is.
  [[nodiscard]] std::optional<std::string> complaint() const;
  void judge_clauses();
  /// After a trouble `run` has what was measured until then.
  [[nodiscard]] std::optional<Trouble> run_once(const Phase& phase, const std::string& label,
                                                bool chaos, RunReport& run);
  [[nodiscard]] std::optional<Trouble> warm_up();
  [[nodiscard]] std::optional<Trouble> measure_runs();
  [[nodiscard]] std::optional<Trouble> measure_steps();
  /// Returns what the options and the earlier steps tell a diagnosis.
  [[nodiscard]] ClientUse known_use(const Tally& tally) const;
  [[nodiscard]] std::optional<Trouble> verify();
  [[nodiscard]] std::optional<Trouble> check_serializable();
  /// Gives the run a queue of its own, since jobs that an earlier one has left would mix with its.
  void open_queue();
  void describe();
  /// Returns the lowest number of a key that the run may write.
  [[nodiscard]] std::uint64_t first_written() const;
  /// Refuses a run that could overwrite or delete what kvbench has not written.
  [[nodiscard]] std::optional<Trouble> survey_keys();
  void announce_writes() const;
  /// Deletes the keys from `first` to before `end`. Returns why it could not, or an empty text.
  [[nodiscard]] std::string remove_keys(std::uint64_t first, std::uint64_t end);
  /// Deletes what earlier runs and steps have inserted, so that each begins with the same data.
  [[nodiscard]] std::optional<Trouble> remove_inserted();
  [[nodiscard]] bool is_queue() const { return options_.work.mix->share(Kind::kQueue) > 0; }
  [[nodiscard]] bool writes() const { return options_.work.mix->reads() < 1000; }
  void mark_stalls(RunReport& run) const;
  [[nodiscard]] std::unique_ptr<Driver> make_driver();
  [[nodiscard]] bool over_http() const { return !options_.endpoints.empty(); }

  Options options_;
  std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<Audit> audit_;
  std::unique_ptr<JobAudit> jobs_;
  std::unique_ptr<TxnWork> txns_;
  Marks marks_;
  std::unique_ptr<Driver> driver_;
  std::unique_ptr<Watcher> watcher_;
  std::uint64_t next_insert_ = 0;
  std::uint64_t removed_until_ = 0;  // The inserted keys before this number are deleted again.
  std::uint64_t keys_reached_ = 0;   // No key from this number on was loaded.
  std::atomic<bool> interrupted_{false};
  std::atomic<Clock::time_point> interrupted_at_{};
  Report report_;
};

}  // namespace cairn::tools::bench
