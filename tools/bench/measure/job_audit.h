// --verify for a queue. Finishing job n adds job n + --keys, so the jobs form --keys chains, and
// each chain must have exactly one job in the store. Any thread may call it.
#pragma once

#include <cstdint>
#include <vector>

#include "tools/bench/workloads/work.h"
#include "wal/port/mutex.h"

namespace cairn::tools::bench {

struct JobFindings {
  std::uint64_t finished = 0;
  std::uint64_t repeated = 0;  // times that a job was claimed or finished after it was finished
  std::uint64_t shared = 0;    // times that a job had two valid claims
};

class JobAudit {
 public:
  explicit JobAudit(const Work& work) : ttl_(work.claim_ttl()), chains_(work.keys) {
    for (std::uint64_t job = 0; job < work.keys; ++job) chains_[job].job = job;
  }

  /// Takes the finish that is about to be sent, and the time at which its claim was asked for.
  void claimed(const Operation& finish, Clock::time_point asked, Clock::time_point now);
  void finished(const Operation& finish);

  /// Returns the last job that is known of each chain. It or its successor must be in the store.
  [[nodiscard]] std::vector<std::uint64_t> last_jobs() const;
  enum class Fate : std::uint8_t { kWaiting, kClaimed, kFinished };
  /// The successor of a last job counts as waiting.
  [[nodiscard]] Fate fate_of(std::uint64_t job) const;
  [[nodiscard]] JobFindings findings() const;

 private:
  struct Chain {
    std::uint64_t job = 0;
    std::uint64_t receipt = 0;        // of its newest claim
    Clock::time_point valid_until{};  // That claim cannot expire earlier.
    Fate fate = Fate::kWaiting;
  };

  const Clock::duration ttl_;
  mutable port::Mutex mutex_;
  std::vector<Chain> chains_ CAIRN_GUARDED_BY(mutex_);
  JobFindings findings_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::tools::bench
