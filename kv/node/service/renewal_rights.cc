#include "kv/node/service/renewal_rights.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <variant>

#include "kv/command/codec/lease_id.h"
#include "kv/command/requests/data_requests.h"
#include "kv/node/service/read/lease_lists.h"
#include "kv/node/service/requests.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kRenewableLeasesKept = 16'384;

/// Says whether the user granted the lease. The answer is no if the granter is not recorded.
void ask_if_granted_by(Services& parts, LeaseId id, std::uint64_t user, Timeout timeout,
                       Callback<bool>&& done) {
  const Caller judged;
  dispatch_request(
      parts, LeaseListRequest{.limit = 1, .cursor = lease_cursor_after(id - 1), .timeout = timeout},
      {judged}, [id, user, done = std::move(done)](const Result<Reply>& reply) {
        if (!reply) return done(reply.error());
        const auto is_theirs = [id, user](const ListedLease& lease) {
          return lease.id == id && lease.granted_by == user;
        };
        done(std::ranges::any_of(std::get<LeaseList>(*reply).leases, is_theirs));
      });
}

/// Says whether a client may have chosen this id. Such an id may later name another user's lease,
/// whereas the ids that the store makes never recur.
bool looks_chosen(LeaseId id, const Routes& routes) {
  constexpr LeaseId kLowestMade = LeaseId{1} << 48;
  return routes.partitions() == 1 && (home_of(id) != 0 || id < kLowestMade || id > INT64_MAX);
}

}  // namespace

bool needs_look_at_keys(const LeaseRequest& asked, const Principal& user) {
  return asked.action == LeaseRequest::Action::kKeepAlive && !user.leasable.covers({}) &&
         !user.renewable.contains(asked.id);
}

void renew_if_allowed(Services& parts, LeaseRequest&& asked,
                      const std::shared_ptr<const Principal>& user, Callback<Reply>&& done) {
  const LeaseId id = asked.id;
  const Timeout timeout = asked.timeout;
  const auto left = [&parts, deadline = parts.ticker.deadline_of(timeout)] {
    return std::max<Micros>(deadline - parts.runtime.now(), std::chrono::milliseconds{1});
  };
  const auto renew = [&parts, asked = std::move(asked), user, left, done](bool for_good) {
    if (user->renewable.size() >= kRenewableLeasesKept) user->renewable.clear();
    if (for_good && !looks_chosen(asked.id, parts.routes)) user->renewable.insert(asked.id);
    LeaseRequest allowed = asked;
    allowed.timeout = left();
    const Caller judged;
    dispatch_request(parts, std::move(allowed), {judged}, Callback<Reply>(done));
  };
  auto inspected = [&parts, id, user, left, renew, done](const Result<Lease>& lease) {
    if (!lease) return done(lease.error());
    const auto leasable = [&user](const std::string& key) { return user->leasable.contains(key); };
    if (lease->keys.empty() || lease->more || std::ranges::any_of(lease->keys, leasable))
      return renew(!lease->keys.empty());
    ask_if_granted_by(parts, id, user->id, left(), [user, renew, done](const Result<bool>& own) {
      if (!own) return done(own.error());
      if (*own) return renew(true);
      done(Error(Errc::kForbidden,
                 "the user " + user->name +
                     " lacks the right `lease` on a key of this lease, and is not recorded as its "
                     "granter (a lease from before access control has none): grant a new lease"));
    });
  };
  parts.leases.answer({.id = id, .timeout = timeout}, std::move(inspected));
}

}  // namespace cairn::kv
