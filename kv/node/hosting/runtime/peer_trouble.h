// The values of PeerStatus::trouble for which the log has advice of its own.
#pragma once

namespace cairn::kv {

inline constexpr const char* kPeerHasNotAdmitted = "it runs, but has not admitted this node";

}  // namespace cairn::kv
