#include "tools/bench/report/progress.h"

#include <algorithm>
#include <cmath>

#include "kv/command/util/count_text.h"
#include "tools/bench/text/text.h"
#include "tools/bench/verdicts/slo.h"
#include "tools/lib/output/console.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::bench {
namespace {

std::string time_left(const Work& work, const Phase& phase, const Advance& advance,
                      double elapsed) {
  double left = std::chrono::duration<double>(phase.duration).count() - elapsed;
  if (phase.duration == Clock::duration::max()) {
    const bool fills = work.fills && phase.what == Phase::What::kMeasure;
    const auto done = static_cast<double>(fills ? advance.puts : advance.ended);
    if (done == 0) return "time left unknown";
    const auto all = static_cast<double>(fills ? work.keys : operations_of(work, phase));
    left = std::min(elapsed * (all - done) / done, 1e9);
  }
  if (left < 0.5) return "finishing";
  return format_rough_duration(std::chrono::seconds(std::llround(left))) + " left";
}

}  // namespace

std::string progress_line(const std::string& label, const Work& work, const Phase& phase,
                          const Advance& before, const Advance& advance, Clock::time_point then,
                          Clock::time_point now) {
  const auto succeeded = [](const Advance& a) { return static_cast<double>(a.ended - a.failures); };
  const double elapsed = std::chrono::duration<double>(now - advance.start).count();
  const double span = std::max(std::chrono::duration<double>(now - then).count(), 1e-9);
  const double rate = std::max(succeeded(advance) - succeeded(before), 0.0) / span;
  const auto p99 = static_cast<double>(advance.recent.quantile(0.99));
  std::string line = label + " " + fixed(elapsed, 0) + " s: " + std::to_string(advance.ended) +
                     " ops, " + fixed(rate, 0) + " a second, " +
                     kv::count_text(advance.failures, "error") + ", p99 " +
                     (advance.recent.count() > 0 ? format_latency(p99) : "unknown") + ", ";
  if (work.fills && phase.what == Phase::What::kMeasure)
    line += format_size(static_cast<double>(advance.puts * work.item_size())) + " written, ";
  return line + time_left(work, phase, advance, elapsed);
}

Progress progress_of(const std::string& label, const Work& work, const Phase& phase) {
  return [label, &work, &phase, before = Advance(),
          then = Clock::time_point{}](const Advance& advance) mutable {
    const auto now = Clock::now();
    say(progress_line(label, work, phase, before, advance, std::max(then, advance.start), now));
    before = advance;
    then = now;
  };
}

}  // namespace cairn::tools::bench
