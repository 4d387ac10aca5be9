// Answers a ReshardRequest at the node that got it. This node makes the plan, and the leader of the
// metadata group records the wish.
#pragma once

#include "cairn/kv/members.h"
#include "kv/node/node_parts.h"

namespace cairn::kv {

void answer_reshard(NodeParts& parts, const ReshardRequest& asked, Callback<ReshardPlan> done);

}  // namespace cairn::kv
