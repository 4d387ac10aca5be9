// Tracks the recent load of each user or address on this node, in a table of bounded size.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "cairn/kv/limits.h"
#include "kv/command/requests/traits.h"
#include "kv/node/limits/meter.h"

namespace cairn::kv {

inline constexpr std::size_t kLanes = 3;

/// The fields of Allowance.
enum class Limit : std::uint8_t {
  kRequestsPerSecond,
  kBytesPerSecond,
  kRequestsUnderWay,
  kBytesUnderWay,
  kWaitsUnderWay,
};
inline constexpr std::array kLimitNames{"requests_per_second", "bytes_per_second",
                                        "requests_under_way", "bytes_under_way", "waits_under_way"};
inline constexpr std::array kLimitFields{
    &Allowance::requests_per_second, &Allowance::bytes_per_second, &Allowance::requests_under_way,
    &Allowance::bytes_under_way, &Allowance::waits_under_way};

struct Charge {
  Lane lane = Lane::kData;
  std::uint64_t bytes = 0;
  bool is_admitted = false;  // a further step of an admitted call; see CallTerms
};

/// A limit that a request exceeds, and the time after which the request may try again.
struct Excess {
  Limit limit = Limit::kRequestsPerSecond;
  Meter::Time wait{0};
};

class Account {
 public:
  /// `allowance` must outlive the account.
  explicit Account(const Allowance& allowance) : allowance_(allowance) {}

  /// Returns the limit that holds the request up longest, if any does.
  [[nodiscard]] std::optional<Excess> excess(const Charge& charge, Meter::Time now) const;
  /// Says whether end() must follow each begin().
  [[nodiscard]] bool follows_requests() const;
  void begin(const Charge& charge, Meter::Time now);
  void end(const Charge& charge, std::uint64_t answer_bytes, Meter::Time now);
  /// Says whether the account is the same as a new one, and so can be dropped.
  [[nodiscard]] bool is_at_rest(Meter::Time now) const;

 private:
  struct Use {
    Meter requests, bytes;
    std::uint64_t under_way = 0, bytes_under_way = 0;
  };

  const Allowance& allowance_;
  std::array<Use, kLanes> lanes_{};
};

/// A bounded table of accounts. Idle accounts are dropped as others are opened. When the table is
/// full, the least recently used account is forgotten, so a burst of new callers causes no
/// refusals. The index is a tree and not a hash table, because clients choose the keys.
class Accounts {
 public:
  using Key = std::array<std::uint8_t, 16>;

  Accounts(const Allowance& allowance, std::size_t size_max)
      : allowance_(allowance), size_max_(size_max) {}
  Accounts(const Accounts&) = delete;
  Accounts& operator=(const Accounts&) = delete;

  /// Says whether the allowance has any limit.
  [[nodiscard]] bool limits() const;
  [[nodiscard]] const Allowance& allowance() const { return allowance_; }
  void set_allowance(const Allowance& allowance) { allowance_ = allowance; }
  [[nodiscard]] std::shared_ptr<Account> of(const Key& key, Meter::Time now);
  [[nodiscard]] std::size_t size() const { return index_.size(); }
  /// Returns how many accounts were evicted before they had become idle.
  [[nodiscard]] std::uint64_t forgotten() const { return forgotten_; }

 private:
  using Order = std::list<std::pair<Key, std::shared_ptr<Account>>>;

  void make_room(Meter::Time now);

  Allowance allowance_;
  const std::size_t size_max_;
  Order order_;  // most recently used first
  std::map<Key, Order::iterator> index_;
  std::uint64_t forgotten_ = 0;
};

}  // namespace cairn::kv
