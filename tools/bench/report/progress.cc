#include "tools/bench/report/progress.h"

#include "kv/command/count_text.h"
#include "tools/bench/text/text.h"
#include "tools/lib/output/console.h"

namespace cairn::tools::bench {

Progress progress_of(const std::string& label) {
  return [label, before = std::uint64_t{0}, then = Clock::time_point{}](
             Clock::time_point start, std::uint64_t ended, std::uint64_t failures) mutable {
    const auto now = Clock::now();
    if (then == Clock::time_point{}) then = start;
    const double span = std::chrono::duration<double>(now - then).count();
    const double rate = span > 0 ? static_cast<double>(ended - before) / span : 0;
    say(label + " " + fixed(std::chrono::duration<double>(now - start).count(), 0) +
        " s: " + std::to_string(ended) + " ops, " + fixed(rate, 0) + " a second, " +
        kv::count_text(failures, "error"));
    before = ended;
    then = now;
  };
}

}  // namespace cairn::tools::bench
