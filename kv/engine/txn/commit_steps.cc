#include "kv/engine/txn/commit_steps.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/limits.h"
#include "kv/command/txn_codec.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/item_store.h"
#include "kv/engine/core/quota_check.h"
#include "kv/engine/leases/leases.h"
#include "kv/engine/txn/quota_pool.h"
#include "kv/engine/txn/remote_keys.h"
#include "kv/engine/txn/txn_apply.h"

namespace cairn::kv {
namespace {

/// What a gathered item takes beside its key and its value.
constexpr std::size_t kGatheredItemBytes = 60;

/// Collects the answer of a Prepare within the size of an answer. Single keys come first.
class ItemGatherer {
 public:
  ItemGatherer(raft::GroupId group, AppliedItems& source) : group_(group), source_(source) {}

  EngineResult<void> read_key(const WantedRead& read) {
    const std::string& key = read.range.start;
    Item item{.key = key};
    const auto known = source_.look_up(key);
    if (!known) return known.error();
    const std::uint32_t value_bytes = (*known)->present() ? (*known)->value_size : 0;
    if (read.value_bytes != 0) {
      auto found = source_.item(key);
      if (!found) return found.error();
      if (*found) item = std::move(**found);
      keep_wanted(read, item);
    } else {
      const auto stamps = source_.stamps(key);
      if (!stamps) return stamps.error();
      item.create_revision = stamps->create_revision;
      item.mod_revision = stamps->mod_revision;
      item.version = stamps->version;
    }
    bytes_ += size_of(item);
    gathered.keys.push_back({group_, std::move(item), value_bytes});
    return {};
  }

  EngineResult<void> read_range(const WantedRead& read) {
    RemoteRange& range = gathered.ranges.emplace_back(RemoteRange{read.range});
    if (read.range.empty()) return {};
    return source_.walk(read.range, [&](Item&& item) {
      const auto value_bytes = static_cast<std::uint32_t>(item.value.size());
      keep_wanted(read, item);
      if (range.items.size() == read.limit || bytes_ + size_of(item) > kBytesMax) {
        range.unknown_from = std::move(item.key);
        return false;
      }
      bytes_ += size_of(item);
      range.items.push_back({group_, std::move(item), value_bytes});
      return true;
    });
  }

  [[nodiscard]] bool too_large() const { return bytes_ > kAnswerRecordBytesMax; }

  Gathered gathered;

 private:
  /// It leaves room for the bounds of the ranges.
  static constexpr std::size_t kBytesMax = kAnswerRecordBytesMax - (64u << 10);

  static void keep_wanted(const WantedRead& read, Item& item) {
    if (item.value.size() <= read.value_bytes) return;
    item.value.resize(read.value_bytes);
    item.value.shrink_to_fit();
  }

  static std::size_t size_of(const Item& item) {
    return item.key.size() + item.value.size() + kGatheredItemBytes;
  }

  const raft::GroupId group_;
  AppliedItems& source_;
  std::size_t bytes_ = 0;
};

/// Reserves for the larger put of each key. A put that shrinks an item frees nothing yet.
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

/// Returns the branch that the conditions choose, or neither if they refuse the transaction.
EngineResult<TxnBranches> branch_taken(const Applying& entry, RemoteKeys& remote) {
  TxnBody question;
  question.conditions = entry.command.txn.conditions;
  const EngineResult<TxnPlan> plan = plan_txn(question, entry.revision, remote);
  if (!plan) return plan.error();
  if (plan->answer.error || remote.exhausted()) return TxnBranches::kNeither;
  return txn_succeeded(plan->answer) ? TxnBranches::kThen : TxnBranches::kOtherwise;
}

EngineResult<Answer> decide_txn(Applying& entry, const Decide& decide, AppliedItems& own,
                                RemoteKeys& remote) {
  const auto again_with_values_of = [&](TxnBranches branches) {
    return again_on({branches, decide.terms.pools_quotas}, entry);
  };
  const bool has_both = decide.terms.values_of == TxnBranches::kBoth;
  if (!has_both) {
    const EngineResult<TxnBranches> taken = branch_taken(entry, remote);
    if (!taken) return taken.error();
    if (*taken != TxnBranches::kNeither && *taken != decide.terms.values_of)
      return again_with_values_of(*taken);
  }
  EngineResult<TxnPlan> plan = plan_txn(entry.command.txn, entry.revision, remote);
  if (!plan) return plan.error();
  if (remote.exhausted())
    return has_both ? again_with_values_of(TxnBranches::kNeither) : refused_with(Errc::kTooLarge);
  if (plan->answer.error) return std::move(plan->answer);
  const bool succeeded = txn_succeeded(plan->answer);
  std::vector<PlannedWrite> own_writes;
  for (const PlannedWrite& write : plan->writes) {
    const RemoteItem* const of = remote.find(write.key);
    if (of == nullptr) {
      own_writes.push_back(write);
      continue;
    }
    if (remote.has_ended(*of, write.lease))
      return refused_at(Errc::kLeaseNotFound,
                        member_name(succeeded ? "then" : "else", write.operation));
    using Kind = Operation::Kind;
    remote.add_write(*of,
                     {write.after.version != 0 ? Kind::kPut : Kind::kRemove, std::string(write.key),
                      std::string(write.value), write.lease, write.ttl_ms});
  }
  if (decide.terms.pools_quotas) {
    auto refusal = pool_quotas(entry, decide, intended_writes(*plan), remote);
    if (!refusal) return refusal.error();
    if (*refusal) return std::move(**refusal);
  }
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

/// The operations of this partition go on to the table of items as a batch of their own.
EngineResult<Answer> decide_batch(Applying& entry, const Decide& decide, RemoteKeys& remote) {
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

}  // namespace

bool prepare_reads_batch(const Prepare& prepare, const Group& group, ItemStore& items) {
  return std::ranges::any_of(prepare.reads, [&](const WantedRead& read) {
    return read.limit != 0 ||
           (read.value_bytes != 0 && items.maybe_unwritten(group, read.range.start));
  });
}

EngineResult<Answer> gather(Applying& entry, const Prepare& prepare, PreparedTxn& txn) {
  AppliedItems items(entry);
  ItemGatherer gatherer(entry.group.id, items);
  for (const WantedRead& read : prepare.reads) {
    const auto done = read.limit == 0 ? gatherer.read_key(read) : gatherer.read_range(read);
    if (!done) return done.error();
    if (gatherer.too_large()) return refused_with(Errc::kTooLarge);
  }
  for (const LeaseId lease : prepare.leases) {
    const auto refusal = check_lease(entry, lease);
    if (!refusal) return refusal.error();
    if (*refusal)
      gatherer.gathered.ended_leases.push_back({entry.group.id, lease});
    else
      txn.leases.push_back(lease);
  }
  if (prepare.pools_quotas && entry.group.quota_check != nullptr)
    gatherer.gathered.quotas = entry.group.quota_check->quotas_on(txn.locks.written);
  Answer answer = entry.applied();
  answer.record = encode_gathered(gatherer.gathered);
  if (answer.record.size() > kAnswerRecordBytesMax) return refused_with(Errc::kTooLarge);
  auto refusal = reserve_growth(entry, prepare, txn);
  if (!refusal) return refusal.error();
  return *refusal ? std::move(**refusal) : std::move(answer);
}

EngineResult<Answer> apply_decide(Applying& entry, const Decide& decide, Decision& decision) {
  if (decide.terms.claim) return answer_claim(entry, decide.terms);
  AppliedItems own(entry);
  RemoteKeys remote(decide, entry.revision, own);
  EngineResult<Answer> answer = entry.command.kind == CommandKind::kTxn
                                    ? decide_txn(entry, decide, own, remote)
                                    : decide_batch(entry, decide, remote);
  decision = remote.take_decision();
  return answer;
}

EngineResult<void> write_outcome(Applying& entry, const Outcome& outcome) {
  if (outcome.writes.empty()) return {};
  if (QuotaCheck* const quotas = entry.group.quota_check)
    for (const ForfeitedShare& share : outcome.forfeits) quotas->forfeit(share);
  Applying late{entry.group,    entry.command, outcome.decided, entry.now_ms,
                entry.database, entry.changes, entry.items};
  entry.group.late_in_batch.push_back(outcome.decided);
  for (const Operation& write : outcome.writes) {
    const auto known = entry.items.look_up(entry.group, write.key);
    if (!known) return known.error();
    if (write.kind == Operation::Kind::kPut) {
      auto put = put_item(late, write.key, write.value, {write.lease, write.ttl_ms}, **known);
      if (!put) return put;
    } else if ((*known)->present()) {
      entry.items.remove(entry.group, outcome.decided, write.key, **known);
    }
  }
  return {};
}

}  // namespace cairn::kv
