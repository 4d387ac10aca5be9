// Enforces the Allowance of each user and each address (docs/limits.md). It sees requests at the
// gate, so it covers every protocol. A request that it refuses is charged to nobody.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "cairn/kv/limits.h"
#include "kv/node/access/observer.h"
#include "kv/node/limits/accounts.h"
#include "net/clock.h"
#include "net/ip_network.h"

namespace cairn::kv {

/// Returns the request's rate-limit class, or nullopt if the request is never limited.
[[nodiscard]] std::optional<Lane> lane_of(const Intent& what);

/// Only the event loop uses this class.
class Limiter final : public RequestObserver {
 public:
  /// The accounts of one kind of caller.
  struct Scope {
    const char* name;     // the label in metrics
    const char* subject;  // the start of a refusal's message
    Accounts accounts;
    std::array<std::uint64_t, kLimitNames.size()> refused{};
  };

  /// `options` have been validated.
  Limiter(const LimitOptions& options, const net::Clock& clock);
  /// Updates the allowances and the exempt addresses. What callers have used stays counted.
  void set_limits(const LimitOptions& options);

  /// Says whether requests other than those with wrong credentials can be refused.
  [[nodiscard]] bool limits_requests() const {
    return users_.accounts.limits() || addresses_.accounts.limits();
  }
  [[nodiscard]] Verdict before(const RequestInfo& request) override;
  /// The embedding program has neither a user nor an address, so it has no limit.
  [[nodiscard]] bool must_see_reads(Caller::Kind caller) const override {
    return caller != Caller::Kind::kProgram;
  }
  [[nodiscard]] std::array<const Scope*, 4> scopes() const {
    return {&users_, &addresses_, &anonymous_, &failed_logins_};
  }

 private:
  /// Returns the account key of an address, or nullopt if it is exempt or is not an IP address.
  [[nodiscard]] std::optional<Accounts::Key> key_of(std::string_view address, bool exempts) const;

  const net::Clock& clock_;
  const unsigned ipv6_prefix_bits_;
  std::vector<net::IpNetwork> exempt_;
  Scope users_;
  // Callers without credentials, or with wrong ones, have separate accounts, so they never use up
  // the allowance of the users at their address.
  Scope addresses_, anonymous_, failed_logins_;
};

}  // namespace cairn::kv
