// Checks for the gate whether a caller may do something, by the node's copy of the policy. A
// connection's principal is worked out once for each revision, so a request costs no hash and no
// allocation here.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "cairn/kv/error.h"
#include "kv/node/access/caller.h"
#include "kv/node/access/intent.h"
#include "kv/node/access/policy_copy.h"
#include "kv/node/access/principal.h"

namespace cairn::kv {

/// Authenticates and authorizes callers. Only the event loop uses this class.
class Rights {
 public:
  /// Counts the refusals that callers were given.
  struct Counters {
    std::array<std::uint64_t, static_cast<std::size_t>(AuthStatus::kRevoked) + 1> by_status{};
    std::uint64_t judged_again = 0;
  };

  Rights(PolicyCopy& copy, std::function<std::uint64_t()> date_ms)
      : copy_(copy), date_ms_(std::move(date_ms)) {}

  using Judge = std::function<std::optional<Error>(const Intent&, const Caller&)>;
  /// Sets the function that authorizes clients and guests while this node has no policy.
  void judge_without_policy(Judge judge) { stand_in_ = std::move(judge); }

  /// Returns the principal of a client or guest. The reference is valid until the next call.
  [[nodiscard]] const std::shared_ptr<const Principal>& principal_of(const Caller& who);
  [[nodiscard]] AuthStatus status_of(const Principal& principal) const {
    return principal.token_id != 0 ? principal.status_at(date_ms_()) : principal.status;
  }
  [[nodiscard]] bool shows_wrong_credentials(const Caller& who) {
    return who.is_outsider() && status_of(*principal_of(who)) > AuthStatus::kMissing;
  }
  /// Returns kUnauthenticated or kForbidden, or nullopt. The program and peers may do everything.
  [[nodiscard]] std::optional<Error> refuse(const Intent& what, const Caller& who);
  /// Counts `error`, which a caller was given, if it is a refusal about rights.
  void count(const Error& error, const Caller& who);
  void count_judged_again() { ++counters_.judged_again; }

  [[nodiscard]] const Counters& counters() const { return counters_; }
  [[nodiscard]] PolicyCopy& copy() { return copy_; }
  [[nodiscard]] std::uint64_t date_ms() const { return date_ms_(); }

 private:
  PolicyCopy& copy_;
  const std::function<std::uint64_t()> date_ms_;
  Judge stand_in_;
  Login nobody_{Credentials()};  // for callers without a login
  Counters counters_;
};

/// Returns the user id and policy revision to attach to this principal's commands.
[[nodiscard]] AuthStamp auth_stamp_of(const Principal& principal);
[[nodiscard]] inline bool is_about_rights(const Error& error) {
  return error.code == Errc::kUnauthenticated || error.code == Errc::kForbidden;
}

}  // namespace cairn::kv
