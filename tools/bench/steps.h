// --ramp and --capacity: steps at one rate after another, each of which holds or fails.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tools/bench/options/options.h"
#include "tools/bench/report/report.h"
#include "tools/bench/trouble.h"
#include "tools/bench/verdicts/capacity_search.h"

namespace cairn::tools::bench {

/// Chooses and judges the steps, and adds them to the report's ramp.
class Steps {
 public:
  /// All that touches the world, so that a test can run the steps in virtual time.
  struct Load {
    std::function<std::optional<Trouble>(const Phase&, const std::string& label, RunReport&)> run;
    std::function<std::optional<Trouble>(std::size_t clients)> use_clients;
    std::function<void(const std::string&)> say;
    std::size_t clients_max = SIZE_MAX;
  };

  Steps(const Options& options, Load load, Report& report);

  [[nodiscard]] std::optional<Trouble> climb();
  [[nodiscard]] std::optional<Trouble> seek_capacity();

 private:
  /// A step that fails is repeated before it counts, unless it is a retry.
  [[nodiscard]] std::optional<Trouble> take(const CapacitySearch::Step& wanted,
                                            Clock::duration length);
  [[nodiscard]] std::optional<Trouble> attempt(double rate, Clock::duration length, RampStep& step);
  [[nodiscard]] std::optional<Trouble> use_up_burst(double rate, Clock::duration length);
  void add(RampStep step, bool is_retry);

  const Options& options_;
  const Load load_;
  Report& report_;
  std::optional<ClientCount> client_count_;  // if kvbench chooses it
  std::vector<std::size_t> failed_;          // the steps whose failure stands; their rates fall
  std::uint64_t attempts_ = 0;
};

}  // namespace cairn::tools::bench
