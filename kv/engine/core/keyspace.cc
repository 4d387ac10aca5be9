#include "kv/engine/core/keyspace.h"

#include <algorithm>
#include <boost/endian/conversion.hpp>
#include "kv/command/codec/lifetime_word.h"
#include "kv/command/codec/limits.h"
#include "kv/command/util/bytes.h"
#include "raft/core.h"

namespace cairn::kv {
namespace {

constexpr char kEngineArea = 0;
constexpr char kGroupArea = 1;
constexpr std::uint8_t kItemForm = kWholeItemForm;
constexpr std::uint8_t kFirstHeadForm = 1;  // of a group at the first level
constexpr std::uint8_t kLevelledHeadForm = 2;

std::string engine_key(char kind) {
  return {kEngineArea, kind};
}

void append_level_and_counts(std::string& out, const GroupRecord& record) {
  if (record.level == kFirstLevel) {
    append_le(out, record.counts.of(Space::kSession));
    append_le(out, record.counts.of(Space::kIdempotency));
    return;
  }
  append_le(out, record.level);
  if (record.level >= kCoordinationLevel) append_le(out, record.last_change);
  append_le(out, static_cast<std::uint8_t>(record.counts.nonzero().size()));
  for (const auto& [space, count] : record.counts.nonzero()) {
    append_le(out, static_cast<std::uint8_t>(space));
    append_le(out, count);
  }
}

void append_replicated(std::string& out, const GroupRecord& record) {
  append_le(out, record.level == kFirstLevel ? kFirstHeadForm : kLevelledHeadForm, record.applied,
            record.applied_term, record.config_index, record.last_revision, record.ceiling,
            record.lease_elapsed, record.epoch);
  append_level_and_counts(out, record);
  append_sized(out, raft::encode_configuration(record.config));
  if (record.level < kItemTtlLevel) return;
  const bool has_timeline = record.level >= kTimelineLevel && record.timeline.begun();
  if (record.ttls_unknown_until != 0 || record.forgotten_token != 0 || has_timeline)
    append_le(out, record.ttls_unknown_until);
  if (record.forgotten_token != 0 || has_timeline) append_le(out, record.forgotten_token);
  if (has_timeline) record.timeline.append_to(out);
}

bool read_level_and_counts(ByteReader& in, std::uint8_t form, GroupRecord& record) {
  record.last_change = record.last_revision;
  if (form == kFirstHeadForm) {
    record.counts.set(Space::kSession, in.le<std::uint32_t>());
    record.counts.set(Space::kIdempotency, in.le<std::uint32_t>());
    return true;
  }
  record.level = in.le<FeatureLevel>();
  if (record.level >= kCoordinationLevel) record.last_change = in.le<std::uint64_t>();
  Space last{};
  for (auto tables = in.le<std::uint8_t>(); tables > 0; --tables) {
    const auto space = static_cast<Space>(in.le<std::uint8_t>());
    const auto count = in.le<std::uint32_t>();
    if (space <= last || count == 0) return false;
    record.counts.set(space, count);
    last = space;
  }
  return form == kLevelledHeadForm && record.level > kFirstLevel && record.level <= kNewestLevel;
}

}  // namespace

std::string identity_key() {
  return engine_key('I');
}

std::string groups_prefix() {
  return engine_key('G');
}

std::string group_key(raft::GroupId group) {
  std::string key = engine_key('G');
  append_be(key, group);
  return key;
}

std::optional<raft::GroupId> parse_group_key(std::string_view key) {
  const std::string prefix = groups_prefix();
  if (!key.starts_with(prefix)) return std::nullopt;
  ByteReader in(key.substr(prefix.size()));
  const auto group = in.be<std::uint32_t>();
  return in.done() ? std::optional<raft::GroupId>(group) : std::nullopt;
}

std::string garbage_prefix() {
  return engine_key('X');
}

std::string state_hash_key(raft::GroupId group) {
  std::string key = engine_key('H');
  append_be(key, group);
  return key;
}

std::string garbage_key(raft::GroupId group, std::uint64_t generation) {
  std::string key = engine_key('X');
  append_be(key, group);
  append_be(key, generation);
  return key;
}

std::optional<Garbage> parse_garbage_key(std::string_view key) {
  if (!key.starts_with(garbage_prefix())) return std::nullopt;
  ByteReader in(key.substr(2));
  Garbage garbage;
  garbage.group = in.be<std::uint32_t>();
  garbage.generation = in.be<std::uint64_t>();
  if (!in.done()) return std::nullopt;
  return garbage;
}

std::string generation_prefix(raft::GroupId group, std::uint64_t generation) {
  std::string key(1, kGroupArea);
  append_be(key, group);
  append_be(key, generation);
  return key;
}

void store_space_prefix(raft::GroupId group, std::uint64_t generation, Space space, char* out) {
  out[0] = kGroupArea;
  boost::endian::store_big_u32(reinterpret_cast<unsigned char*>(out + 1), group);
  boost::endian::store_big_u64(reinterpret_cast<unsigned char*>(out + 1 + sizeof group),
                               generation);
  out[kGenerationPrefixBytes] = static_cast<char>(space);
}

std::string space_prefix(raft::GroupId group, std::uint64_t generation, Space space) {
  std::string key(kSpacePrefixBytes, '\0');
  store_space_prefix(group, generation, space, key.data());
  return key;
}

std::string encode_identity(const EngineIdentity& identity) {
  std::string out;
  append_le(out, identity.format);
  append_le(out, identity.cluster);
  append_le(out, identity.node);
  return out;
}

std::optional<EngineIdentity> decode_identity(std::string_view bytes) {
  ByteReader in(bytes);
  EngineIdentity identity;
  identity.format = in.le<std::uint16_t>();
  if (!in.ok()) return std::nullopt;
  if (identity.format > kNewestLevel) return identity;  // the rest may look otherwise
  identity.cluster = in.le<std::uint64_t>();
  identity.node = in.le<std::uint64_t>();
  if (!in.done()) return std::nullopt;
  return identity;
}

std::uint64_t GroupRecord::log_time_ms() const {
  return timeline.begun() ? timeline.time_at(lease_elapsed) : last_revision >> kRevisionCounterBits;
}

std::uint64_t GroupRecord::log_time_of(Revision revision) const {
  if (!timeline.begun()) return revision >> kRevisionCounterBits;
  return timeline.time_of(revision, {last_revision, lease_elapsed});
}

Revision GroupRecord::revision_ago(std::uint64_t ms) const {
  if (timeline.begun()) return timeline.revision_ago(ms, {last_revision, lease_elapsed});
  return last_revision - std::min(last_revision, ms << kRevisionCounterBits);
}

std::string encode_replicated(const GroupRecord& record) {
  std::string out;
  append_replicated(out, record);
  return out;
}

std::optional<GroupRecord> decode_replicated(std::string_view bytes) {
  ByteReader in(bytes);
  GroupRecord record;
  const auto form = in.le<std::uint8_t>();
  record.applied = in.le<std::uint64_t>();
  record.applied_term = in.le<std::uint64_t>();
  record.config_index = in.le<std::uint64_t>();
  record.last_revision = in.le<std::uint64_t>();
  record.ceiling = in.le<std::uint64_t>();
  record.lease_elapsed = in.le<std::uint64_t>();
  record.epoch = in.le<std::uint32_t>();
  if (!read_level_and_counts(in, form, record)) return std::nullopt;
  const auto config = raft::decode_configuration(in.sized());
  if (record.level >= kItemTtlLevel && in.ok() && !in.done()) {
    Revision last = record.ttls_unknown_until = in.le<Revision>();
    if (!in.done()) last = record.forgotten_token = in.le<Revision>();
    const bool has_timeline = record.level >= kTimelineLevel && in.ok() && !in.done();
    if (has_timeline ? !record.timeline.read_from(in) : last == 0) return std::nullopt;
  }
  if (!in.done() || !config) return std::nullopt;
  record.config = *config;
  return record;
}

std::string encode_group(const GroupRecord& record) {
  std::string out;
  encode_group(record, out);
  return out;
}

void encode_group(const GroupRecord& record, std::string& into) {
  into.clear();
  append_le(into, record.generation, record.installed_index, record.installed_term);
  append_replicated(into, record);
}

std::optional<GroupRecord> decode_group(std::string_view bytes) {
  ByteReader in(bytes);
  const auto generation = in.le<std::uint64_t>();
  const auto installed_index = in.le<std::uint64_t>();
  const auto installed_term = in.le<std::uint64_t>();
  if (!in.ok()) return std::nullopt;
  std::optional<GroupRecord> record = decode_replicated(in.rest());
  if (!record) return std::nullopt;
  record->generation = generation;
  record->installed_index = installed_index;
  record->installed_term = installed_term;
  return record;
}

void append_item_trailer(std::string& out, const ItemMeta& meta) {
  char bytes[kItemTrailerBytes];
  char* at = bytes;
  const auto field = [&at](auto value) {
    store_le(value, at);
    at += sizeof value;
  };
  field(meta.create_revision);
  field(meta.mod_revision);
  field(meta.version);
  field(meta.lease);
  field(meta.value_size);
  field(meta.value_hash.low);
  field(meta.value_hash.high);
  field(kItemForm);
  out.append(bytes, sizeof bytes);
}

std::optional<ItemMeta> parse_item_trailer(std::string_view record) {
  return is_placed(record) ? std::nullopt : parse_stored_item(record);
}

std::optional<ItemMeta> parse_stored_item(std::string_view record) {
  if (record.size() < kItemTrailerBytes) return std::nullopt;
  const std::size_t value_size = record.size() - kItemTrailerBytes;
  // The size is checked above, so the fields are read without further checks: a scan does this for
  // every item.
  const char* at = record.data() + value_size;
  const auto field = [&at]<class Field>(Field& value) {
    value = load_le<Field>(at);
    at += sizeof value;
  };
  ItemMeta meta;
  std::uint8_t form = 0;
  field(meta.create_revision);
  field(meta.mod_revision);
  field(meta.version);
  field(meta.lease);
  field(meta.value_size);
  field(meta.value_hash.low);
  field(meta.value_hash.high);
  field(form);
  if ((form != kItemForm || meta.value_size != value_size) && !is_placed(record))
    return std::nullopt;
  return meta;
}

std::optional<Item> to_item(std::string_view key, std::string&& record) {
  const std::optional<ItemMeta> meta = parse_item_trailer(record);
  if (!meta) return std::nullopt;
  record.resize(meta->value_size);
  if (hash128(record) != meta->value_hash) return std::nullopt;
  Item item;
  item.key.assign(key);
  item.value = std::move(record);
  item.create_revision = meta->create_revision;
  item.mod_revision = meta->mod_revision;
  item.version = meta->version;
  set_lifetime(item, meta->lease);
  return item;
}

}  // namespace cairn::kv
