// The table of idempotency keys: which request came with a key and what it was answered, until the
// record expires by log time. The records and an index in order of expiry live in the database.
// Only the beginning of the index is in memory, whatever the table's size.
//
// Several groups may have used one key for different requests. A handover keeps all their records
// in a chain, in which each further record's key is a hash of the key of the record before.
#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/codec/lease_command.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/command/util/bytes.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/table.h"
#include "kv/engine/retries/idempotency_record.h"

namespace cairn::kv {
namespace {

/// An entry removes up to this many expired records. It adds at most one, so expiry keeps up.
constexpr std::size_t kExpiredPerEntryMax = 4;
constexpr std::size_t kInMemoryMax = 256;
/// A command to the table of holdings removes up to kSweptMax records. Beyond the first
/// kExpiredPerEntryMax it stops at kSweptBytesMax. Replicas must agree on both. A refill of the
/// in-memory index reads as much.
constexpr std::size_t kSweptMax = 128;
constexpr std::size_t kSweptBytesMax = 4u << 20;
constexpr std::size_t kExpiryBytes = 8;

std::string idempotency_suffix(std::uint64_t principal, std::string_view key) {
  std::string out;
  append_be(out, principal);
  out.append(key);
  return out;
}

std::string expiry_suffix(std::uint64_t expiry_ms, std::string_view record_suffix) {
  std::string out;
  append_be(out, expiry_ms);
  out.append(record_suffix);
  return out;
}

std::uint64_t word_of_index(std::string_view entry) {
  return StateHash::record_word(Space::kIdempotencyExpiry, entry, {});
}
std::uint64_t word_of(std::string_view suffix, std::string_view record) {
  return StateHash::record_word(Space::kIdempotency, suffix, record);
}

void append_extensions(std::string& form, const Command& command) {
  for (const Operation& operation : command.operations) {
    append_le(form, operation.lease);
    append_le(form, pack_ttl(operation.ttl_ms));
    if (operation.keep_ttl) form += "keep_ttl";
  }
  append_le(form, static_cast<std::uint32_t>(command.requirements.size()));
  for (const auto& [key, revision] : command.requirements) {
    append_sized(form, key);
    append_le(form, revision);
  }
  if (!command.fence) return;
  append_sized(form, command.fence->name);
  append_le(form, command.fence->token);
}

/// Hashes the fields that identify a request. All attempts of a transaction count as one request,
/// and so do the kDropBranches of a revocation, whichever revision they carry.
Hash128 request_hash(const Command& command) {
  if (command.txn.attempt) return hash128("attempt");
  if (lease_kind_of(command) == LeaseCommand::Kind::kDropBranches) return hash128("revoked");
  std::string form;
  append_le(form, static_cast<std::uint8_t>(command.kind));
  append_le(form, static_cast<std::uint8_t>(command.condition.if_absent));
  append_le(form, command.condition.if_revision);
  append_le(form, static_cast<std::uint8_t>(command.return_previous));
  append_sized(form, command.prefix);
  append_sized(form, command.start_after);
  append_le(form, command.limit);
  if (has_bounds(command.bounds)) {
    append_sized(form, command.bounds.start);
    append_sized(form, command.bounds.end);
  }
  append_sized(form, command.record);
  append_le(form, static_cast<std::uint32_t>(command.operations.size()));
  for (const Operation& operation : command.operations) {
    append_le(form, static_cast<std::uint8_t>(operation.kind));
    append_sized(form, operation.key);
    append_sized(form, operation.value_bytes());
  }
  if (command.kind == CommandKind::kTable) append_le(form, command.table);
  if (const auto& set = command.condition.revision_in) {
    append_le(form, static_cast<std::uint8_t>(set->all_but));
    for (const Revision revision : set->revisions) append_le(form, revision);
  }
  if (command.kind == CommandKind::kTxn) append_sized(form, encode_txn(command.txn));
  if (is_extended(command)) append_extensions(form, command);
  return hash128(form);
}

/// The records of one idempotency key that have not expired.
struct RecordChain {
  struct Link {
    std::string suffix;
    IdempotencyRecord record;
  };
  std::vector<Link> links{};
  std::string free_suffix{};  // the key for a further record
  bool replaces = false;      // An expired record was removed from `free_suffix`.
};

std::string next_in_chain(std::string_view suffix) {
  const Hash128 hash = hash128(suffix);
  std::string next(suffix.substr(0, sizeof(Command::principal)));
  append_le(next, hash.low);
  append_le(next, hash.high);
  return next;
}

/// Returns the stored answer for a retry, or nullopt if the command is new. Another group's step of
/// a prefix delete does not count, since each group takes its own step.
EngineResult<std::optional<Answer>> first_answer(const RecordChain& chain, const Hash128& request,
                                                 const Applying& entry) {
  std::optional<Answer> found;
  for (const auto& [suffix, known] : chain.links) {
    if (entry.command.kind == CommandKind::kRemovePrefix && known.origin != 0) continue;
    if (!found) found = refused_with(Errc::kIdempotencyMismatch);
    if (known.request != request) continue;
    auto first = decode_answer(known.answer);
    if (!first) return entry.database.corrupt();
    first->replayed = true;
    const bool same_route = take_repeat_route(*first) == repeat_route_of(entry.command);
    if (same_route || !found->replayed) found = std::move(*first);
  }
  return found;
}

/// Says whether an entry that has removed `records` and `bytes` may remove another expired record.
bool may_expire_more(bool sweeps, std::size_t records, std::size_t bytes) {
  return records < kExpiredPerEntryMax || (sweeps && records < kSweptMax && bytes < kSweptBytesMax);
}

class IdempotencyTable final : public Table {
 public:
  explicit IdempotencyTable(Group& group)
      : hash_(group.hash),
        holdings_(group.holdings),
        record_prefix_(group.prefix(Space::kIdempotency)),
        index_prefix_(group.prefix(Space::kIdempotencyExpiry)) {}

  EngineResult<void> load(const Database& database, std::uint32_t count) override;
  EngineResult<Answer> apply(Applying& entry) override;
  void expire(Applying& entry) override;
  std::uint32_t count() const override { return count_; }
  void save(Changes& changes) override;

  /// Asks for prepare() to refill the in-memory index in time, because the number of records that
  /// expire must not depend on what is in memory.
  bool reads_database(const Command* next, ItemStore& items) const override;
  EngineResult<void> prepare(const Database& database) override;
  EngineResult<void> take_copy(Applying& entry, const CopiedRecord& copy,
                               std::uint64_t giver_lease_ms) override;

 private:
  /// What an entry of the index and its record add to the hash together, and the record's size.
  struct Indexed {
    std::uint64_t words = 0;
    std::size_t bytes = 0;
  };

  [[nodiscard]] bool is_sweep(const Command* command) const {
    return command != nullptr && command->kind == CommandKind::kTable &&
           command->table == kHoldingsTable && holdings_.active();
  }
  EngineResult<Answer> apply_keyed(Applying& entry);
  /// Returns the bound that leaves no room for a further record of the command's user.
  [[nodiscard]] std::optional<std::pair<HoldingKind, HoldingBound>> obstacle(
      const Command& command) const;
  EngineResult<RecordChain> read_chain(std::string suffix, Applying& entry);
  void append(RecordChain& chain, IdempotencyRecord record, Applying& entry);
  void remove_stored(const std::string& suffix, std::uint64_t expiry_ms, std::string_view bytes,
                     Applying& entry);
  void add(const std::string& suffix, const IdempotencyRecord& record, Changes& changes);
  void remove(const std::string& indexed, Indexed record, Applying& entry);

  StateHash& hash_;
  HoldingLedger& holdings_;
  const std::string record_prefix_;
  const std::string index_prefix_;
  std::uint32_t count_ = 0;
  std::map<std::string, Indexed> next_to_expire_;  // the lowest entries of the index
  bool expiry_cut_short_ = false;                  // the current entry's expiry hit its bound
  bool whole_index_ = true;                        // all entries are in `next_to_expire_`
  std::string refill_from_;  // Refills seek here, past the tombstones; no entry is below.
};

EngineResult<void> IdempotencyTable::load(const Database& database, std::uint32_t count) {
  count_ = count;
  whole_index_ = count == 0;
  if (whole_index_) return {};
  const Cursor index(database, index_prefix_, nullptr, false);
  if (index.valid()) refill_from_ = index.key();
  holdings_.set_first_expiry(ByteReader(refill_from_).be<std::uint64_t>());
  return index.status();
}

void IdempotencyTable::save(Changes& /*changes*/) {
  const std::string& first =
      next_to_expire_.empty() ? refill_from_ : next_to_expire_.begin()->first;
  holdings_.set_first_expiry(count_ == 0 ? 0 : ByteReader(first).be<std::uint64_t>());
}

bool IdempotencyTable::reads_database(const Command* next, ItemStore& /*items*/) const {
  if (whole_index_) return false;
  if (!is_sweep(next)) return next_to_expire_.size() < kExpiredPerEntryMax;
  std::size_t bytes = 0;
  for (const auto& [indexed, record] : next_to_expire_) bytes += record.bytes;
  return may_expire_more(true, next_to_expire_.size(), bytes);
}

EngineResult<void> IdempotencyTable::prepare(const Database& database) {
  Cursor index(database, index_prefix_, nullptr, false, Cursor::Begin::kNowhere);
  index.seek(refill_from_);
  std::string record;
  for (std::size_t n = 0, bytes = 0; index.valid() && may_expire_more(true, n, bytes);
       index.next(), ++n) {
    const std::string_view entry = index.key();
    const auto [known, is_new] = next_to_expire_.try_emplace(std::string(entry));
    if (is_new) {
      const std::string_view suffix = entry.substr(std::min(kExpiryBytes, entry.size()));
      const EngineResult<bool> there = database.get(record_prefix_ + std::string(suffix), &record);
      if (!there) return there.error();
      known->second = {word_of_index(entry) ^ (*there ? word_of(suffix, record) : 0),
                       *there ? record.size() : 0};
    }
    bytes += known->second.bytes;
  }
  if (auto done = index.status(); !done) return done;
  whole_index_ = !index.valid();
  if (!next_to_expire_.empty()) refill_from_ = next_to_expire_.begin()->first;
  return {};
}

void IdempotencyTable::expire(Applying& entry) {
  const bool sweeps = is_sweep(&entry.command);
  expiry_cut_short_ = false;
  for (std::size_t n = 0, bytes = 0; may_expire_more(sweeps, n, bytes); ++n) {
    if (next_to_expire_.empty()) return;
    const auto& [indexed, record] = *next_to_expire_.begin();
    if (ByteReader(indexed).be<std::uint64_t>() > entry.now_ms) return;
    bytes += record.bytes;
    refill_from_ = indexed;
    remove(refill_from_, record, entry);
  }
  expiry_cut_short_ = true;
}

/// Removes an entry of the index and its record.
void IdempotencyTable::remove(const std::string& indexed, Indexed record, Applying& entry) {
  const std::string suffix = indexed.substr(std::min(kExpiryBytes, indexed.size()));
  std::string key = record_prefix_ + suffix;
  entry.database.garbage().note(key, key.size() + record.bytes);
  entry.changes.remove_record(std::move(key));
  entry.changes.remove(index_prefix_ + indexed);
  next_to_expire_.erase(indexed);
  hash_.toggle_other(record.words);
  holdings_.change(Space::kIdempotency, suffix, idempotency_holding(suffix, record.bytes), {});
  --count_;
}

EngineResult<Answer> IdempotencyTable::apply(Applying& entry) {
  if (!entry.command.idempotency_key.empty()) return apply_keyed(entry);
  if (!is_sweep(&entry.command)) return entry.pass_on();
  EngineResult<Answer> answer = entry.pass_on();
  if (answer && !answer->error && expiry_cut_short_) answer->more = true;
  return answer;
}

std::optional<std::pair<HoldingKind, HoldingBound>> IdempotencyTable::obstacle(
    const Command& command) const {
  const std::uint32_t keys_max = command.idempotency_keys_max;
  if (count_ >= keys_max) return std::pair(kHeldIdempotencyKeys, HoldingBound::kPartition);
  if (const auto bound =
          holdings_.obstacle(command.principal, kHeldIdempotencyKeys, 1, count_, keys_max))
    return std::pair(kHeldIdempotencyKeys, *bound);
  // Check room for one byte, since the answer's size is unknown. One answer may exceed the limit.
  if (const auto bound = holdings_.obstacle(command.principal, kHeldAnswerBytes, 1))
    return std::pair(kHeldAnswerBytes, *bound);
  return std::nullopt;
}

EngineResult<Answer> IdempotencyTable::apply_keyed(Applying& entry) {
  const Command& command = entry.command;
  const Hash128 request = request_hash(command);
  auto chain = read_chain(idempotency_suffix(command.principal, command.idempotency_key), entry);
  if (!chain) return chain.error();
  auto first = first_answer(*chain, request, entry);
  if (!first) return first.error();
  if (*first) return std::move(**first);
  if (const auto full = chain->replaces ? std::nullopt : obstacle(command)) {
    // Ending a lease or a lock must succeed, so run the command without an idempotency record. A
    // retry then gets the answer that the lease or lock is gone.
    if (holdings_.active() && is_lease_upkeep(command)) return entry.pass_on();
    entry.may_repeat = true;
    return holdings_.refuse(full->first, full->second);
  }
  EngineResult<Answer> answer = entry.pass_on();
  if (!answer || entry.may_repeat || answer->wrong_epoch) return answer;
  // A failed attempt is not kept, since the next attempt may differ.
  if (command.txn.attempt && !txn_succeeded(*answer)) return answer;
  std::string kept = entry.group.record.level >= kReshardingLevel
                         ? encode_with_route(*answer, repeat_route_of(command))
                         : encode_answer(*answer);
  append(*chain, {request, entry.now_ms + command.idempotency_window_ms, std::move(kept)}, entry);
  return answer;
}

EngineResult<RecordChain> IdempotencyTable::read_chain(std::string suffix, Applying& entry) {
  RecordChain chain;
  for (;; suffix = next_in_chain(suffix)) {
    const auto stored = entry.read_record(record_prefix_ + suffix);
    if (!stored) return stored.error();
    if (!*stored) break;
    std::optional<IdempotencyRecord> known = decode_idempotency(**stored);
    if (!known) return entry.database.corrupt();
    if (known->expiry_ms <= entry.now_ms) {  // expire() has not come to it yet
      remove_stored(suffix, known->expiry_ms, **stored, entry);
      chain.replaces = true;
      break;
    }
    chain.links.push_back({suffix, std::move(*known)});
    if (!entry.group.ownership && chain.links.back().record.origin == 0) break;
  }
  chain.free_suffix = std::move(suffix);
  return chain;
}

/// Adds a record to a chain, and extends the earlier records so that none expires before a record
/// that is found through it.
void IdempotencyTable::append(RecordChain& chain, IdempotencyRecord record, Applying& entry) {
  for (auto& [suffix, earlier] : chain.links) {
    if (earlier.expiry_ms >= record.expiry_ms) continue;
    remove_stored(suffix, earlier.expiry_ms, encode_idempotency(earlier), entry);
    earlier.expiry_ms = record.expiry_ms;
    add(suffix, earlier, entry.changes);
  }
  record.chain = chain.links.empty() ? std::string() : chain.links.front().suffix;
  add(chain.free_suffix, record, entry.changes);
}

/// Stores a copy as a normal record, which takes effect at once and outlives a failed handover.
/// That is safe because a request's stored answer is correct in any group.
EngineResult<void> IdempotencyTable::take_copy(Applying& entry, const CopiedRecord& copy,
                                               std::uint64_t /*giver_lease_ms*/) {
  const Ownership::Handover& handover = entry.group.ownership->handover;
  // The attempt's timestamp is a lower bound on the giver's log time.
  const std::uint64_t giver_ms = handover.attempt >> kRevisionCounterBits;
  std::optional<IdempotencyRecord> record = decode_idempotency(copy.value.value_or(""));
  if (!record || record->expiry_ms <= giver_ms) return {};
  // Convert the expiry to this group's log time. Without a timeline, that time may be about to jump
  // to the giver's, so count from the later of the two.
  const bool has_timeline = entry.group.record.timeline.begun();
  record->expiry_ms += (has_timeline ? entry.now_ms : std::max(entry.now_ms, giver_ms)) - giver_ms;
  if (record->origin == 0) record->origin = handover.peer;
  if (record->origin == entry.group.id) record->origin = 0;
  auto chain = read_chain(record->chain.empty() ? copy.key : record->chain, entry);
  if (!chain) return chain.error();
  const auto is_same = [&given = *record](const RecordChain::Link& own) {
    return own.record.request == given.request && own.record.answer == given.answer;
  };
  if (std::ranges::none_of(chain->links, is_same)) append(*chain, std::move(*record), entry);
  return {};
}

void IdempotencyTable::remove_stored(const std::string& suffix, std::uint64_t expiry_ms,
                                     std::string_view bytes, Applying& entry) {
  const std::string indexed = expiry_suffix(expiry_ms, suffix);
  remove(indexed, {word_of(suffix, bytes) ^ word_of_index(indexed), bytes.size()}, entry);
}

void IdempotencyTable::add(const std::string& suffix, const IdempotencyRecord& record,
                           Changes& changes) {
  std::string bytes = encode_idempotency(record);
  std::string entry = expiry_suffix(record.expiry_ms, suffix);
  const Indexed indexed{word_of(suffix, bytes) ^ word_of_index(entry), bytes.size()};
  hash_.toggle_other(indexed.words);
  holdings_.change(Space::kIdempotency, suffix, {}, idempotency_holding(suffix, indexed.bytes));
  changes.put_record(record_prefix_ + suffix, std::move(bytes));
  changes.put(index_prefix_ + entry, {});
  ++count_;
  if (entry < refill_from_) refill_from_ = entry;
  if (!whole_index_ && (next_to_expire_.empty() || entry > next_to_expire_.rbegin()->first)) return;
  next_to_expire_.emplace(std::move(entry), indexed);
  if (next_to_expire_.size() > kInMemoryMax) {
    next_to_expire_.erase(std::prev(next_to_expire_.end()));
    whole_index_ = false;
  }
}

bool accepts_idempotency(const TableRecord& record) {
  if (record.space == Space::kIdempotency)
    return record.key.size() > 8 && decode_idempotency(record.value).has_value();
  return record.key.size() > 16 && record.value.empty();
}

void retime_idempotency(Space space, std::string& key, std::string& value, std::uint64_t by_ms) {
  if (space == Space::kIdempotencyExpiry) {
    ByteReader in(key);
    const auto expiry_ms = in.be<std::uint64_t>();
    if (in.ok()) key = expiry_suffix(expiry_ms + by_ms, in.rest());
  } else if (std::optional<IdempotencyRecord> record = decode_idempotency(value)) {
    record->expiry_ms += by_ms;
    value = encode_idempotency(*record);
  }
}

}  // namespace

TableType idempotency_table() {
  return {.first_space = Space::kIdempotency,
          .last_space = Space::kIdempotencyExpiry,
          .make = make_table<IdempotencyTable>,
          .accepts = accepts_idempotency,
          .hash = hash_whole_record,
          .copied = {Space::kIdempotency},
          .copies = repeat_may_follow,
          .retime = retime_idempotency};
}

}  // namespace cairn::kv
