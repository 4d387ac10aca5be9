// Which hosts and origins a request may name: the guard against DNS rebinding and foreign pages.
// For one thread.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::http {

enum class HostVerdict { kAllowed, kForeign, kMalformed };

class HostPolicy {
 public:
  /// `addresses`: what this server and its like are reached at, "host:port", as far as it is known
  /// now; their hosts are allowed too. Asked only about a host that is not known otherwise.
  using Addresses = std::function<std::vector<std::string>()>;
  /// Says whether the server's own certificate has a name, which is then allowed too.
  using IsCertified = std::function<bool(std::string_view)>;
  HostPolicy(std::vector<std::string> hosts, std::vector<std::string> origins,
             Addresses addresses = {}, IsCertified is_certified = {});

  /// `host` is the value of Host: an IP literal, "localhost" or a configured name, with or without
  /// a port.
  [[nodiscard]] HostVerdict host(std::string_view host) const;
  /// `origin` is the value of Origin. A page of this very host may; others if configured.
  [[nodiscard]] bool origin_allowed(std::string_view origin, std::string_view host) const;

 private:
  [[nodiscard]] HostVerdict judge(std::string_view host) const;
  [[nodiscard]] bool is_own(std::string_view name) const;

  Addresses addresses_;
  IsCertified is_certified_;
  std::vector<std::string> hosts_;    // lower case
  std::vector<std::string> origins_;  // lower case
  mutable std::string last_allowed_;  // clients repeat themselves
};

/// "db.example" of "db.example:8001", "::1" of "[::1]:8001".
[[nodiscard]] std::string_view host_name(std::string_view host) noexcept;

/// Why no request could ever have this name, or be sent by a page of this origin, as somebody wrote
/// it into ServerOptions. None: one could.
[[nodiscard]] std::optional<std::string> host_fault(std::string_view name);
[[nodiscard]] std::optional<std::string> origin_fault(std::string_view origin);

/// ASCII case only.
[[nodiscard]] inline bool equal_no_case(std::string_view a, std::string_view b) noexcept {
  constexpr auto kLower = [](char c) { return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c; };
  return a.size() == b.size() && (a == b || std::ranges::equal(a, b, {}, kLower, kLower));
}

}  // namespace cairn::http
