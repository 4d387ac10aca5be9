#include "tests/stress/causes.h"

#include <atomic>

#include "tests/stress/failure.h"
#include "tests/stress/model.h"

namespace cairn::stress {
namespace {

constexpr std::int64_t kLateAfterMs = 12'000;
/// docs/guarantees.md gives a cluster 15 election timeouts to recover.
constexpr std::int64_t kRecoveryMs = 4'500;
/// A monitor may need this long to see a cause.
constexpr std::chrono::seconds kCauseSeenWithin{6};

std::atomic<std::int64_t> last_cause_ms{0};
std::atomic<bool> are_causes_monitored{false};

}  // namespace

void note_cause() {
  last_cause_ms = now_ms();
}

void set_causes_monitored(bool are_monitored) {
  note_cause();
  are_causes_monitored = are_monitored;
}

CallTimer::CallTimer() : began_ms_(now_ms()) {}

void CallTimer::require_cause_if_late(const std::string& what) const {
  const std::int64_t took_ms = now_ms() - began_ms_;
  if (took_ms < kLateAfterMs || !are_causes_monitored) return;
  require(eventually([this] { return last_cause_ms >= began_ms_ - kRecoveryMs; }, kCauseSeenWithin),
          "nothing in the cluster's state explains a wait of " + std::to_string(took_ms) +
              " ms: " + what);
}

}  // namespace cairn::stress
