#include "kv/command/codec/lease_command.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "cairn/kv/lease.h"
#include "kv/command/codec/commit_command.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/plain_form.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kRenewalBytes = 8 + 8 + 4;
constexpr std::size_t kLeaseStatusBytes = 8 + 1 + 4 + 4 + 4 + 8;
constexpr std::uint32_t kWideTimeFollows = UINT32_MAX;

bool is_ttl(std::uint64_t ms, std::chrono::milliseconds most) {
  return std::cmp_greater_equal(ms, kTtlMin.count()) && std::cmp_less_equal(ms, most.count());
}

bool within_limits(const LeaseCommand& command) {
  using Kind = LeaseCommand::Kind;
  const bool named = !command.name.empty() && command.name.size() <= kCommandKeyBytesMax;
  switch (command.kind) {
    case Kind::kTick:
    case Kind::kRevoke:
    case Kind::kBind:
    case Kind::kAddBranch:
    case Kind::kFollowHome:
    case Kind::kEndBranch:
    case Kind::kDropBranches:
    case Kind::kMayRevoke:
      return true;
    case Kind::kGrant:
    case Kind::kPrepare:
      return is_ttl(command.ttl_ms, kLeaseTtlMax);
    case Kind::kKeepAlive:
      return command.renewals.size() <= kRenewalsMax &&
             std::ranges::all_of(command.renewals, [](const Renewal& renewal) {
               return std::cmp_less_equal(renewal.life_ms, kLeaseTtlMax.count());
             });
    case Kind::kAcquire:
      return named && is_ttl(command.claim.ttl_ms, kTtlMax);
    case Kind::kLeave:
    case Kind::kRenewLock:
    case Kind::kRelease:
    case Kind::kHearOfToken:
      return named;
  }
  return false;
}

std::optional<LeaseReport> decode_report(std::string_view bytes) {
  ByteReader in(bytes);
  LeaseReport report;
  report.now_ms = in.le<std::uint64_t>();
  report.leases.resize(in.count(in.le<std::uint32_t>(), kLeaseStatusBytes));
  for (LeaseStatus& lease : report.leases) {
    lease.id = in.le<std::uint64_t>();
    lease.state = LeaseState{in.le<std::uint8_t>()};
    lease.ttl_ms = read_lease_ttl(in);
    lease.remaining_ms = read_lease_ttl(in);
    lease.partition = in.le<std::uint32_t>();
    lease.branch = in.le<std::uint64_t>();
    if (lease.state > LeaseState::kExpired) return std::nullopt;
  }
  report.lock.token = in.le<std::uint64_t>();
  if (in.done()) return report;
  if (!read_claim(in, report.lock.holder.emplace())) return std::nullopt;
  report.lock.remaining_ms = in.le<std::uint32_t>();
  report.lock.waiting = in.le<std::uint32_t>();
  if (!in.done()) return std::nullopt;
  return report;
}

}  // namespace

void append_lease_ttl(std::string& out, std::uint64_t ms) {
  append_le(out, static_cast<std::uint32_t>(std::min<std::uint64_t>(ms, kWideTimeFollows)));
  if (ms >= kWideTimeFollows) append_le(out, ms);
}

std::uint64_t read_lease_ttl(ByteReader& in) {
  const auto ms = in.le<std::uint32_t>();
  return ms == kWideTimeFollows ? in.le<std::uint64_t>() : ms;
}

void append_claim(std::string& out, const Claim& claim) {
  append_le(out, claim.ticket);
  append_le(out, claim.attempt);
  append_le(out, static_cast<std::uint8_t>(claim.retried));
  append_le(out, claim.ttl_ms);
  append_sized(out, claim.value);
}

bool read_claim(ByteReader& in, Claim& claim) {
  claim.ticket = in.le<std::uint64_t>();
  claim.attempt = in.le<std::uint64_t>();
  const auto retried = in.le<std::uint8_t>();
  claim.retried = retried != 0;
  claim.ttl_ms = in.le<std::uint32_t>();
  claim.value = in.sized();
  return retried <= 1 && claim.value.size() <= kLockValueBytesMax;
}

LockState lock_state_of(std::string_view name, const LockStatus& lock) {
  if (!lock.holder) return {.name = std::string(name)};
  return {.name = std::string(name),
          .held = true,
          .token = lock.token,
          .value = lock.holder->value,
          .ttl = std::chrono::milliseconds(lock.holder->ttl_ms),
          .remaining = std::chrono::milliseconds(lock.remaining_ms),
          .waiting = lock.waiting};
}

bool has_long_lease(const LeaseCommand& command) {
  return is_long_ttl(command.ttl_ms) ||
         std::ranges::any_of(command.renewals, is_long_ttl, &Renewal::life_ms);
}

Command lease_table_command(const LeaseCommand& command) {
  Command carrier;
  carrier.kind = CommandKind::kTable;
  carrier.table = kLeaseTable;
  const bool chosen_id = command.kind == LeaseCommand::Kind::kGrant && command.id != 0;
  carrier.level = chosen_id ? kChosenLeaseIdLevel : kCoordinationLevel;
  if (command.kind >= LeaseCommand::Kind::kAddBranch) carrier.level = kLeaseBranchesLevel;
  if (has_long_lease(command)) carrier.level = kLongLeasesLevel;
  carrier.principal = command.auth_stamp.principal;
  carrier.auth_revision = command.auth_stamp.auth_revision;
  carrier.node_session = carrier.principal != 0;
  std::string& out = carrier.record;
  append_le(out, static_cast<std::uint8_t>(command.kind));
  append_le(out, static_cast<std::uint8_t>(command.flag));
  append_le(out, command.id);
  append_lease_ttl(out, command.ttl_ms);
  append_le(out, command.partition);
  append_le(out, command.revision);
  append_le(out, command.until_ms);
  append_sized(out, command.name);
  append_claim(out, command.claim);
  append_le(out, static_cast<std::uint32_t>(command.renewals.size()));
  for (const Renewal& renewal : command.renewals) {
    append_le(out, renewal.id);
    append_le(out, renewal.branch);
    append_lease_ttl(out, renewal.life_ms);
  }
  return carrier;
}

std::optional<LeaseCommand> decode_lease_command(std::string_view bytes) {
  ByteReader in(bytes);
  LeaseCommand command;
  command.kind = LeaseCommand::Kind{in.le<std::uint8_t>()};
  const auto flag = in.le<std::uint8_t>();
  command.flag = flag != 0;
  command.id = in.le<std::uint64_t>();
  command.ttl_ms = read_lease_ttl(in);
  command.partition = in.le<std::uint32_t>();
  command.revision = in.le<std::uint64_t>();
  command.until_ms = in.le<std::uint64_t>();
  command.name = in.sized();
  if (flag > 1 || !read_claim(in, command.claim)) return std::nullopt;
  command.renewals.resize(in.count(in.le<std::uint32_t>(), kRenewalBytes));
  for (Renewal& renewal : command.renewals) {
    renewal.id = in.le<std::uint64_t>();
    renewal.branch = in.le<std::uint64_t>();
    renewal.life_ms = read_lease_ttl(in);
  }
  if (!in.done() || !within_limits(command)) return std::nullopt;
  return command;
}

std::optional<LeaseCommand::Kind> lease_kind_of(const Command& command) {
  if (command.kind != CommandKind::kTable || command.table != kLeaseTable) return std::nullopt;
  return LeaseCommand::Kind{ByteReader(command.record).le<std::uint8_t>()};
}

bool is_lease_upkeep(const Command& command) {
  using Kind = LeaseCommand::Kind;
  const std::optional<Kind> kind = lease_kind_of(command);
  return kind == Kind::kKeepAlive || kind == Kind::kRevoke || kind == Kind::kLeave ||
         kind == Kind::kRenewLock || kind == Kind::kRelease || kind == Kind::kEndBranch ||
         kind == Kind::kDropBranches || kind == Kind::kMayRevoke;
}

std::string encode_report(const LeaseReport& report) {
  std::string out;
  append_le(out, report.now_ms);
  append_le(out, static_cast<std::uint32_t>(report.leases.size()));
  for (const LeaseStatus& lease : report.leases) {
    append_le(out, lease.id);
    append_le(out, static_cast<std::uint8_t>(lease.state));
    append_lease_ttl(out, lease.ttl_ms);
    append_lease_ttl(out, lease.remaining_ms);
    append_le(out, lease.partition);
    append_le(out, lease.branch);
  }
  append_le(out, report.lock.token);
  if (!report.lock.holder) return out;
  append_claim(out, *report.lock.holder);
  append_le(out, report.lock.remaining_ms);
  append_le(out, report.lock.waiting);
  return out;
}

std::string encode_lease_details(const LeaseReport& report) {
  const LeaseStatus& lease = report.leases.at(0);
  std::string out;
  PlainWriter{out}(encode_report(report), report.revision, report.more, report.keys, lease.branches,
                   lease.granted_by, report.epoch);
  return out;
}

std::optional<LeaseReport> decode_lease_details(std::string_view bytes) {
  PlainReader read(bytes);
  std::string short_form;
  read(short_form);
  std::optional<LeaseReport> report = decode_report(short_form);
  if (!report || report->leases.size() != 1) return std::nullopt;
  LeaseStatus& lease = report->leases.front();
  read(report->revision, report->more, report->keys, lease.branches, lease.granted_by,
       report->epoch);
  return read.done() ? report : std::nullopt;
}

Result<LeaseReport> report_of(const Result<Answer>& answer) {
  if (!answer) return answer.error();
  if (answer->error) return refusal_of(*answer);
  std::optional<LeaseReport> report = decode_report(answer->record);
  if (!report)
    return Error(Errc::kOutcomeUnknown, "the leader's answer cannot be read", Committed::kUnknown);
  report->revision = answer->revision;
  report->more = answer->more;
  report->replayed = answer->replayed;
  report->postponed = answer->postponed();
  report->by_granter = answer->by_granter();
  report->has_branches = answer->branch_count() != 0;
  return std::move(*report);
}

}  // namespace cairn::kv
