#include "kv/engine/txn/commit_steps.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/codec/limits.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/item_store.h"
#include "kv/engine/core/quota_check.h"
#include "kv/engine/leases/leases.h"
#include "kv/engine/txn/gather.h"
#include "kv/engine/txn/quota_pool.h"
#include "kv/engine/txn/remote_keys.h"
#include "kv/engine/txn/txn_apply.h"

namespace cairn::kv {
namespace {

Answer answer_with(const Gathered& gathered, Applying& entry) {
  Answer answer = entry.applied();
  answer.record = encode_gathered(gathered);
  if (answer.record.size() > kAnswerRecordBytesMax) return refused_with(Errc::kTooLarge);
  return answer;
}

/// Reserves quota for the largest put of each key. A put that shrinks an item frees nothing yet.
EngineResult<std::optional<Answer>> reserve_growth(Applying& entry, const Prepare& prepare,
                                                   PreparedTxn& txn) {
  std::map<std::string_view, std::size_t> largest;
  for (const PossiblePut& put : prepare.puts)
    largest[put.key] = std::max<std::size_t>(largest[put.key], put.value_bytes);
  std::vector<IntendedWrite> growing;
  for (const auto& [key, bytes] : largest) {
    const auto known = entry.items.look_up(entry.group, key);
    if (!known) return known.error();
    const bool present = (*known)->present();
    if (present && bytes <= (*known)->value_size) continue;
    txn.growth.push_back({std::string(key), present ? 0U : 1U,
                          present ? bytes - (*known)->value_size : key.size() + bytes});
    growing.push_back({key, bytes});
  }
  if (entry.group.quota_check == nullptr || prepare.pools_quotas) return std::optional<Answer>();
  return entry.group.quota_check->refusal(entry, growing);
}

Answer refused_at(Errc code, std::string member) {
  Answer refusal = refused_with(code);
  refusal.member = std::move(member);
  return refusal;
}

/// Answers a Decide that lacks items. If the attempt sends items in pages (`terms.paged`), the
/// answer names the missing items. Any other attempt must restart in paged mode.
Answer ask_for(const MissingItems& missing, const Decide& decide, Applying& entry) {
  if (!decide.terms.paged)
    return again_on({.paged = true, .pools_quotas = decide.terms.pools_quotas}, entry);
  entry.may_repeat = true;
  return conflict_answer({.kind = Conflict::Kind::kAborted, .missing = missing});
}

EngineResult<Answer> decide_txn(Applying& entry, const Decide& decide, AppliedItems& own,
                                RemoteKeys& remote) {
  const TxnBody& txn = entry.command.txn;
  EngineResult<TxnPlan> plan = plan_txn(txn, entry.revision, remote);
  if (const auto& missing = remote.missing()) return ask_for(*missing, decide, entry);
  if (!plan) return plan.error();
  if (plan->answer.error) return std::move(plan->answer);
  const bool succeeded = txn_succeeded(plan->answer);
  std::vector<PlannedWrite> own_writes;
  for (const PlannedWrite& write : plan->writes) {
    const RemoteItem* const of = remote.find(write.key);
    if (of == nullptr) {
      own_writes.push_back(write);
      continue;
    }
    if (!write.keeps_lifetime && remote.has_ended(*of, write.lease))
      return refused_at(Errc::kLeaseNotFound,
                        member_name(succeeded ? "then" : "else", write.operation));
    using Kind = Operation::Kind;
    const Kind put = write.keeps_lifetime ? Kind::kPutKeepingTtl : Kind::kPut;
    remote.add_write(*of, {write.after.version != 0 ? put : Kind::kRemove, std::string(write.key),
                           std::string(write.value), write.lease, write.ttl_ms});
  }
  if (decide.terms.pools_quotas) {
    auto refusal = pool_quotas(entry, decide, intended_writes(*plan), remote);
    if (!refusal) return refusal.error();
    if (*refusal) return std::move(**refusal);
  }
  for (const TxnOp& op : succeeded ? txn.then : txn.otherwise)
    if (decide.terms.paged && op.kind == TxnOp::Kind::kRemovePrefix)
      remote.remove_by_prefix(op.key);
  plan->writes = std::move(own_writes);
  return apply_plan(entry, own, std::move(*plan));
}

/// Returns the refusal of a batch whose condition or one of whose requirements does not hold.
EngineResult<std::optional<Answer>> batch_mismatch(const Command& batch, RemoteKeys& remote) {
  const auto mismatch = [](Revision current, std::string member) {
    Answer refusal = refused_at(Errc::kRevisionMismatch, std::move(member));
    refusal.revision = current;
    return std::optional(std::move(refusal));
  };
  const auto first = remote.stamps(batch.operations.front().key);
  if (!first) return first.error();
  if (!batch.condition.holds(first->mod_revision)) return mismatch(first->mod_revision, {});
  for (std::size_t i = 0; i < batch.requirements.size(); ++i) {
    const auto stamps = remote.stamps(batch.requirements[i].key);
    if (!stamps) return stamps.error();
    if (stamps->mod_revision != batch.requirements[i].revision)
      return mismatch(stamps->mod_revision, member_name("require", i));
  }
  return std::optional<Answer>();
}

/// Decides a batch. This partition's operations go to the table of items as a batch of their own.
EngineResult<Answer> decide_batch(Applying& entry, const Decide& decide, RemoteKeys& remote) {
  const std::size_t members = entry.command.operations.size() + entry.command.requirements.size();
  for (std::size_t position = 0; position < members; ++position) remote.begin_member(position);
  if (const auto& missing = remote.missing()) return ask_for(*missing, decide, entry);
  auto mismatch = batch_mismatch(entry.command, remote);
  if (!mismatch) return mismatch.error();
  if (*mismatch) return std::move(**mismatch);
  Command own;
  own.level = entry.command.level;
  own.return_previous = entry.command.return_previous;
  std::map<std::string_view, bool> present;
  std::uint64_t deleted = 0;
  for (const Operation& operation : entry.command.operations) {
    const RemoteItem* const of = remote.find(operation.key);
    if (of == nullptr) {
      own.operations.push_back(operation);
      continue;
    }
    if (remote.has_ended(*of, operation.lease)) return refused_with(Errc::kLeaseNotFound);
    const bool puts = operation.kind == Operation::Kind::kPut;
    bool& exists = present.try_emplace(operation.key, of->item.version != 0).first->second;
    const bool existed = std::exchange(exists, puts);
    deleted += existed && !puts ? 1 : 0;
    if (existed || puts) remote.add_write(*of, operation);
  }
  if (decide.terms.pools_quotas) {
    auto refusal = pool_quotas(entry, decide, intended_writes(entry.command.operations), remote);
    if (!refusal) return refusal.error();
    if (*refusal) return std::move(**refusal);
  }
  Applying rest{entry.group,   own,         entry.revision, entry.now_ms,    entry.database,
                entry.changes, entry.items, false,          entry.next_table};
  rest.fits_quotas = entry.fits_quotas;
  EngineResult<Answer> answer = rest.pass_on();
  entry.may_repeat = rest.may_repeat;
  if (answer && !answer->error) answer->deleted += deleted;
  return answer;
}

/// Removes the keys below the prefix that are older than the transaction. The cursor sees them all:
/// the Gather of the prefix ended its batch, and the keys have been locked since. Newer keys may
/// have come by a handover, and stay.
EngineResult<void> remove_older_keys(Applying& late, const std::string& prefix) {
  const KeyRange range = range_of_prefix(prefix);
  Cursor cursor(late.database, late.group.current_prefix, nullptr, true, Cursor::Begin::kNowhere);
  cursor.leave_values_in_files();
  for (cursor.seek_range(range); cursor.valid() && range.contains(cursor.key()); cursor.next()) {
    if (!late.group.owns(cursor.key())) continue;
    const auto known = late.items.look_up(late.group, cursor.key());
    if (!known) return known.error();
    if ((*known)->present() && (*known)->mod_revision < late.revision)
      late.items.remove(late.group, late.revision, cursor.key(), **known);
  }
  return cursor.status();
}

}  // namespace

EngineResult<Answer> apply_gather(Applying& entry, const Gather& gather) {
  const auto gathered =
      gather_items(entry, gather.reads, std::min<std::size_t>(gather.bytes_max, kCommitPageBytes));
  if (!gathered) return gathered.error();
  return answer_with(*gathered, entry);
}

EngineResult<Answer> apply_prepare(Applying& entry, const Prepare& prepare, PreparedTxn& txn) {
  const auto reads = std::span(prepare.reads).first(prepare.only_locks ? 0 : prepare.reads.size());
  auto gathered = gather_items(entry, reads, kCommitPageBytes);
  if (!gathered) return gathered.error();
  if (gathered->keys.size() + gathered->ranges.size() < reads.size())
    return refused_with(Errc::kTooLarge);
  for (const LeaseId lease : prepare.leases) {
    const auto refusal = check_lease(entry, lease);
    if (!refusal) return refusal.error();
    if (*refusal)
      gathered->ended_leases.push_back({entry.group.id, lease});
    else
      txn.leases.push_back(lease);
  }
  if (prepare.pools_quotas && entry.group.quota_check != nullptr)
    gathered->quotas = entry.group.quota_check->quotas_on(txn.locks.written);
  Answer answer = answer_with(*gathered, entry);
  if (answer.error) return answer;
  auto refusal = reserve_growth(entry, prepare, txn);
  if (!refusal) return refusal.error();
  return *refusal ? std::move(**refusal) : std::move(answer);
}

EngineResult<Answer> apply_decide(Applying& entry, const Decide& decide,
                                  std::span<const Gathered* const> staged, Decision& decision) {
  if (decide.terms.claim) return answer_claim(entry, decide.terms);
  AppliedItems own(entry);
  RemoteKeys remote(entry.command, decide, staged, entry.revision, own);
  EngineResult<Answer> answer = entry.command.kind == CommandKind::kTxn
                                    ? decide_txn(entry, decide, own, remote)
                                    : decide_batch(entry, decide, remote);
  decision = remote.take_decision();
  return answer;
}

EngineResult<void> write_outcome(Applying& entry, const Outcome& outcome) {
  if (outcome.writes.empty() && outcome.removed_prefixes.empty()) return {};
  if (QuotaCheck* const quotas = entry.group.quota_check)
    for (const ForfeitedShare& share : outcome.forfeits) quotas->forfeit(share);
  Applying late{entry.group,    entry.command, outcome.decided, entry.now_ms,
                entry.database, entry.changes, entry.items};
  entry.group.late_in_batch.push_back(outcome.decided);
  for (const Operation& write : outcome.writes) {
    const auto known = entry.items.look_up(entry.group, write.key);
    if (!known) return known.error();
    if (write.kind != Operation::Kind::kRemove) {
      const KeyLifetime lifetime{write.lease, write.ttl_ms,
                                 write.kind == Operation::Kind::kPutKeepingTtl};
      auto put = put_item(late, write.key, write.value, lifetime, **known);
      if (!put) return put;
    } else if ((*known)->present()) {
      entry.items.remove(entry.group, outcome.decided, write.key, **known);
    }
  }
  for (const std::string& prefix : outcome.removed_prefixes)
    if (auto done = remove_older_keys(late, prefix); !done) return done;
  return {};
}

}  // namespace cairn::kv
