#include "kv/node/limits/accounts.h"

#include <algorithm>
#include <chrono>
#include <iterator>

namespace cairn::kv {
namespace {

/// The wait that is suggested when too many requests are in flight, since nobody knows when one
/// will end.
constexpr Meter::Time kUnderWayPause = std::chrono::milliseconds{100};
/// How many old accounts are checked for removal when an account is opened. Checking several lets
/// the table shrink after a burst.
constexpr int kAccountsVisitedPerOpening = 4;

}  // namespace

std::optional<Excess> Account::excess(const Charge& charge, Meter::Time now) const {
  const Use& use = lanes_[static_cast<std::size_t>(charge.lane)];
  Excess longest;
  const auto consider = [&longest](Limit limit, Meter::Time wait) {
    if (wait > longest.wait) longest = {limit, wait};
  };
  const auto consider_total = [&consider](Limit limit, std::uint64_t total, std::uint64_t most) {
    if (most != 0 && total > most) consider(limit, kUnderWayPause);
  };
  if (!charge.is_admitted) {
    consider(Limit::kRequestsPerSecond,
             use.requests.wait_for(1, allowance_.requests_per_second, now));
    // Count at least one byte, so a request without bytes, such as a list of all keys, waits too.
    consider(Limit::kBytesPerSecond, use.bytes.wait_for(std::max<std::uint64_t>(charge.bytes, 1),
                                                        allowance_.bytes_per_second, now));
  }
  if (charge.lane == Lane::kWait) {
    consider_total(Limit::kWaitsUnderWay, use.under_way + 1, allowance_.waits_under_way);
  } else if (use.under_way != 0 && !charge.is_admitted) {  // A lone request may have any size.
    consider_total(Limit::kRequestsUnderWay, use.under_way + 1, allowance_.requests_under_way);
    consider_total(Limit::kBytesUnderWay, use.bytes_under_way + charge.bytes,
                   allowance_.bytes_under_way);
  }
  return longest.wait.count() == 0 ? std::nullopt : std::optional(longest);
}

bool Account::follows_requests() const {
  return allowance_.bytes_per_second != 0 || allowance_.requests_under_way != 0 ||
         allowance_.bytes_under_way != 0 || allowance_.waits_under_way != 0;
}

void Account::begin(const Charge& charge, Meter::Time now) {
  Use& use = lanes_[static_cast<std::size_t>(charge.lane)];
  if (!charge.is_admitted) use.requests.add(1, allowance_.requests_per_second, now);
  use.bytes.add(charge.bytes, allowance_.bytes_per_second, now);
  if (!follows_requests()) return;
  ++use.under_way;
  use.bytes_under_way += charge.bytes;
}

void Account::end(const Charge& charge, std::uint64_t answer_bytes, Meter::Time now) {
  Use& use = lanes_[static_cast<std::size_t>(charge.lane)];
  use.bytes.add(answer_bytes, allowance_.bytes_per_second, now);
  --use.under_way;
  use.bytes_under_way -= charge.bytes;
}

bool Account::is_at_rest(Meter::Time now) const {
  return std::all_of(lanes_.begin(), lanes_.end(), [&](const Use& use) {
    return use.under_way == 0 && use.requests.is_empty(allowance_.requests_per_second, now) &&
           use.bytes.is_empty(allowance_.bytes_per_second, now);
  });
}

bool Accounts::limits() const {
  return allowance_.requests_per_second != 0 || Account(allowance_).follows_requests();
}

std::shared_ptr<Account> Accounts::of(const Key& key, Meter::Time now) {
  if (const auto found = index_.find(key); found != index_.end()) {
    order_.splice(order_.begin(), order_, found->second);
  } else {
    make_room(now);
    order_.emplace_front(key, std::make_shared<Account>(allowance_));
    index_.emplace(key, order_.begin());
  }
  return order_.front().second;
}

void Accounts::make_room(Meter::Time now) {
  const auto drop = [this](Order::iterator account) {
    index_.erase(account->first);
    return order_.erase(account);
  };
  auto place = order_.end();
  for (int i = 0; i < kAccountsVisitedPerOpening && place != order_.begin(); ++i)
    if ((--place)->second->is_at_rest(now)) place = drop(place);
  if (order_.size() < size_max_) return;
  drop(std::prev(order_.end()));
  ++forgotten_;
}

}  // namespace cairn::kv
