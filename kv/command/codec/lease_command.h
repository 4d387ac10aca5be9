// The commands of the table of leases and locks, and what it reports back. They travel in
// Command::record and Answer::record; kv/FORMAT.md has their bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/lease.h"
#include "kv/command/codec/command.h"
#include "kv/command/util/bytes.h"

namespace cairn::kv {

/// The id of the table of leases and locks in a command of kind kTable.
inline constexpr std::uint8_t kLeaseTable = 12;

// Replicas must agree on the following limits, so they change only with a feature level.
inline constexpr std::size_t kRenewalsMax = 1024;
inline constexpr std::size_t kLockValueBytesMax = 64u << 10;
inline constexpr std::size_t kLockWaitersMax = 4096;
/// A lock's waiter is dequeued unless it is renewed within this time, or its ttl if that is less.
inline constexpr std::uint32_t kPlaceLifeMs = 3000;
/// A partition remembers the newest token of a lock that it does not hold for this long after it
/// last saw the token.
inline constexpr std::uint32_t kFenceMemoryMs = 120'000;

/// These write and read a lease's ttl. It is a u32; if that is 2^32 - 1, the ttl follows as a u64.
void append_lease_ttl(std::string& out, std::uint64_t ms);
[[nodiscard]] std::uint64_t read_lease_ttl(ByteReader& in);

/// Who holds a lock or waits for it.
struct Claim {
  std::uint64_t ticket = 0;   // the same for all attempts at one request
  std::uint64_t attempt = 0;  // the attempt that was received last
  bool retried = false;       // there was another attempt
  std::uint32_t ttl_ms = 0;
  std::string value{};
};
void append_claim(std::string& out, const Claim& claim);
[[nodiscard]] bool read_claim(ByteReader& in, Claim& claim);

/// Renews a lease for its ttl in the partition that granted it. If `branch` is set, renews the
/// lease's record in another partition for `life_ms` instead.
struct Renewal {
  LeaseId id = 0;
  Revision branch = 0;
  std::uint64_t life_ms = 0;
};

struct LeaseCommand {
  enum class Kind : std::uint8_t {
    kTick = 1,     // expires a bounded number of the records that are due
    kGrant,        // `ttl_ms`, perhaps `id` and may_move()
    kKeepAlive,    // `renewals`
    kRevoke,       // `id`, continues_revocation()
    kPrepare,      // makes a branch of the lease `id`, which has `ttl_ms`
    kBind,         // binds `id` to `partition` and its branch `revision`; 0 only asks
    kAcquire,      // `name`, `claim`, queues()
    kLeave,        // `name`, `claim`, gives_back()
    kRenewLock,    // `name`, and the token in `revision`
    kRelease,      // as kRenewLock
    kHearOfToken,  // as kRenewLock; a new token is accepted only before lease time `until_ms`
    // From feature level 5 on, any partition may have a record (branch) of a lease that another
    // partition (its home) granted. These kinds use `id`.
    kAddBranch,     // at its home: notes that `partition` has a branch
    kFollowHome,    // at a branch that kPrepare made at `revision`: it lives until its home ends it
    kEndBranch,     // at a branch: removes some of its keys; has_expired()
    kDropBranches,  // at the home of a lease that has ended: all its branches are gone. With
                    // `revision` it only answers with that, as `branch`, for the idempotency record
    kMayRevoke,     // at a branch: is refused unless the user may delete its keys
  };

  Kind kind = Kind::kTick;
  bool flag = false;  // depends on the kind, so read it through the functions below
  LeaseId id = 0;
  std::uint64_t ttl_ms = 0;
  std::uint32_t partition = 0;
  Revision revision = 0;
  std::uint64_t until_ms = 0;
  std::string name{};
  Claim claim{};
  std::vector<Renewal> renewals{};
  AuthStamp auth_stamp{};  // travels in the enclosing Command

  /// kGrant: the lease may go to another partition.
  [[nodiscard]] bool may_move() const { return flag; }
  /// kRevoke: an earlier command has begun the revocation, so the lease may have ended.
  [[nodiscard]] bool continues_revocation() const { return flag; }
  /// kAcquire: the claim waits if the lock is held.
  [[nodiscard]] bool queues() const { return flag; }
  /// kLeave: the command also releases the lock if no caller was notified of the grant.
  [[nodiscard]] bool gives_back() const { return flag; }
  /// kEndBranch: the lease has expired, and was not revoked.
  [[nodiscard]] bool has_expired() const { return flag; }
  /// kDropBranches with `revision`: the command only looks for the idempotency record.
  [[nodiscard]] bool only_looks() const { return flag; }

  [[nodiscard]] static LeaseCommand end_branch(LeaseId lease, bool has_expired) {
    return {.kind = Kind::kEndBranch, .flag = has_expired, .id = lease};
  }
};

/// Whether a lease is live, and which partition has its keys.
enum class LeaseState : std::uint8_t {
  kUnbound,    // no partition yet: the first key will decide
  kHere,       // the keys are in this partition
  kElsewhere,  // the keys are in another partition, where the lease has a branch
  kPrepared,   // a branch without keys, which the lease's home has not confirmed yet
  kRevoked,    // kRevoked and kExpired have ended, though keys may still await removal
  kExpired,
};

struct LeaseStatus {
  LeaseId id = 0;
  LeaseState state = LeaseState::kExpired;
  std::uint64_t ttl_ms = 0;
  std::uint64_t remaining_ms = 0;
  std::uint32_t partition = 0;  // kElsewhere
  Revision branch = 0;
  /// The other partitions with a record of this lease. Only a read sets this and `granted_by`.
  std::vector<std::uint32_t> branches{};
  std::uint64_t granted_by = 0;

  [[nodiscard]] bool ended() const { return state >= LeaseState::kRevoked; }
};

struct LockStatus {
  Revision token = 0;  // the newest token that is remembered, even if nobody holds the lock
  std::optional<Claim> holder{};
  std::uint32_t remaining_ms = 0;
  std::uint32_t waiting = 0;

  [[nodiscard]] Revision held_token() const { return holder ? token : 0; }
};

/// Converts a LockStatus to the LockState that callers see.
[[nodiscard]] LockState lock_state_of(std::string_view name, const LockStatus& lock);

/// The state of leases or a lock after a command, or at a read.
struct LeaseReport {
  std::uint64_t now_ms = 0;  // lease time
  std::vector<LeaseStatus> leases{};
  LockStatus lock{};
  // The fields below are not encoded: they come from the enclosing Answer, or from a read.
  Revision revision = 0;
  bool more = false;
  bool replayed = false;
  bool postponed = false;     // with `more`: what is left waits for a transaction or a handover
  bool by_granter = false;    // kRevoke: the user who asks is the one who granted the lease
  bool has_branches = false;  // kRevoke: the lease has branches
  std::vector<std::string> keys{};
  std::uint32_t epoch = 0;  // of a read: maps before this epoch are wrong about the group's keys
};

/// Encodes the result of reading one lease in one partition, for another node.
[[nodiscard]] std::string encode_lease_details(const LeaseReport& report);
[[nodiscard]] std::optional<LeaseReport> decode_lease_details(std::string_view bytes);

/// Says whether the command needs kLongLeasesLevel.
[[nodiscard]] bool has_long_lease(const LeaseCommand& command);

/// Returns the command that carries `command` through the log.
[[nodiscard]] Command lease_table_command(const LeaseCommand& command);
/// Returns nullopt unless the bytes are a command within the limits.
[[nodiscard]] std::optional<LeaseCommand> decode_lease_command(std::string_view bytes);
/// Returns the kind of a lease command without decoding it, or nullopt for any other command.
[[nodiscard]] std::optional<LeaseCommand::Kind> lease_kind_of(const Command& command);
/// Says whether the command only renews or ends an existing lease or lock. A full disk or a busy
/// log must not refuse it, or leases would run out for that reason alone (hazard O7).
[[nodiscard]] bool is_lease_upkeep(const Command& command);

[[nodiscard]] std::string encode_report(const LeaseReport& report);
/// Decodes the report in the answer to a lease command, or returns the answer's error.
[[nodiscard]] Result<LeaseReport> report_of(const Result<Answer>& answer);

}  // namespace cairn::kv
