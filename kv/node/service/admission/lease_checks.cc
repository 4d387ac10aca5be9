#include "kv/node/service/admission/lease_checks.h"

#include <chrono>
#include <string>
#include <string_view>
#include <variant>

#include "cairn/kv/request.h"
#include "kv/command/codec/lease_command.h"
#include "kv/command/codec/lifetime_word.h"
#include "kv/command/requests/traits.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr std::chrono::hours kLockWaitMax{24};

std::optional<Error> check_lock_name(std::string_view name, const Options& limits) {
  if (name.empty()) return Error(Errc::kKeyEmpty, "the lock's name is empty");
  if (name.size() <= limits.key_bytes_max) return std::nullopt;
  return Error(Errc::kKeyTooLarge,
               "the lock's name is over " + std::to_string(limits.key_bytes_max) + " bytes");
}

std::optional<Error> check_retry_key(std::string_view key) {
  if (key.size() <= kIdempotencyKeyBytesMax) return std::nullopt;
  return Error(Errc::kBadRequest, "the idempotency key is over 256 bytes");
}

std::optional<Error> check_lease_request(const LeaseRequest& request, const Options& limits) {
  if (request.action > LeaseRequest::Action::kRevoke)
    return Error(Errc::kBadRequest, "there is no such action on a lease");
  if (auto bad = check_retry_key(request.idempotency_key)) return bad;
  if (request.action != LeaseRequest::Action::kGrant) return std::nullopt;
  if (is_ttl_word(request.id))
    return Error(Errc::kBadRequest, "the 2^32 lease ids after 2^63 are reserved: choose another");
  if (request.near.size() > limits.key_bytes_max)
    return Error(Errc::kKeyTooLarge,
                 "`near` is over " + std::to_string(limits.key_bytes_max) + " bytes");
  if (request.ttl >= kTtlMin && request.ttl <= kLeaseTtlMax) return std::nullopt;
  return Error(Errc::kBadRequest, "the ttl must be from 1 second to 10 years");
}

std::optional<Error> check_lock_request(const LockRequest& request, const Options& limits) {
  if (request.action > LockRequest::Action::kInspect)
    return Error(Errc::kBadRequest, "there is no such action on a lock");
  if (auto bad = check_lock_name(request.name, limits)) return bad;
  if (auto bad = check_retry_key(request.idempotency_key)) return bad;
  if (request.wait.count() < 0 || request.wait > kLockWaitMax)
    return Error(Errc::kBadRequest, "the wait must be from 0 to 24 hours");
  if (request.action != LockRequest::Action::kAcquire) return std::nullopt;
  if (request.token != 0)
    return Error(Errc::kBadRequest, "acquiring takes no token: to keep a lock, renew it");
  if (request.value.size() > kLockValueBytesMax)
    return Error(Errc::kTooLarge,
                 "the lock's value is over " + std::to_string(kLockValueBytesMax) + " bytes");
  if (request.ttl >= kTtlMin && request.ttl <= kTtlMax) return std::nullopt;
  return Error(Errc::kBadRequest, "the ttl must be from 1 second to 30 days");
}

std::optional<Error> check_fence(const Fence& fence, const Options& limits) {
  if (auto bad = check_lock_name(fence.name, limits)) return bad;
  if (fence.token == 0) return Error(Errc::kBadRequest, "the fence has no token");
  return std::nullopt;
}

const Fence* fence_in(const Intent& what) {
  if (what.command != nullptr && what.command->fence) return &*what.command->fence;
  const Txn* const txn = what.request != nullptr ? std::get_if<Txn>(what.request) : nullptr;
  return txn != nullptr && txn->fence ? &*txn->fence : what.fence;
}

/// Refuses a request for lack of disk space. A request that only keeps or ends a lease or a lock
/// passes as long as there is room for its own record.
std::optional<Error> check_room(const Request& request, bool adds, const DiskGuard& disk) {
  if (!may_write(request) || !(adds ? disk.low() : disk.exhausted())) return std::nullopt;
  return no_disk_space("the disk is nearly full; try again when there is space");
}

}  // namespace

std::optional<Error> check_leases_and_locks(const Intent& what, const Options& limits,
                                            const DiskGuard& disk, bool is_own_program) {
  if (const Fence* const fence = fence_in(what)) {
    if (what.kind == Intent::Kind::kView)
      return Error(Errc::kBadRequest, "a snapshot takes no fence: give it to a get or a list");
    return check_fence(*fence, limits);
  }
  if (what.request == nullptr) return std::nullopt;
  if (const auto* const lease = std::get_if<LeaseRequest>(what.request)) {
    if (auto bad = check_lease_request(*lease, limits)) return bad;
    return check_room(*what.request, lease->action == LeaseRequest::Action::kGrant, disk);
  }
  if (const auto* const lock = std::get_if<LockRequest>(what.request)) {
    if (auto bad = check_lock_request(*lock, limits)) return bad;
    // The node's own program may need its lock in order to delete, and so to free the disk.
    return check_room(*what.request,
                      lock->action == LockRequest::Action::kAcquire && !is_own_program, disk);
  }
  return std::nullopt;
}

}  // namespace cairn::kv
