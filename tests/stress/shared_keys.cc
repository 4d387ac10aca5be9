#include "tests/stress/shared_keys.h"

#include <array>
#include <numeric>
#include <string>

#include "tests/stress/failure.h"
#include "tests/stress/reach.h"

namespace cairn::stress {
namespace {

constexpr std::size_t kAccounts = 3;

std::string account_key(std::size_t number) {
  return "0account/" + std::to_string(number);
}

/// A long transaction first reads many keys that nobody writes.
void transfer(Nodes& nodes, Dice& dice) {
  const int idle_reads = dice.one_in(8) ? 100 : 0;
  const std::size_t from = dice.below(kAccounts), to = (from + 1) % kAccounts;
  int attempts = 0;
  const auto move_one = [&](kv::Transaction& t) {
    if (++attempts > 1 && idle_reads > 0) reach("long transact repeated");
    for (int i = 0; i < idle_reads; ++i) (void)t.get("0idle/" + std::to_string(i));
    std::array<std::int64_t, kAccounts> held{};
    for (std::size_t i = 0; i < kAccounts; ++i) held[i] = t.number(account_key(i));
    require(std::reduce(held.begin(), held.end()) == 0, "the accounts do not add up");
    t.put(account_key(from), held[from] - 1).put(account_key(to), held[to] + 1);
  };
  must(insist([&] { return nodes.any(dice)->transact(move_one, {.timeout = kWaitMax / 2}); }),
       "a transfer");
}

void use_a_lease(Nodes& nodes, Dice& dice) {
  const std::string key = "0leased/" + std::to_string(dice.next());
  const kv::LeaseId lease =
      must(insist([&] { return nodes.any(dice)->grant_lease(5 * kWaitMax); }), "a grant").id;
  const auto is_there = [&] {
    return must(insist([&] { return nodes.any(dice)->get(key); }), "a get").has_value();
  };
  must(insist([&] { return nodes.any(dice)->put(key, "v", {.lease = lease}); }), "a leased put");
  must(insist([&] { return nodes.any(dice)->keep_alive(lease); }), "a keep-alive");
  require(is_there(), "a key is gone before its lease");
  // A revocation that is repeated finds no lease.
  const auto revoked = insist([&] { return nodes.any(dice)->revoke_lease(lease); });
  if (revoked || revoked.error().code != kv::Errc::kLeaseNotFound) must(revoked, "a revocation");
  require(eventually([&] { return !is_there(); }), "a key outlives its lease");
  reach("lease revoked");
}

}  // namespace

void use_shared_keys(Nodes& nodes, Dice& dice) {
  dice.one_in(8) ? use_a_lease(nodes, dice) : transfer(nodes, dice);
}

}  // namespace cairn::stress
