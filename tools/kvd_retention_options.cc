// kvd's flags for what a node keeps of the past: history, events and slow requests.
#include <vector>

#include "cairn/kv/option_ranges.h"
#include "tools/kvd.h"

namespace cairn::tools {

std::vector<Setting> kvd_retention_settings() {
  using Kind = Setting::Kind;
  namespace ranges = kv::option_ranges;
  return {
      {.name = "history",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "0",
       .help = "how far back the past can be read, until kvctl history changes it; 0: off",
       .min = ranges::kHistory.min,
       .max = ranges::kHistory.max},
      {.name = "history-bytes-max",
       .kind = Kind::kBytes,
       .argument = "SIZE",
       .fallback = "1GiB",
       .help = "old items kept in a partition",
       .min = ranges::kHistoryBytesMax.min,
       .max = ranges::kHistoryBytesMax.max},
      {.name = "watch-window",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "10m",
       .help = "how long events are kept for watches that resume",
       .min = ranges::kWatchWindow.min,
       .max = ranges::kWatchWindow.max},
      {.name = "watch-bytes-max",
       .kind = Kind::kBytes,
       .argument = "SIZE",
       .fallback = "1GiB",
       .help = "events that this node keeps for watches",
       .min = ranges::kWatchBytesMax.min,
       .max = ranges::kWatchBytesMax.max},
      {.name = "slow-request",
       .kind = Kind::kDuration,
       .argument = "TIME",
       .fallback = "100ms",
       .help = "requests that take longer are kept at /v1/debug/slow; 0: none",
       .min = ranges::kSlowRequest.min,
       .max = ranges::kSlowRequest.max},
      {.name = "watchers-max",
       .kind = Kind::kNumber,
       .argument = "N",
       .fallback = "10000",
       .help = "watchers at one time",
       .min = ranges::kWatchersMax.min,
       .max = ranges::kWatchersMax.max},
  };
}

void read_kvd_retention(const Settings& settings, kv::Options& store) {
  store.history = settings.duration("history");
  store.history_bytes_max = settings.number("history-bytes-max");
  store.watch_window = settings.duration("watch-window");
  store.watch_bytes_max = settings.number("watch-bytes-max");
  store.watchers_max = settings.number("watchers-max");
  store.slow_request = settings.duration("slow-request");
}

}  // namespace cairn::tools
