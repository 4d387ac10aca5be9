// A data directory is for its owner alone, also one that somebody else has made (hazard A9).
#pragma once

#include "cairn/kv/options.h"

namespace cairn::kv {

/// Takes all rights to the directory from its group and from others, or warns that it cannot.
void make_directory_private(const Options& options);

}  // namespace cairn::kv
