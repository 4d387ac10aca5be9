// What was counted in a phase.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "tools/bench/measure/backlog.h"
#include "tools/bench/measure/series.h"
#include "tools/bench/workloads/work.h"
#include "tools/lib/histogram.h"

namespace cairn::tools::bench {

/// For each endpoint that has no connection, the last thing that went wrong with it.
using DeadEndpoints = std::map<std::string, std::string>;

/// The load that a phase has really applied.
struct AppliedLoad {
  std::size_t clients = 0;
  std::size_t slots = 0;        // the operations that they may have in flight
  std::size_t connections = 0;  // the most that were open at once
  std::size_t connections_asked = 0;
  std::size_t threads = 0;
  DeadEndpoints dead_endpoints{};
};

/// Says whether a server refuses with this error code what is over its limits.
[[nodiscard]] bool is_overload(const std::string& code);

struct Tally {
  std::uint64_t operations = 0;  // ended, well or ill
  std::uint64_t errors = 0;
  std::uint64_t late = 0;       // ended well, but after the end of a closed loop
  std::uint64_t absent = 0;     // gets of keys that are not there
  std::uint64_t items = 0;      // that scans returned
  std::uint64_t conflicts = 0;  // attempts of transactions whose conditions did not hold
  std::uint64_t not_sent = 0;   // due in an open loop that was too far behind
  std::uint64_t put_off = 0;    // failures outside a measurement, after which it was tried again
  AppliedLoad applied;
  std::map<std::string, std::uint64_t> errors_by_code;
  std::map<std::string, std::string> details_by_code;    // what a server has first said of each
  std::map<std::string, std::uint64_t> errors_by_fault;  // of --chaos, as it was given
  std::vector<std::uint64_t> jobs_by_endpoint;
  Histogram latency;  // from due to end, in nanoseconds; of those that ended well
  Histogram service;  // from begin to end
  std::array<Histogram, kKinds> by_kind;  // as latency
  Histogram failing;                      // from due to end, of those that ended ill
  Clock::duration failing_service{0};     // their sum from begin to end
  Series series;
  Backlog backlog;
  WriteTimes writes;
  std::vector<std::uint64_t> lost;  // of a verification: some keys that lost their last write
  std::uint64_t next_insert = 0;    // the first key that was not inserted; 0: there were none
  Clock::time_point first = Clock::time_point::max();  // begin of the phase
  Clock::time_point last = Clock::time_point::min();   // end of its last operation

  static constexpr std::size_t kLostMax = 10;

  void merge(const Tally& other);
  [[nodiscard]] double seconds() const;
  [[nodiscard]] double per_second() const;  // operations that ended well within seconds()
  /// Returns the mean number of operations that were sent and not answered yet (Little's law).
  [[nodiscard]] double in_flight() const;
  /// The ramp's rule: says whether all that was due was sent, and 95 % of this rate succeeded.
  [[nodiscard]] bool reaches(double offered) const;
  /// Returns how many seconds after its schedule an open loop of this rate ended.
  [[nodiscard]] double seconds_behind(double offered) const;
  /// Says whether all that was due was sent, and 95 % of it succeeded.
  [[nodiscard]] bool is_complete() const;
  /// Says whether it is complete, and no backlog was left.
  [[nodiscard]] bool keeps_up_with(double offered) const;
  /// Returns "822 of 901 operations failed with overloaded".
  [[nodiscard]] std::string errors_text() const;
  /// Returns each code with its count, and with what the server has said of it, and then the
  /// faults.
  [[nodiscard]] std::string causes_text() const;
  [[nodiscard]] const Histogram& of(Kind kind) const {
    return by_kind[static_cast<std::size_t>(kind)];
  }
  [[nodiscard]] WriteTimes::Gap longest_write_gap() const;
};

}  // namespace cairn::tools::bench
