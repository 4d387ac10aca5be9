// Load over etcd's gRPC API, on etcd or on Cairn.
#pragma once

#include <vector>

#include "tools/bench/drivers/load_loop.h"
#include "tools/lib/client/http_message.h"

namespace cairn::tools::bench {

/// `stamps`: a get tells what it has read.
/// In a build without gRPC the loops fail to open, and say what is missing.
[[nodiscard]] LoopMaker grpc_loops(const Work& work, bool stamps, std::vector<Endpoint> endpoints,
                                   Clock::duration timeout);

}  // namespace cairn::tools::bench
