// What each AuthRequest does to a policy and what it answers, as a pure function. Partitions apply
// only the records that result, so these rules may change without a feature level.
#pragma once

#include <cstdint>
#include <optional>

#include "cairn/kv/auth.h"
#include "cairn/kv/error.h"
#include "kv/command/codec/policy.h"
#include "kv/node/access/principal.h"

namespace cairn::kv {

struct Editor {
  /// The user who asks, or null for a caller who may do everything.
  const Principal* user = nullptr;
  std::uint64_t now_ms = 0;
  Secret fresh_token{};  // for the actions that make a token
};

struct Edited {
  Policy policy;  // has a higher revision if and only if `reply.changed` is set
  AuthState reply;
};

[[nodiscard]] bool makes_token(AuthRequest::Action action);
/// Applies an action that changes the policy (is_change()). Rights must already be checked.
[[nodiscard]] Result<Edited> edit_policy(const Policy& before, const AuthRequest& asked,
                                         const Editor& editor);
/// Answers a read-only action, which is one for which is_change() is false.
[[nodiscard]] Result<AuthState> read_policy(const Policy& policy, const AuthRequest& asked,
                                            const Principal* user);
/// Returns when the last token of any administrator expires, or 0 if no such token is left.
[[nodiscard]] std::uint64_t administrators_end_ms(const Policy& policy, std::uint64_t now_ms);

}  // namespace cairn::kv
