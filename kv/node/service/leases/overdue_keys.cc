#include "kv/node/service/leases/overdue_keys.h"

#include <chrono>
#include <string_view>
#include <utility>

#include "kv/command/codec/builders.h"
#include "kv/command/requests/range_rules.h"
#include "kv/engine/leases/lease_reader.h"
#include "kv/node/replica/read/read_routing.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr Micros kLookAgainAfter = std::chrono::milliseconds{10};

}  // namespace

bool OverdueKeys::exist() const {
  return storage_.has_engine() && storage_.engine().leases().hides_expired();
}

void OverdueKeys::clear(const std::shared_ptr<const Command>& command, Micros deadline,
                        const Callback<void>& done) {
  if (auto refused = calls_.refuse_now()) return done(std::move(*refused));
  if (!exist()) return done({});
  if (runtime_.now() >= deadline)
    return done(overloaded("keys that expired while the store was closed are being removed"));
  const auto again = [=, this](Micros pause) {
    calls_.pause(pause, [=, this](const Result<void>& paused) {
      paused ? clear(command, deadline, done) : done(paused);
    });
  };
  if (is_range_txn(*command)) return again(kLookAgainAfter);  // It has no footprint.
  for (const raft::GroupId group : groups_with_keys(routes_.map(), 0)) {
    const auto is_here = [&](std::string_view key) { return routes_.group_of(key) == group; };
    auto overdue = storage_.engine().leases().overdue(group, *command, is_here);
    if (!overdue) return done(Error(Errc::kIo, overdue.error().message()));
    if (overdue->has_lease) return again(kLookAgainAfter);
    if (overdue->removal.operations().empty()) continue;
    WriteOptions none;
    return writes_.submit(group, batch_command(std::move(overdue->removal), none), deadline,
                          [again](const Result<Answer>& removed) {
                            again(removed && !removed->error ? Micros{0} : kLookAgainAfter);
                          });
  }
  done({});
}

}  // namespace cairn::kv
