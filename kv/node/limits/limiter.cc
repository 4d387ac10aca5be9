#include "kv/node/limits/limiter.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstring>
#include <memory>
#include <string>
#include <utility>

#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

Accounts::Key key_of_user(std::uint64_t principal) {
  Accounts::Key key{};
  std::memcpy(key.data(), &principal, sizeof principal);
  return key;
}

Error too_much(const char* subject, const Excess& excess) {
  constexpr std::array kWords{"requests a second", "bytes a second", "requests in flight",
                              "bytes in flight", "watches and waits"};
  static_assert(kWords.size() == kLimitNames.size());
  const auto wait_ms = std::chrono::ceil<std::chrono::milliseconds>(excess.wait).count();
  return try_again(Errc::kOverloaded,
                   std::string(subject) + " at the limit of " +
                       kWords[static_cast<std::size_t>(excess.limit)] + " on this node",
                   static_cast<std::uint32_t>(std::min<std::int64_t>(wait_ms, UINT32_MAX)));
}

}  // namespace

std::optional<Lane> lane_of(const Intent& what) {
  using Kind = Intent::Kind;
  // Backup pieces are never limited: a refusal would break off a backup that was admitted.
  if (what.kind == Kind::kBackupPiece) return std::nullopt;
  if (what.request != nullptr) return lane_of(*what.request);
  switch (what.kind) {
    case Kind::kWrite:
    case Kind::kRemovePrefix:
    case Kind::kGet:
    case Kind::kScan:
    case Kind::kView:
      return Lane::kData;
    default:
      return Lane::kControl;
  }
}

Limiter::Limiter(const LimitOptions& options, const net::Clock& clock)
    : clock_(clock),
      ipv6_prefix_bits_(options.ipv6_prefix_bits),
      users_{"user", "this user is", {options.per_user, options.callers_max}},
      addresses_{"address", "this address is", {options.per_address, options.callers_max}},
      anonymous_{"anonymous", "this address is", {options.per_address, options.callers_max}},
      failed_logins_{"failed_login",
                     "the credentials are refused, and this address's failed logins are",
                     {{options.failed_logins_per_second}, options.callers_max}} {
  set_limits(options);
}

void Limiter::set_limits(const LimitOptions& options) {
  users_.accounts.set_allowance(options.per_user);
  addresses_.accounts.set_allowance(options.per_address);
  anonymous_.accounts.set_allowance(options.per_address);
  failed_logins_.accounts.set_allowance({options.failed_logins_per_second});
  exempt_.clear();
  for (const std::string& text : options.exempt_addresses)
    if (const auto network = net::parse_ip_network(text)) exempt_.push_back(*network);
}

std::optional<Accounts::Key> Limiter::key_of(std::string_view address, bool exempts) const {
  const std::optional<net::IpAddress> ip = net::parse_ip_address(address);
  if (!ip) return std::nullopt;
  const auto has_it = [&ip](const net::IpNetwork& network) { return network.contains(*ip); };
  if (exempts && std::any_of(exempt_.begin(), exempt_.end(), has_it)) return std::nullopt;
  return net::is_ipv4(*ip) ? *ip : net::leading_bits(*ip, ipv6_prefix_bits_);
}

RequestObserver::Verdict Limiter::before(const RequestInfo& request) {
  const bool failed = request.wrong_credentials && failed_logins_.accounts.limits();
  if (!failed && !limits_requests()) return {};
  const std::optional<Lane> lane = failed ? Lane::kData : lane_of(request.what);
  if (!lane || (request.administrator && *lane == Lane::kControl)) return {};
  const Charge charge{*lane, request.bytes, request.who.terms.is_admitted};
  const Meter::Time now = clock_.monotonic();

  const bool is_user = request.principal != 0 && !request.wrong_credentials;
  Scope& by_address = failed ? failed_logins_ : is_user ? addresses_ : anonymous_;
  const std::array scopes{&users_, &by_address};
  std::array<std::shared_ptr<Account>, 2> accounts;
  if (is_user && users_.accounts.limits())
    accounts[0] = users_.accounts.of(key_of_user(request.principal), now);
  // A user's control requests skip the address's limit, so that others at the same address cannot
  // keep the user from renewing leases or administering.
  const bool counts_alone = is_user && *lane == Lane::kControl;
  if (by_address.accounts.limits() && !counts_alone)
    if (const auto key = key_of(request.address, !failed))
      accounts[1] = by_address.accounts.of(*key, now);

  std::optional<Excess> longest;
  Scope* in_the_way = nullptr;
  for (std::size_t i = 0; i < accounts.size(); ++i) {
    const auto excess = accounts[i] ? accounts[i]->excess(charge, now) : std::nullopt;
    if (!excess || (longest && longest->wait >= excess->wait)) continue;
    longest = excess;
    in_the_way = scopes[i];
  }
  if (longest) {
    ++in_the_way->refused[static_cast<std::size_t>(longest->limit)];
    return {.refusal = too_much(in_the_way->subject, *longest)};
  }

  for (std::shared_ptr<Account>& account : accounts) {
    if (account) account->begin(charge, now);
    if (account && !account->follows_requests()) account.reset();
  }
  if (!accounts[0] && !accounts[1]) return {};
  return {.after = [this, accounts = std::move(accounts), charge](const ResponseInfo& end) {
    for (const std::shared_ptr<Account>& account : accounts)
      if (account) account->end(charge, end.bytes, clock_.monotonic());
  }};
}

}  // namespace cairn::kv
