// One run, judged; and many of them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/lab/protocol.h"
#include "tools/lab/record.h"

namespace cairn::lab {

struct RunOptions {
  Overrides overrides;
  Slip slip;                           // the mistake that is on
  std::vector<const Oracle*> oracles;  // empty: what the protocol promises
  bool film = false;                   // keep all messages
};

struct Broken {
  const Oracle* promise = nullptr;
  Finding finding;
};

struct Judged {
  Record record;
  std::optional<Broken> broken;     // the first promise that does not hold
  std::optional<Broken> undecided;  // a promise that its oracle could not decide
  int slips = 0;                    // how often the protocol asked for the mistake
  /// find_smallest(): what the right protocol would have sent at the moment of the mistake.
  std::vector<MessageRecord> missing;
};

[[nodiscard]] Judged run(const Protocol& protocol, std::uint64_t seed, const RunOptions& options);

/// The first seed of [first, last] whose run breaks a promise; none: all hold.
[[nodiscard]] std::optional<std::uint64_t> first_broken(const Protocol& protocol,
                                                        std::uint64_t first, std::uint64_t last,
                                                        const RunOptions& options);

}  // namespace cairn::lab
