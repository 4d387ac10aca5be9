#include "kv/engine/core/holding_ledger.h"

#include <algorithm>
#include <utility>

namespace cairn::kv {

void HoldingLedger::change(Space space, std::string_view key, const Holding& before,
                           const Holding& after) {
  if (!active_ || before == after || !head_.covers(space, key)) return;
  move(before, false);
  move(after, true);
}

void HoldingLedger::move(const Holding& holding, bool adds) {
  if (holding.amounts == HoldingAmounts{}) return;
  Account& account = accounts_[holding.principal];
  for (std::size_t kind = 0; kind < total_.size(); ++kind) {
    std::uint64_t& own = account.amounts[kind];
    const std::uint64_t amount = holding.amounts[kind];
    const std::uint64_t now = adds ? own + amount : own - std::min(own, amount);
    total_[kind] = total_[kind] - own + now;
    own = now;
  }
  const std::string value = encode_holding_account(account.amounts);
  const std::uint64_t word =
      value.empty()
          ? 0
          : StateHash::record_word(kHoldingsSpace, holding_account_key(holding.principal), value);
  const std::uint64_t before = std::exchange(account.word, word);
  hash_.toggle_other(before ^ word);
  unsaved_.insert(holding.principal);
  unpublished_.insert(holding.principal);
  changed_ = true;
  if ((before == 0) == (word == 0)) return;
  stored_accounts_ = word != 0 ? stored_accounts_ + 1 : stored_accounts_ - 1;
  hash_head();
}

void HoldingLedger::add_in_memory(std::uint64_t principal, HoldingKind kind, std::int64_t amount) {
  accounts_[principal].amounts[kind] += static_cast<std::uint64_t>(amount);
  total_[kind] += static_cast<std::uint64_t>(amount);
  unpublished_.insert(principal);
  changed_ = true;
}

void HoldingLedger::set_first_expiry(std::uint64_t log_time_ms) {
  if (std::exchange(first_expiry_ms_, log_time_ms) != log_time_ms) changed_ = true;
}

HoldingAmounts HoldingLedger::room() const {
  HoldingAmounts room{};
  room[kHeldAnswerBytes] = room[kHeldSessionBytes] = head_.limits.answer_bytes;
  room[kHeldSessions] = sessions_max_;
  room[kHeldLeases] = room[kHeldLocks] = kHeldRecordsMax;
  room[kHeldLockBytes] = head_.limits.lock_bytes;
  return room;
}

std::optional<HoldingBound> HoldingLedger::obstacle(std::uint64_t principal, HoldingKind kind,
                                                    std::uint64_t wanted, std::uint64_t used,
                                                    std::uint64_t room) const {
  if (!active_ || wanted == 0) return std::nullopt;
  // Principal 0 has no account or limit. It stands for the program, the nodes, and everybody while
  // access control is off.
  const auto account = principal != 0 ? accounts_.find(principal) : accounts_.end();
  const std::uint64_t own = account != accounts_.end() ? account->second.amounts[kind] : 0;
  const std::uint64_t own_max = principal != 0 ? head_.limits.per_user[kind] : 0;
  const std::uint64_t free = room - std::min(room, used);
  if (own_max != 0 && own + wanted > own_max) return HoldingBound::kUser;
  if (wanted > free) return HoldingBound::kPartition;
  if (exceeds_fair_share(own, wanted, free)) return HoldingBound::kShare;
  return std::nullopt;
}

Answer HoldingLedger::refuse(HoldingKind kind, HoldingBound bound) {
  ++refused_[kind][static_cast<std::size_t>(bound)];
  changed_ = true;
  Answer answer = no_room_answer(kind, bound);
  if (!active_) answer.member.clear();  // Below level 5, answer exactly as earlier releases do.
  return answer;
}

void HoldingLedger::reset() {
  active_ = head_unsaved_ = false;
  head_ = {};
  head_word_ = first_expiry_ms_ = 0;
  accounts_.clear();
  stored_accounts_ = 0;
  total_ = {};
  unsaved_.clear();
  unpublished_.clear();
  changed_ = was_reset_ = true;
}

bool HoldingLedger::load(std::string_view key, std::string_view value) {
  const std::uint64_t word = StateHash::record_word(kHoldingsSpace, key, value);
  if (key == kHoldingsHeadKey) {
    std::optional<HoldingsHead> head = decode_holdings_head(value);
    if (head) head_ = std::move(*head);
    head_word_ = word;
    return head.has_value();
  }
  const std::optional<Holding> stored = decode_holding_account(key, value);
  if (!stored) return false;
  Account& account = accounts_[stored->principal];
  account.word = word;
  ++stored_accounts_;
  for (std::size_t kind = 0; kind < total_.size(); ++kind) {
    account.amounts[kind] += stored->amounts[kind];
    total_[kind] += stored->amounts[kind];
  }
  unpublished_.insert(stored->principal);
  return true;
}

void HoldingLedger::activate() {
  active_ = changed_ = true;
}

void HoldingLedger::set_head(HoldingsHead head) {
  head_ = std::move(head);
  changed_ = true;
  hash_head();
}

/// The head record is stored whenever an account is, because a restore that ends locks rewrites the
/// head to have the accounts counted again.
bool HoldingLedger::has_head_record() const {
  return stored_accounts_ != 0 || head_ != HoldingsHead();
}

void HoldingLedger::hash_head() {
  const std::uint64_t word =
      has_head_record()
          ? StateHash::record_word(kHoldingsSpace, kHoldingsHeadKey, encode_holdings_head(head_))
          : 0;
  if (word == head_word_) return;
  hash_.toggle_other(std::exchange(head_word_, word) ^ word);
  head_unsaved_ = true;
}

void HoldingLedger::save(const std::string& prefix, Changes& changes) {
  for (const std::uint64_t principal : std::exchange(unsaved_, {})) {
    const std::string key = prefix + holding_account_key(principal);
    const std::string value = encode_holding_account(accounts_[principal].amounts);
    value.empty() ? changes.remove(key) : changes.put(key, value);
  }
  if (!std::exchange(head_unsaved_, false)) return;
  const std::string key = prefix + std::string(kHoldingsHeadKey);
  has_head_record() ? changes.put(key, encode_holdings_head(head_)) : changes.remove(key);
}

void HoldingLedger::publish() {
  if (!std::exchange(changed_, false)) return;
  const std::lock_guard lock(mutex_);
  if (std::exchange(was_reset_, false)) shown_.by_principal.clear();
  for (const std::uint64_t principal : std::exchange(unpublished_, {})) {
    const HoldingAmounts amounts = accounts_[principal].amounts;
    if (amounts != HoldingAmounts{}) {
      shown_.by_principal[principal] = amounts;
    } else {
      shown_.by_principal.erase(principal);
      accounts_.erase(principal);
    }
  }
  shown_.limits = head_.limits;
  shown_.total = total_;
  shown_.room = room();
  shown_.counting = !head_.uncounted.empty();
  shown_.first_expiry_ms = first_expiry_ms_;
  shown_.refused = refused_;
}

HoldingsReport HoldingLedger::report(bool by_principal) const {
  const std::lock_guard lock(mutex_);
  if (by_principal) return shown_;
  return {.limits = shown_.limits,
          .total = shown_.total,
          .room = shown_.room,
          .counting = shown_.counting,
          .first_expiry_ms = shown_.first_expiry_ms,
          .refused = shown_.refused};
}

}  // namespace cairn::kv
