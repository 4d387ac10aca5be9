#include "kv/node/service/leases/lease_calls.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <utility>

#include "kv/command/codec/moved.h"
#include "kv/engine/core/undecided.h"
#include "kv/engine/leases/lease_reader.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

/// Returns how many leases the report of a command must have.
std::size_t leases_reported(const LeaseCommand& command) {
  using Kind = LeaseCommand::Kind;
  if (command.kind == Kind::kKeepAlive) return command.renewals.size();
  const bool of_a_lock = command.kind >= Kind::kAcquire && command.kind <= Kind::kHearOfToken;
  return command.kind == Kind::kTick || of_a_lock ? 0 : 1;
}

Result<LeaseReport> as_result(boost::system::result<LeaseReport> read) {
  if (read) return std::move(*read);
  if (read.error() == EngineError::kNoGroup) return no_leader();
  if (read.error() == EngineError::kMoved) return keys_moved();
  return Error(Errc::kIo, read.error().message());
}

/// Says whether the transaction may add a key to the lease, or take one of `keys` from it.
bool may_change_keys(const PreparedTxn& txn, LeaseId id, const std::vector<std::string>& keys) {
  const KeySet& written = txn.locks.written;
  return (!written.empty() && std::ranges::contains(txn.leases, id)) ||
         std::ranges::any_of(keys, [&written](const auto& key) { return written.contains(key); });
}

}  // namespace

Error lease_not_found() {
  Answer answer;
  answer.error = Errc::kLeaseNotFound;
  return refusal_of(answer);
}

void LeaseCalls::send(raft::GroupId group, const LeaseCommand& command, Micros deadline, Done done,
                      std::string idempotency_key) {
  if (auto refused = refuse_now()) return done(std::move(*refused));
  Command carrier = lease_table_command(command);
  carrier.idempotency_key = std::move(idempotency_key);
  auto answered = [leases = leases_reported(command),
                   done = std::move(done)](Result<Answer> answer) {
    Result<LeaseReport> report = report_of(answer);
    if (report && report->leases.size() != leases)
      report = Error(Errc::kOutcomeUnknown, "the leader's answer is not about this request",
                     Committed::kUnknown);
    if (answer && answer->error == Errc::kOverloaded && answer->member.empty())
      report = overloaded("the lock's queue, or one of the partition's tables, is full");
    done(std::move(report));
  };
  writes_.submit(group, std::move(carrier), deadline, std::move(answered));
}

void LeaseCalls::read_lease(raft::GroupId group, LeaseId id, Micros deadline, Done done,
                            bool with_keys) {
  reads_.await(group, {}, deadline, [=, this, done = std::move(done)](std::optional<Error> error) {
    if (error) return done(std::move(*error));
    if (!with_keys) return done(as_result(storage_.engine().leases().lease(group, id, 0)));
    read_keys(group, id, storage_.engine().revision(group), deadline, done);
  });
}

void LeaseCalls::read_keys(raft::GroupId group, LeaseId id, Revision begun, Micros deadline,
                           const Done& done) {
  const auto report = std::make_shared<Result<LeaseReport>>();
  auto was_read = [=, this, prepared = storage_.engine().undecided(group).copy_prepared()](
                      const Result<void>& read) {
    if (!read) return done(read.error());
    for (const auto& [revision, txn] : prepared) {
      if (!*report || revision > begun || !may_change_keys(*txn, id, (*report)->keys)) continue;
      return reads_.writers().await(group, txn->locks.written.ranges().front(), revision, deadline,
                                    [=, this](std::optional<Error> error) {
                                      error ? done(std::move(*error))
                                            : read_keys(group, id, begun, deadline, done);
                                    });
    }
    done(std::move(*report));
  };
  reads_.run_aside(
      group, deadline,
      [report, group, id, engine = storage_.shared_engine()] {
        *report = as_result(engine->leases().lease(group, id, kLeaseKeysShown));
        return Result<void>();
      },
      std::move(was_read));
}

void LeaseCalls::read_lock(raft::GroupId group, std::string name, Micros deadline, Done done) {
  auto fresh = [this, group, name = std::move(name),
                done = std::move(done)](std::optional<Error> error) {
    if (error) return done(std::move(*error));
    done(as_result(storage_.engine().leases().lock(group, name)));
  };
  reads_.await(group, {}, deadline, std::move(fresh));
}

void LeaseCalls::count_partitions(Micros deadline, Callback<std::uint32_t> done) {
  auto fresh = [this, done = std::move(done)](std::optional<Error> error) {
    if (error) return done(std::move(*error));
    const auto stored = storage_.engine().get(kMetadataGroup, kClusterKey);
    if (!stored) return done(as_result(stored.error()).error());
    const std::optional<Item>& item = *stored;
    if (!item) return done(membership_.record().partition_map().size());
    const auto record = decode_cluster_record(item->value);
    if (!record) return done(Error(Errc::kIo, "the cluster record cannot be read"));
    done(record->partition_map().size());
  };
  reads_.await(kMetadataGroup, {}, deadline, std::move(fresh));
}

void LeaseCalls::pause(Micros time, Callback<void> done) {
  if (auto refused = refuse_now()) return done(std::move(*refused));
  const auto id = pauses_.add(kNoDeadline, {std::move(done)});
  runtime_.after(time, [this, id] { pauses_.answer(id, Result<void>()); });
}

}  // namespace cairn::kv
