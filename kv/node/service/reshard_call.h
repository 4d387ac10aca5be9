// Answers a ReshardRequest at the node that got it. This node makes the plan, and the leader of the
// metadata group records the requested number of partitions.
#pragma once

#include "cairn/kv/members.h"
#include "kv/node/service/services.h"

namespace cairn::kv {

void answer_reshard(Services& parts, const ReshardRequest& asked, Callback<ReshardPlan> done);

}  // namespace cairn::kv
