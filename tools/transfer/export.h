// Reads a prefix at one moment into JSON lines.
#pragma once

#include <cstdint>
#include <string>

#include "tools/transfer/session.h"
#include "tools/transfer/spool.h"

namespace cairn::tools::transfer {

struct ExportOptions {
  std::string prefix;
  std::string past;  // the list's parameter that names a moment, as in "at=-10m"; empty: now
  bool allow_partial = false;
};

struct Export {
  Spool lines;
  std::uint64_t keys = 0;
  std::uint64_t revision = 0;
  std::uint64_t unknown_ttls = 0;  // keys that may have a ttl which the cluster does not show
};

/// Returns only a whole export, so that no reader can take a part of one for all of it.
[[nodiscard]] Export read_export(Session& session, const ExportOptions& options);

}  // namespace cairn::tools::transfer
