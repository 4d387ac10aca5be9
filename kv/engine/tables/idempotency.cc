// The table of idempotency keys: which request came with a key and what it was answered, until the
// record expires by log time. The records and an index in order of expiry live in the database.
// Only the beginning of the index is in memory, whatever the table's size.
#include "kv/engine/tables/idempotency.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "kv/command/bytes.h"
#include "kv/command/txn_codec.h"
#include "kv/engine/groups.h"
#include "kv/engine/table.h"

namespace cairn::kv {
namespace {

constexpr std::uint8_t kIdempotencyForm = 1;
/// An entry adds at most one record, so expiry keeps up.
constexpr std::size_t kExpiredPerEntryMax = 4;
constexpr std::size_t kInMemoryMax = 256;
constexpr std::size_t kRefillMax = 128;
constexpr std::size_t kExpiryBytes = 8;

struct IdempotencyRecord {
  Hash128 request;
  std::uint64_t expiry_ms = 0;
  std::string answer;
};

std::string encode_idempotency(const IdempotencyRecord& record) {
  std::string out;
  append_le(out, kIdempotencyForm);
  append_le(out, record.request.low);
  append_le(out, record.request.high);
  append_le(out, record.expiry_ms);
  append_sized(out, record.answer);
  return out;
}

std::optional<IdempotencyRecord> decode_idempotency(std::string_view bytes) {
  ByteReader in(bytes);
  IdempotencyRecord record;
  if (in.le<std::uint8_t>() != kIdempotencyForm) return std::nullopt;
  record.request.low = in.le<std::uint64_t>();
  record.request.high = in.le<std::uint64_t>();
  record.expiry_ms = in.le<std::uint64_t>();
  record.answer = std::string(in.sized());
  if (!in.done()) return std::nullopt;
  return record;
}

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
    append_le(form, operation.ttl_ms);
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

/// Hashes what makes two requests the same. All attempts of a transaction are the same request.
Hash128 request_hash(const Command& command) {
  if (command.txn.attempt) return hash128("attempt");
  std::string form;
  append_le(form, static_cast<std::uint8_t>(command.kind));
  append_le(form, static_cast<std::uint8_t>(command.condition.if_absent));
  append_le(form, command.condition.if_revision);
  append_le(form, static_cast<std::uint8_t>(command.return_previous));
  append_sized(form, command.prefix);
  append_sized(form, command.start_after);
  append_le(form, command.limit);
  append_sized(form, command.record);
  append_le(form, static_cast<std::uint32_t>(command.operations.size()));
  for (const Operation& operation : command.operations) {
    append_le(form, static_cast<std::uint8_t>(operation.kind));
    append_sized(form, operation.key);
    append_sized(form, operation.value);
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

EngineResult<Answer> first_answer(const IdempotencyRecord& known, const Hash128& request,
                                  const Database& database) {
  if (known.request != request) return refused_with(Errc::kIdempotencyMismatch);
  auto first = decode_answer(known.answer);
  if (!first) return database.corrupt();
  first->replayed = true;
  return std::move(*first);
}

class IdempotencyTable final : public Table {
 public:
  explicit IdempotencyTable(Group& group)
      : hash_(group.hash),
        record_prefix_(group.prefix(Space::kIdempotency)),
        index_prefix_(group.prefix(Space::kIdempotencyExpiry)) {}

  EngineResult<void> load(const Database& /*database*/, std::uint32_t count) override {
    count_ = count;
    whole_index_ = count == 0;
    return {};
  }
  EngineResult<Answer> apply(Applying& entry) override {
    return entry.command.idempotency_key.empty() ? entry.pass_on() : apply_keyed(entry);
  }
  void expire(Applying& entry) override;
  std::uint32_t count() const override { return count_; }

  /// How many records expire must not depend on what is in memory, so prepare() refills in time.
  bool reads_database(const Command* /*next*/, ItemStore& /*items*/) const override {
    return !whole_index_ && next_to_expire_.size() < kExpiredPerEntryMax;
  }
  EngineResult<void> prepare(const Database& database) override;

 private:
  EngineResult<Answer> apply_keyed(Applying& entry);
  void add(const std::string& suffix, const IdempotencyRecord& record, Changes& changes);
  void remove(const std::string& indexed, std::uint64_t words, Changes& changes);

  StateHash& hash_;
  const std::string record_prefix_;
  const std::string index_prefix_;
  std::uint32_t count_ = 0;
  /// Maps the lowest entries of the index to what they and their records add to the hash.
  std::map<std::string, std::uint64_t> next_to_expire_;
  bool whole_index_ = true;  // all entries are in `next_to_expire_`
  std::string refill_from_;  // no entry is below it, which spares a walk over removed ones
};

EngineResult<void> IdempotencyTable::prepare(const Database& database) {
  Cursor index(database, index_prefix_, nullptr, false);
  index.seek(refill_from_);
  std::string record;
  for (; index.valid() && next_to_expire_.size() < kRefillMax; index.next()) {
    const std::string_view entry = index.key();
    const std::string_view suffix = entry.substr(std::min(kExpiryBytes, entry.size()));
    const EngineResult<bool> there = database.get(record_prefix_ + std::string(suffix), &record);
    if (!there) return there.error();
    next_to_expire_.emplace(entry, word_of_index(entry) ^ (*there ? word_of(suffix, record) : 0));
  }
  if (auto done = index.status(); !done) return done;
  whole_index_ = !index.valid();
  if (!next_to_expire_.empty()) refill_from_ = next_to_expire_.begin()->first;
  return {};
}

void IdempotencyTable::expire(Applying& entry) {
  for (std::size_t n = 0; n < kExpiredPerEntryMax && !next_to_expire_.empty(); ++n) {
    const auto& [indexed, words] = *next_to_expire_.begin();
    if (ByteReader(indexed).be<std::uint64_t>() > entry.now_ms) return;
    remove(std::string(indexed), words, entry.changes);
  }
}

/// Removes an entry of the index and its record, which add `words` to the hash together.
void IdempotencyTable::remove(const std::string& indexed, std::uint64_t words, Changes& changes) {
  changes.remove_record(record_prefix_ + indexed.substr(std::min(kExpiryBytes, indexed.size())));
  changes.remove(index_prefix_ + indexed);
  next_to_expire_.erase(indexed);
  hash_.toggle_other(words);
  --count_;
}

EngineResult<Answer> IdempotencyTable::apply_keyed(Applying& entry) {
  const Command& command = entry.command;
  const Hash128 request = request_hash(command);
  const std::string suffix = idempotency_suffix(command.principal, command.idempotency_key);
  const auto stored = entry.read_record(record_prefix_ + suffix);
  if (!stored) return stored.error();
  if (*stored) {
    const std::optional<IdempotencyRecord> known = decode_idempotency(**stored);
    if (!known) return entry.database.corrupt();
    if (known->expiry_ms > entry.now_ms) return first_answer(*known, request, entry.database);
    // It has expired, but expire() has not come to it yet. The new record takes its place.
    const std::string indexed = expiry_suffix(known->expiry_ms, suffix);
    remove(indexed, word_of(suffix, **stored) ^ word_of_index(indexed), entry.changes);
  } else if (count_ >= command.idempotency_keys_max) {
    entry.may_repeat = true;
    return refused_with(Errc::kOverloaded);
  }
  EngineResult<Answer> answer = entry.pass_on();
  if (!answer || entry.may_repeat) return answer;
  if (command.txn.attempt && !txn_succeeded(*answer)) return answer;  // the next one may differ
  add(suffix, {request, entry.now_ms + command.idempotency_window_ms, encode_answer(*answer)},
      entry.changes);
  return answer;
}

void IdempotencyTable::add(const std::string& suffix, const IdempotencyRecord& record,
                           Changes& changes) {
  std::string bytes = encode_idempotency(record);
  std::string entry = expiry_suffix(record.expiry_ms, suffix);
  const std::uint64_t word = word_of(suffix, bytes) ^ word_of_index(entry);
  hash_.toggle_other(word);
  changes.put_record(record_prefix_ + suffix, std::move(bytes));
  changes.put(index_prefix_ + entry, {});
  ++count_;
  if (entry < refill_from_) refill_from_ = entry;
  if (!whole_index_ && (next_to_expire_.empty() || entry > next_to_expire_.rbegin()->first)) return;
  next_to_expire_.emplace(std::move(entry), word);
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

}  // namespace

std::optional<std::string> answer_in_idempotency_record(std::string_view record) {
  std::optional<IdempotencyRecord> decoded = decode_idempotency(record);
  if (!decoded) return std::nullopt;
  return std::move(decoded->answer);
}

TableType idempotency_table() {
  return {.first_space = Space::kIdempotency,
          .last_space = Space::kIdempotencyExpiry,
          .make = make_table<IdempotencyTable>,
          .accepts = accepts_idempotency,
          .hash = hash_whole_record,
          // A record does not name the keys that its request wrote.
          .half = [](const TableRecord&, const HalfOfKey&) { return Half::kBoth; }};
}

}  // namespace cairn::kv
