// Where the time of a run went: the first limit that explains its rate, in words.
#pragma once

#include <string>
#include <vector>

#include "tools/bench/measure/server_history.h"
#include "tools/bench/measure/tally.h"

namespace cairn::tools::bench {

/// A thread of a node, or the log's disk, as a share of the time (0 .. 1).
struct StageUse {
  std::string node;
  std::string stage;  // "loop" "log" "apply" "read" "background"
  double share = 0;
  std::string detail;  // "1240 syncs a second, 0.71 ms each"
};

struct Bottleneck {
  std::string verdict;  // one line
  std::string limit;    // the same for an open loop that has failed its targets: never "none"
  std::vector<StageUse> stages;
  /// The server's own means, in nanoseconds; 0: not told.
  double request = 0;  // http_request_duration_seconds
  double round = 0;    // consensus_round_duration_seconds
  double sync = 0;     // a write and sync of the log
};

struct ClientUse {
  double share = 0;         // of its threads' time on a processor, 0 .. 1
  bool in_process = false;  // the store runs in it: then the share is of the calling thread
  unsigned cores = 1;
  bool same_machine = false;
  double cpu = 0;            // processors' worth that the client used
  double machine_share = 0;  // of its processors' time that all programs used; 0: not known
  double unloaded = 0;    // the least median service time of earlier steps, in nanoseconds; 0: none
  double link_share = 0;  // of --link-rate that the written keys and values take
  double link_round_trip = 0;  // of --link, in nanoseconds
};

constexpr double kClientLimit = 0.8;

/// `offered` is the rate of an open loop, or 0.
[[nodiscard]] Bottleneck find_bottleneck(const std::vector<Span>& spans, const Tally& tally,
                                         double offered, const ClientUse& client);

}  // namespace cairn::tools::bench
