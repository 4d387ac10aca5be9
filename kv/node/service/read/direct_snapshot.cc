#include "kv/node/service/read/direct_snapshot.h"

#include <algorithm>
#include <utility>

#include "kv/command/codec/limits.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/node/service/read/direct_reader.h"

namespace cairn::kv {
namespace {

/// An answer that comes near its limit is left to the event loop, which knows the exact size.
constexpr std::size_t kDirectAnswerBytesMax = kAnswerRecordBytesMax / 2;
constexpr std::size_t kDirectBytesPerItem = 64;

std::size_t direct_answer_bytes(const TxnOpResult& result) {
  std::size_t bytes = kDirectBytesPerItem;
  if (result.item) bytes += result.item->key.size() + result.item->value.size();
  for (const Item& item : result.items)
    bytes += kDirectBytesPerItem + item.key.size() + item.value.size();
  return bytes;
}

ScanOptions direct_scan_of(const TxnOp& list) {
  ScanOptions scan{.prefix = list.key, .start = list.start, .end = list.end, .limit = list.limit};
  scan.reverse = list.reverse;
  return scan;
}

}  // namespace

DirectReads::Snapshot::~Snapshot() {
  if (!place_ || reads_.made_here_.elsewhere()) return;
  const std::lock_guard lock(reads_.mutex_);
  reads_.views_.erase(*place_);
}

std::optional<DirectReads::GetPlan> DirectReads::Snapshot::plan(
    const std::vector<TxnOp>& operations) const {
  const Reader reader(reads_, who_);
  if (place_ || reader.source() == nullptr) return std::nullopt;
  const PartitionMap& map = reader.source()->map;
  raft::GroupId group = kMetadataGroup;
  const auto joins = [&group](raft::GroupId id) {
    const raft::GroupId earlier = std::exchange(group, id);
    return earlier == kMetadataGroup || earlier == id;
  };
  const auto lies_in_group = [&](const TxnOp& one) {
    if (one.kind == TxnOp::Kind::kGet)
      return reader.may_get(one.key) && joins(map.group_of(one.key));
    const ScanOptions scan = direct_scan_of(one);
    return reader.may_list(scan, range_of(one)) &&
           std::ranges::all_of(groups_of_scan(scan, map), joins);
  };
  if (!std::ranges::all_of(operations, lies_in_group)) return std::nullopt;
  const ReadPermit* const permit = group != kMetadataGroup ? reader.permit(group) : nullptr;
  const auto grant = permit != nullptr ? permit->grant({.eventual = true}) : std::nullopt;
  if (!grant) return std::nullopt;
  return GetPlan{reader.version(), group, *grant, reader.begun(), true};
}

std::optional<std::vector<TxnOpResult>> DirectReads::Snapshot::read(
    const std::vector<TxnOp>& operations) {
  const Reader reader(reads_, who_);
  if (reader.source() == nullptr) return std::nullopt;
  if (place_ ? reader.version() != source_ : !take_view(reader)) return std::nullopt;
  met_changes_ = false;
  std::vector<TxnOpResult> results;
  results.reserve(operations.size());
  std::size_t bytes = 0;
  for (const TxnOp& operation : operations) {
    TxnOpResult& result = results.emplace_back(TxnOpResult{.kind = operation.kind});
    const bool was_read = operation.kind == TxnOp::Kind::kGet ? get(reader, operation, result)
                                                              : list(reader, operation, result);
    bytes += direct_answer_bytes(result);
    if (!was_read || bytes > kDirectAnswerBytesMax) return std::nullopt;
  }
  reader.count("txn", last_read_, ReadPath::kReadIndex);
  return results;
}

bool DirectReads::Snapshot::take_view(const Reader& reader) {
  const ReadSource& source = *reader.source();
  const Freshness linearizable = freshness_of(ReadOptions());
  groups_.resize(source.permits.size());
  bool has_grants = false;
  for (raft::GroupId id = kMetadataGroup + 1; id < groups_.size(); ++id) {
    if (const ReadPermit* const permit = reader.permit(id))
      groups_[id].grant = permit->grant(linearizable);
    if (confirmed_ && confirmed_->group == id && confirmed_->source == reader.version())
      groups_[id].grant = confirmed_->grant;
    has_grants = has_grants || groups_[id].grant;
  }
  if (!has_grants) return false;
  std::unique_ptr<EngineView> made = source.engine->view();
  source_ = reader.version();
  view_ = made.get();
  const std::lock_guard lock(reads_.mutex_);
  place_ = reads_.views_.insert(reads_.views_.end(), std::move(made));
  return true;
}

const DirectReads::Snapshot::Group* DirectReads::Snapshot::enter(const Reader& reader,
                                                                 raft::GroupId id) {
  if (id >= groups_.size() || !groups_[id].grant) return nullptr;
  Group& group = groups_[id];
  last_read_ = id;
  if (group.revision != 0) return &group;
  group.epoch = view_->epoch(id);
  if (group.epoch != last_handover(reader.source()->map, id).epoch) return nullptr;
  group.revision = view_->revision(id);
  group.last_change = view_->last_change(id).value_or(group.revision);
  reached_ = std::min(reached_, group.revision);
  // A group that nothing was written to has the revision 0, as has one that the view lacks.
  return group.revision != 0 || view_->applied(id) != 0 ? &group : nullptr;
}

/// Reads the newest item first. That read is cached, and shows whether the key has changed.
bool DirectReads::Snapshot::get(const Reader& reader, const TxnOp& operation, TxnOpResult& result) {
  const std::string_view key = operation.key;
  if (!reader.may_get(key)) return false;
  const Engine& engine = *reader.source()->engine;
  const raft::GroupId id = reader.source()->map.group_of(key);
  const Group* const group = enter(reader, id);
  if (group == nullptr || engine.undecided(id).writer_of(key, group->revision)) return false;
  auto item = engine.get(id, key, group->epoch);
  if (!item) return false;
  const Revision newest = *item ? (*item)->mod_revision : 0;
  // An item with a lifetime depends on the view's time too.
  if (!*item || newest > group->revision || (*item)->lease != 0 || (*item)->ttl.count() != 0) {
    item = view_->get(id, key);
    if (!item) return false;
    met_changes_ = met_changes_ || newest != (*item ? (*item)->mod_revision : 0);
  }
  changed_ = std::max(changed_, *item ? (*item)->mod_revision : group->last_change);
  result.item = std::move(*item);
  return group->grant && reader.permit(id)->holds(*group->grant) && reader.rights_hold(id);
}

bool DirectReads::Snapshot::list(const Reader& reader, const TxnOp& operation,
                                 TxnOpResult& result) {
  const ReadSource& source = *reader.source();
  const ScanOptions options = direct_scan_of(operation);
  const KeyRange range = range_of(operation);
  if (std::max({options.prefix.size(), options.start.size(), options.end.size()}) >
          source.key_bytes_max ||
      !reader.may_list(options, range))
    return false;
  std::vector<GroupGrant> grants;
  for (const raft::GroupId id : groups_of_scan(options, source.map)) {
    const Group* const group = enter(reader, id);
    if (group == nullptr || !group->grant) return false;
    grants.push_back({id, source.permits[id], *group->grant});
    changed_ = std::max(changed_, group->last_change);
    met_changes_ = met_changes_ || source.engine->revision(id) != group->revision;
  }
  if (!reader.is_settled(*view_, grants, range)) return false;
  std::optional<ScanResult> page = read_granted_page(source.map, *view_, grants, options);
  if (!page || (page->next && page->items.size() < options.limit)) return false;
  result.items = std::move(page->items);
  result.more = page->next.has_value();
  return reader.all_hold(grants);
}

}  // namespace cairn::kv
