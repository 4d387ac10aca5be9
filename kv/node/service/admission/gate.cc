#include "kv/node/service/admission/gate.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <variant>

#include "cairn/kv/options.h"
#include "kv/cluster/placement/handover_command.h"
#include "kv/command/codec/commit_command.h"
#include "kv/command/codec/history_command.h"
#include "kv/command/codec/lease_command.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/policy.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/command/requests/range_rules.h"
#include "kv/node/access/sizes.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/service/admission/lease_checks.h"
#include "kv/node/service/admission/txn_checks.h"

namespace cairn::kv {
namespace {

std::uint64_t data_bytes_of(const Command& command) {
  if (command.kind == CommandKind::kTxn) return bytes_stored_by(TxnMembers(command.txn));
  if (is_prepare(command)) {
    std::uint64_t promised = 0;
    if (const auto prepare = commit_command_of(command))
      for (const PossiblePut& put : std::get<Prepare>(*prepare).puts)
        promised += put.key.size() + put.value_bytes;
    return promised;
  }
  if (history_command_of(command)) return 0;  // shortening history can free a full disk
  if (is_range_txn_without_puts(command)) return 0;
  // Changes of rights count as no data, so that a token can be revoked on a nearly full disk.
  if (command.kind == CommandKind::kTable && command.table == kPolicyTable) return 0;
  std::uint64_t data = command.kind == CommandKind::kTable ? command.record.size() : 0;
  for (const Operation& op : command.operations)
    if (op.kind == Operation::Kind::kPut) data += op.key.size() + op.value.size();
  return data;
}

void join_verdicts(RequestObserver::Verdict& all, RequestObserver::Verdict&& one) {
  if (!all.refusal) all.refusal = std::move(one.refusal);
  if (!all.after) {
    all.after = std::move(one.after);
  } else if (one.after) {
    all.after = [first = std::move(all.after),
                 next = std::move(one.after)](const ResponseInfo& end) {
      first(end);
      next(end);
    };
  }
}

}  // namespace

std::optional<Error> Gate::admit(const Intent& what, const Caller& who) {
  if (rule_)
    if (auto refused = rule_(what, who)) return refused;
  if (who.kind == Caller::Kind::kPeer) return check_forwarded(what);
  if (auto refused = rights_.refuse(what, who)) return refused;
  if (auto bad = check_leases_and_locks(what, runtime_.options(), disk_,
                                        who.kind == Caller::Kind::kProgram))
    return bad;
  using Kind = Intent::Kind;
  switch (what.kind) {
    case Kind::kWrite:
    case Kind::kRemovePrefix:
    case Kind::kOpenSession:
    case Kind::kTable:
      return check_command(what, who);
    case Kind::kGet:
    case Kind::kScan:
    case Kind::kView:
      return check_read(what);
    case Kind::kRequest:
      if (const auto* txn = std::get_if<Txn>(what.request)) return check_txn_request(what, *txn);
      return check_other_request(what);
    case Kind::kAdmin:
      return check_admin(what);
    case Kind::kBackup:
    case Kind::kCompact:
      if (!life_.works() || (what.kind == Kind::kBackup && membership_.has_left()))
        return refuse_changes(life_, membership_);
      break;
    case Kind::kBackupPiece:
      if (life_.ended()) return Error(Errc::kShuttingDown, "this node has stopped");
      break;
    case Kind::kDrain:
    case Kind::kInspect:
    case Kind::kDebug:
    case Kind::kCoordinate:
      break;  // these always pass: they are needed most when the node is in trouble
  }
  if (what.timeout.over()) return no_time_left();
  return std::nullopt;
}

RequestObserver::Verdict Gate::announce(const Intent& what, const Caller& who) {
  RequestInfo arrival{.what = what, .who = who, .bytes = bytes_asked(what)};
  if (who.login) arrival.address = who.login->credentials.address;
  std::shared_ptr<const Principal> principal;
  if (who.is_outsider()) {
    principal = rights_.principal_of(who);
    const AuthStatus status = rights_.status_of(*principal);
    arrival.principal = status == AuthStatus::kUser ? principal->id : 0;
    arrival.user = principal->name;
    arrival.token_id = principal->token_id;
    arrival.wrong_credentials = status > AuthStatus::kMissing;
    arrival.administrator = status == AuthStatus::kUser && principal->administrator;
  }
  RequestObserver::Verdict all;
  for (RequestObserver* const observer : observers_) join_verdicts(all, observer->before(arrival));
  if (credentials_observer_ != nullptr && arrival.wrong_credentials)
    join_verdicts(all, credentials_observer_->before(arrival));
  return all;
}

bool Gate::must_see_reads(Caller::Kind caller) const {
  const auto must_see = [caller](const RequestObserver* one) {
    return one->must_see_reads(caller);
  };
  return rule_ || std::any_of(observers_.begin(), observers_.end(), must_see);
}

std::optional<Error> Gate::check_forwarded(const Intent& what) {
  if (what.command == nullptr) return std::nullopt;
  if (auto refused = refuse_changes(life_, membership_)) return refused;
  if (steers_handover(*what.command)) return std::nullopt;
  if (ends_transactions(*what.command)) return std::nullopt;  // Prepare reserved the space.
  // The node that was asked for a lock has decided whether it may use the reserve for deletes.
  const bool takes_lock = lease_kind_of(*what.command) == LeaseCommand::Kind::kAcquire;
  return take_space(takes_lock || is_lease_upkeep(*what.command) ? 0
                                                                 : data_bytes_of(*what.command));
}

std::optional<Error> Gate::check_entry(const Intent& what, std::uint64_t data,
                                       std::string_view idempotency_key) {
  if (auto refused = refuse_changes(life_, membership_)) return refused;
  if (what.timeout.over()) return no_time_left();
  if (auto refused = take_space(data)) return refused;
  if (idempotency_key.size() > kCommandIdempotencyKeyBytesMax)
    return Error(Errc::kBadRequest, "the idempotency key is over 256 bytes");
  return std::nullopt;
}

std::optional<Error> Gate::check_txn_request(const Intent& what, const Txn& txn) {
  const TxnMembers members(txn);
  if (auto refused = needs_log_entry(txn)
                         ? check_entry(what, bytes_stored_by(members), txn.idempotency_key)
                         : check_read(what))
    return refused;
  return check_txn(members, runtime_.options());
}

std::optional<Error> Gate::check_other_request(const Intent& what) {
  const Options& options = runtime_.options();
  const RangeLimits limits{options.key_bytes_max, options.value_bytes_max,
                           options.batch_operations_max, options.batch_bytes_max};
  if (const auto* read = std::get_if<RangeRead>(what.request))
    if (auto bad = check_range_read(*read, limits)) return bad;
  const auto* const txn = std::get_if<RangeTxn>(what.request);
  if (txn == nullptr) return check_read(what);
  if (auto bad = check_range_txn(*txn, limits)) return bad;
  const RangeTxnSize size = measure(*txn);
  return size.writes != 0 ? check_entry(what, size.bytes_put, {}) : check_read(what);
}

std::optional<Error> Gate::check_command(const Intent& what, const Caller& who) {
  const Command& command = *what.command;
  if (auto refused = check_entry(what, data_bytes_of(command), command.idempotency_key))
    return refused;
  if (!command.decide.empty()) return Error(Errc::kBadRequest, "only a coordinator decides");
  if (const auto& set = command.condition.revision_in;
      set && set->revisions.size() > kCommandRevisionsMax)
    return Error(Errc::kBadRequest, "the condition lists more than 1024 revisions");
  if (command.kind == CommandKind::kWrite) {
    if (auto bad = check_operations(command.operations)) return bad;
    if (!is_extended(command)) return std::nullopt;
    return check_write_extensions(command, runtime_.options());
  }
  if (command.kind == CommandKind::kTxn)
    return check_txn(TxnMembers(command.txn), runtime_.options());
  if (what.kind == Intent::Kind::kRemovePrefix) return check_prefix(command, what.partition);
  const bool opens_session =
      command.kind == CommandKind::kOpenSession && command.session.client != 0;
  // Only code in this program may send a table command, never a client.
  const bool for_table = command.kind == CommandKind::kTable && who.kind == Caller::Kind::kProgram;
  // A client with an old map may open a session in a partition that has left the map.
  const std::size_t partitions = opens_session ? routes_.groups() : routes_.partitions();
  if (!(opens_session || for_table) || what.partition >= partitions)
    return Error(Errc::kBadRequest, "no such partition, or no such command");
  if (const auto most = runtime_.options().value_bytes_max; command.record.size() > most)
    return Error(Errc::kTooLarge, "the command is over " + std::to_string(most) + " bytes");
  return std::nullopt;
}

std::optional<Error> Gate::take_space(std::uint64_t data) {
  if (data == 0 ? !disk_.exhausted() : !disk_.low()) {
    disk_.took(data);
    return std::nullopt;
  }
  return no_disk_space("the disk is nearly full; writes are taken again when there is space");
}

std::optional<Error> Gate::check_operations(const std::vector<Operation>& operations) const {
  if (operations.empty()) return Error(Errc::kBadRequest, "the batch is empty");
  const Options& limits = runtime_.options();
  const bool several = operations.size() > 1;
  std::size_t bytes = 0;
  for (const Operation& op : operations) {
    if (auto bad = check_key(op.key)) return bad;
    if (op.keep_ttl && several)
      return Error(Errc::kBadRequest, "a batch of several keys takes no keep_ttl: use txn()");
    if (op.value.size() > limits.value_bytes_max)
      return Error(Errc::kTooLarge,
                   "the value is over " + std::to_string(limits.value_bytes_max) + " bytes");
    bytes += op.key.size() + op.value.size();
  }
  if (operations.size() > limits.batch_operations_max)
    return Error(Errc::kTooLarge, "the batch has more than " +
                                      std::to_string(limits.batch_operations_max) + " operations");
  if (several && bytes > limits.batch_bytes_max)
    return Error(Errc::kTooLarge,
                 "the batch is over " + std::to_string(limits.batch_bytes_max) + " bytes");
  return std::nullopt;
}

std::optional<Error> Gate::check_prefix(const Command& step, std::uint32_t partition) const {
  if (auto bad = check_bounds(step.prefix, step.bounds)) return bad;
  // Check the cursor: it comes from the client, and its key enters a command (hazard Z3).
  const std::string& after = step.start_after;
  const bool cursor_fits = partition < routes_.groups() && after.size() <= kCommandKeyBytesMax &&
                           (after.empty() || after.starts_with(step.prefix));
  if (cursor_fits && step.limit >= 1 && step.limit <= kCommandRemoveLimitMax &&
      step.prefix.size() <= runtime_.options().key_bytes_max)
    return std::nullopt;
  return Error(Errc::kBadRequest,
               "limit must be 1 to 10000, and prefix, cursor and idempotency key possible ones");
}

std::optional<Error> Gate::check_key(std::string_view key) const {
  if (key.empty()) return Error(Errc::kKeyEmpty, "the key is empty");
  if (key.size() > runtime_.options().key_bytes_max)
    return Error(Errc::kKeyTooLarge,
                 "the key is over " + std::to_string(runtime_.options().key_bytes_max) + " bytes");
  return std::nullopt;
}

std::optional<Error> Gate::check_read(const Intent& what) const {
  if (what.kind == Intent::Kind::kGet)
    if (auto bad = check_key(what.key)) return bad;
  if (what.timeout.over()) return no_time_left();
  if (!life_.serves_reads() || !life_.suspension().empty() || membership_.has_left())
    return refuse_changes(life_, membership_);
  return std::nullopt;
}

std::optional<Error> Gate::check_admin(const Intent& what) const {
  if (auto refused = refuse_changes(life_, membership_)) return refused;
  if (what.timeout.over()) return no_time_left();
  const RoutingKey to = routing_key_of(*what.request);
  if (to.kind == RoutingKey::Kind::kPartition && to.id >= routes_.partitions())
    return Error(Errc::kBadRequest, "there is no partition " + std::to_string(to.id));
  return std::nullopt;
}

}  // namespace cairn::kv
