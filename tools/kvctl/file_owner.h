// Keeps a repair that root runs from locking the service out of its data directory.
#pragma once

#include <string>

#include "tools/kvctl/kvctl.h"

namespace cairn::tools::ctl {

/// Wraps a verb that writes into the directories that `flag` names. Its new files then get the
/// owner of their data directory, even if the verb fails. A warning says where that cannot be done.
[[nodiscard]] Verb keeping_owner(Verb verb, const std::string& flag);

}  // namespace cairn::tools::ctl
