#include "kv/engine/core/state_hash.h"

#include "kv/command/util/bytes.h"
#include "kv/engine/storage/common/hash.h"

namespace cairn::kv {
namespace {

constexpr std::uint8_t kForm = 2;  // 1 had items alone

}  // namespace

std::uint64_t StateHash::key_hash(std::string_view key) noexcept {
  return hash64(key, kKeySeed);
}

std::uint64_t StateHash::word_of(std::uint64_t key_hash, const ItemMeta& meta) noexcept {
  char bytes[8 * 6];
  char* at = bytes;
  for (const std::uint64_t field : {meta.create_revision, meta.mod_revision, meta.version,
                                    meta.lease, meta.value_hash.low, meta.value_hash.high}) {
    store_le(field, at);
    at += sizeof field;
  }
  const std::uint64_t word = hash64({bytes, sizeof bytes}, key_hash);
  return word != 0 ? word : 1;
}

std::uint64_t StateHash::word_of_record(std::uint64_t key_hash, std::string_view record) noexcept {
  std::optional<ItemMeta> meta = parse_stored_item(record);
  if (!meta) return hash64(record, ~key_hash);  // not an item, and equal to none
  // A value has matched its hash on its way into a file, and has a checksum there.
  if (!is_placed(record)) meta->value_hash = hash128(record.substr(0, meta->value_size));
  return word_of(key_hash, *meta);
}

std::uint64_t StateHash::record_word(Space space, std::string_view key,
                                     std::string_view value) noexcept {
  return hash64(value, hash64(key, kKeySeed + static_cast<std::uint64_t>(space)));
}

void StateHash::set_buckets(const StateBuckets& buckets) noexcept {
  buckets_ = buckets;
  total_ = 0;
  for (const std::uint64_t bucket : buckets_) total_ ^= bucket;
}

std::string StateHash::encode(const GroupRecord& record) const {
  std::string bytes;
  encode(record, bytes);
  return bytes;
}

void StateHash::encode(const GroupRecord& record, std::string& into) const {
  into.resize(1 + 8 * (3 + kStateBuckets));
  ByteStorer out{into.data()};
  out.le(kForm);
  out.le(record.applied);
  out.le(record.generation);
  out.le(odd_at);
  for (const std::uint64_t bucket : buckets_) out.le(bucket);
}

std::optional<StateHash> StateHash::decode(std::string_view bytes, const GroupRecord& record) {
  ByteReader in(bytes);
  StateHash hash;
  StateBuckets buckets{};
  const auto form = in.le<std::uint8_t>();
  const auto applied = in.le<std::uint64_t>();
  const auto generation = in.le<std::uint64_t>();
  hash.odd_at = in.le<std::uint64_t>();
  for (std::uint64_t& bucket : buckets) bucket = in.le<std::uint64_t>();
  if (!in.done() || form != kForm || applied != record.applied || generation != record.generation)
    return std::nullopt;
  hash.set_buckets(buckets);
  return hash;
}

raft::Index StateHash::decode_odd(std::string_view bytes, const GroupRecord& record) {
  ByteReader in(bytes);
  const auto form = in.le<std::uint8_t>();
  (void)in.le<std::uint64_t>();  // the applied index
  const auto generation = in.le<std::uint64_t>();
  const auto odd_at = in.le<std::uint64_t>();
  return in.ok() && form <= kForm && generation == record.generation ? odd_at : 0;
}

void StateMarks::keep(const StateMark& mark) {
  recent_[mark.index % kRecent] = mark;
  if (mark.index % kGrid != 0) return;
  last_grid_ = grid_[mark.index / kGrid % kKept] = mark;
  if (mark.index % kCoarse == 0) last_coarse_ = mark;
}

void StateMarks::publish(raft::Index index, const StateHash& hash) {
  const std::lock_guard lock(mutex_);
  for (const StateMark& mark : fresh_) keep(mark);
  fresh_.clear();
  newest_ = {index, hash.total()};
  buckets_ = hash.buckets();
}

void StateMarks::reset() {
  const std::lock_guard lock(mutex_);
  fresh_.clear();
  recent_ = {};
  grid_ = {};
  newest_ = last_grid_ = last_coarse_ = {};
}

std::optional<std::uint64_t> StateMarks::at(raft::Index index) const {
  const std::lock_guard lock(mutex_);
  if (index == 0) return std::nullopt;
  for (const StateMark& mark : {newest_, recent_[index % kRecent], grid_[index / kGrid % kKept]})
    if (mark.index == index) return mark.hash;
  return std::nullopt;
}

std::vector<StateMark> StateMarks::newest() const {
  const std::lock_guard lock(mutex_);
  std::vector<StateMark> marks;
  for (const StateMark& mark : {newest_, last_grid_, last_coarse_})
    if (mark.index != 0 && (marks.empty() || marks.back().index != mark.index))
      marks.push_back(mark);
  return marks;
}

StateBuckets StateMarks::buckets(raft::Index* index) const {
  const std::lock_guard lock(mutex_);
  *index = newest_.index;
  return buckets_;
}

}  // namespace cairn::kv
