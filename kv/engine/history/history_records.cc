#include "kv/engine/history/history_records.h"

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "kv/command/codec/history_command.h"
#include "kv/command/codec/limits.h"
#include "kv/command/util/bytes.h"

namespace cairn::kv {
namespace {

constexpr std::uint8_t kHistoryHeadForm = 1;
constexpr std::uint8_t kLongHistoryHeadForm = 2;
/// In an index key, a zero byte is followed by kEndOfKey or kZeroInKey.
constexpr char kEndOfKey = '\x00';
constexpr char kZeroInKey = '\xff';
/// The flags of an old item that was handed over, which always has an index entry.
constexpr char kHandedOverFlags = '\3';
constexpr std::size_t kBlockHeadBytes = sizeof(std::uint64_t);
/// An old item begins with a revision and the size of its key.
constexpr std::size_t kOldItemHeadBytes = sizeof(Revision) + sizeof(std::uint16_t);

}  // namespace

Revision HistoryHead::window_start(const GroupRecord& group, std::uint64_t slack_ms) const {
  return group.revision_ago(static_cast<std::uint64_t>(settings.window.count()) + slack_ms);
}

Revision HistoryHead::oldest(const GroupRecord& group) const {
  if (!on()) return group.last_change;
  return std::min(group.last_change, std::max({floor, compacted, window_start(group)}));
}

void append_history_head(std::string& out, const HistoryHead& head) {
  append_le(out, head.needs_fifth_level() ? kLongHistoryHeadForm : kHistoryHeadForm);
  append_le(out, static_cast<std::uint8_t>(head.chosen));
  for (const std::uint64_t field :
       {static_cast<std::uint64_t>(head.settings.window.count()), head.settings.bytes_max,
        head.floor, head.bytes, head.first, head.next, head.first_replaced})
    append_le(out, field);
  if (!head.needs_fifth_level()) return;
  append_le(out, head.compacted);
  append_le(out, static_cast<std::uint8_t>(head.serves_etcd));
}

std::optional<HistoryHead> decode_history_head(std::string_view bytes) {
  ByteReader in(bytes);
  HistoryHead head;
  const auto form = in.le<std::uint8_t>();
  const auto chosen = in.le<std::uint8_t>();
  const auto window_ms = in.le<std::uint64_t>();
  for (std::uint64_t* field : {&head.settings.bytes_max, &head.floor, &head.bytes, &head.first,
                               &head.next, &head.first_replaced})
    *field = in.le<std::uint64_t>();
  std::uint8_t marked = 0;
  if (form == kLongHistoryHeadForm) {
    head.compacted = in.le<Revision>();
    marked = in.le<std::uint8_t>();
  }
  head.serves_etcd = marked != 0;
  const auto fitting_form = head.needs_fifth_level() ? kLongHistoryHeadForm : kHistoryHeadForm;
  if (!in.done() || form != fitting_form || chosen > 1 || marked > 1 ||
      window_ms > static_cast<std::uint64_t>(kHistoryWindowMax.count()) ||
      head.first == kHistoryHeadSequence || head.first > head.next)
    return std::nullopt;
  head.chosen = chosen != 0;
  head.settings.window = std::chrono::milliseconds(window_ms);
  return head;
}

void append_old_item(std::string& out, const OldItem& item) {
  append_le(out, item.replaced);
  append_sized<std::uint16_t>(out, item.key);
  out.append(item.record);
}

std::optional<OldItem> decode_old_item(std::string_view bytes) {
  ByteReader in(bytes);
  OldItem item;
  item.replaced = in.le<std::uint64_t>();
  item.key = in.sized<std::uint16_t>();
  item.record = in.rest();
  if (!in.ok() || item.key.empty() || item.key.size() > kCommandKeyBytesMax) return std::nullopt;
  return item;
}

void append_block_key(std::string& out, Revision replaced, std::uint64_t sequence) {
  out.append(kBlockKeyPrefix);
  append_be(out, replaced);
  append_be(out, sequence);
}

std::size_t append_to_block(std::string& block, std::uint64_t sequence, const OldItem& item,
                            bool indexed) {
  if (block.empty()) append_le(block, sequence);
  const std::size_t size = kOldItemHeadBytes + item.key.size() + item.record.size();
  block.push_back(item.handed_over ? kHandedOverFlags : static_cast<char>(indexed));
  append_le(block, static_cast<std::uint32_t>(size));
  append_old_item(block, item);
  return size;
}

std::uint64_t first_in_block(std::string_view block) {
  return ByteReader(block).le<std::uint64_t>();
}

void cut_block(std::string& block, std::uint64_t first) {
  ByteReader in(block);
  for (auto sequence = in.le<std::uint64_t>(); sequence < first && in.ok(); ++sequence) {
    in.take(1);
    in.sized();
  }
  if (in.rest().empty()) return block.clear();
  block.erase(kBlockHeadBytes, block.size() - kBlockHeadBytes - in.rest().size());
  store_le(first, block.data());
}

OldItemReader::OldItemReader(std::string_view key, std::string_view value)
    : in_block_(key.starts_with(kBlockKeyPrefix)) {
  ByteReader in(in_block_ ? value : key);
  const auto first = in_block_ ? in.le<std::uint64_t>() : in.be<std::uint64_t>();
  rest_ = in_block_ ? in.rest() : value;
  damaged_ = first == kHistoryHeadSequence || rest_.empty() || (!in_block_ && !in.done());
  sequence_ = first - 1;
}

bool OldItemReader::next() {
  if (damaged_ || rest_.empty()) return false;
  ByteReader in(rest_);
  const std::uint8_t flags = in_block_ ? in.le<std::uint8_t>() : 1;
  stored_ = in_block_ ? in.sized() : in.take(rest_.size());
  rest_ = in.rest();
  const std::optional<OldItem> item = decode_old_item(stored_);
  item_ = item.value_or(OldItem());
  item_.handed_over = flags == kHandedOverFlags;
  damaged_ = !item || (flags > 1 && !item_.handed_over);
  indexed_ = flags != 0;
  ++sequence_;
  return !damaged_;
}

void append_index_prefix(std::string& out, std::string_view key) {
  for (std::size_t zero = key.find('\0'); zero != std::string_view::npos; zero = key.find('\0')) {
    out.append(key.substr(0, zero + 1)).push_back(kZeroInKey);
    key.remove_prefix(zero + 1);
  }
  out.append(key).push_back('\0');
  out.push_back(kEndOfKey);
}

void append_index_key(std::string& out, std::string_view key, Revision replaced,
                      std::uint64_t sequence) {
  append_index_prefix(out, key);
  append_be(out, replaced);
  append_be(out, sequence);
}

std::optional<OldItemPlace> decode_index_key(std::string_view bytes) {
  OldItemPlace place;
  for (;;) {
    const std::size_t zero = bytes.find('\0');
    if (zero == std::string_view::npos || zero + 1 == bytes.size()) return std::nullopt;
    const char mark = bytes[zero + 1];
    place.key.append(bytes.substr(0, zero));
    bytes.remove_prefix(zero + 2);
    if (mark == kEndOfKey) break;
    if (mark != kZeroInKey) return std::nullopt;
    place.key.push_back('\0');
  }
  ByteReader in(bytes);
  place.replaced = in.be<std::uint64_t>();
  place.sequence = in.be<std::uint64_t>();
  if (!in.done() || place.key.empty() || place.key.size() > kCommandKeyBytesMax ||
      place.sequence == kHistoryHeadSequence)
    return std::nullopt;
  return place;
}

}  // namespace cairn::kv
