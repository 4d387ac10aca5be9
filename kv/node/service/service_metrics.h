// The metrics of the components that serve requests.
#pragma once

#include "kv/node/hosting/runtime/samples.h"
#include "kv/node/service/services.h"

namespace cairn::kv {

void add_service_metrics(const Services& parts, Samples& out);

}  // namespace cairn::kv
