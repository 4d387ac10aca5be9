// The command line of kvlab.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/lab/protocol.h"

namespace cairn::lab {

struct Options {
  enum class Action { kHelp, kVersion, kList, kModels, kCompare, kRun } action = Action::kRun;
  std::vector<std::string> warnings;
  const Protocol* protocol = nullptr;
  std::uint64_t first = 1, last = 1;  // seeds
  bool until_broken = false;
  bool smallest = false;
  std::vector<const Protocol*> compare;
  const Mistake* mistake = nullptr;
  std::vector<const Oracle*> check;  // empty: what the protocol promises
  Overrides overrides;
  std::string report;  // path
  bool timeline = false;
  bool trace = false;
  bool background = false;  // in the trace
};

/// None: `error` says in one line what was wrong and what is possible. The protocols of `own` can
/// be named beside the lab's, and must outlive the result.
[[nodiscard]] std::optional<Options> parse_options(const std::vector<std::string>& arguments,
                                                   std::string& error,
                                                   const std::vector<Protocol>& own);

extern const char* const kHelp;

}  // namespace cairn::lab
