#include "kv/engine/storage/tables/open_table.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "kv/engine/storage/common/file_names.h"
#include "kv/engine/storage/common/prefetch.h"
#include "kv/engine/storage/leveldb/compression.h"
#include "kv/engine/storage/leveldb/leveldb_slice.h"
#include "wal/shortage.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kBytesAheadMax = 32U << 10;
/// A walk reads its first blocks one by one, since most walks are short.
constexpr std::size_t kMissesWithoutReadAhead = 2;
/// What an open table takes besides its index. A simulated run must not depend on a sizeof.
constexpr std::size_t kOpenTableBytes = 512;
constexpr std::size_t kSpareBlocksShare = 64;

}  // namespace

ClockCache::Limits TableContext::table_limits() const {
  return {std::max(limits.bytes / 8 * 7, open_table_bytes), limits.entries};
}

ClockCache::Limits TableContext::block_limits() const {
  return {limits.bytes - std::min(tables.bytes(), limits.bytes / 8 * 7)};
}

/// A full cache still keeps a few pieces, so that a new block finds one of its size.
void TableContext::trim_block_memory() const {
  const std::size_t most = block_limits().bytes;
  block_memory->trim(most - std::min(most, blocks.bytes()) + most / kSpareBlocksShare);
}

// --- opening

leveldb::Status OpenTable::open(TableContext& context, const ListedTable& listed,
                                boost::intrusive_ptr<OpenTable>* opened) {
  std::string path = context.directory + '/' + numbered_name(listed.number, ".ldb");
  wal::Result<std::unique_ptr<wal::File>> file = context.files.open(path, wal::OpenMode::kRead);
  if (!file && wal::is_out_of_files(file.error())) {
    context.tables.trim({.bytes = 0, .entries = 0});
    file = context.files.open(path, wal::OpenMode::kRead);
  }
  if (!file) {
    context.health.not_opened(file.error());
    const leveldb::Status status = to_status(path, file.error());
    return status.IsNotFound() ? leveldb::Status::Corruption(path, "missing table") : status;
  }
  boost::intrusive_ptr<OpenTable> table(new OpenTable(context, std::move(path), std::move(*file)));
  if (listed.bytes < kFooterBytes || listed.bytes > UINT32_MAX)
    return table->damage("no table has this size");
  const std::uint64_t footer_at = listed.bytes - kFooterBytes;
  Buffer bytes;
  if (auto status = table->read_bytes(footer_at, listed.bytes, bytes); !status.ok()) return status;
  const std::optional<TableFooter> footer = parse_footer({bytes.data(), bytes.size()}, footer_at);
  if (!footer) return table->damage("the footer is damaged");
  if (auto status = table->read_index(footer->index, listed.last); !status.ok()) return status;
  // As in LevelDB, a table whose filter is damaged serves without it. The scrub finds the damage.
  if (auto status = table->read_filter(footer->metaindex); !status.ok() && !status.IsCorruption())
    return status;
  table->bytes_ = kOpenTableBytes + table->index_.bytes() + table->filters_.size() +
                  table->blocks() * sizeof(BlockSlot);
  *opened = std::move(table);
  return {};
}

leveldb::Status OpenTable::read_index(const BlockHandle& handle, std::string_view last_key) {
  std::string plain;
  if (auto status = read_whole(handle, &plain); !status.ok()) return status;
  const BlockPtr entries = TableBlock::decode(plain);
  if (!entries) return damage("the index is malformed");
  slots_ = std::vector<BlockSlot>(entries->size());
  std::vector<std::string_view> keys(blocks());
  for (std::size_t i = 0; i < blocks(); ++i) {
    std::string_view value = entries->value(i);
    BlockHandle block;
    if (!take_handle(value, handle.offset, &block) || block.offset != blocks_end_)
      return damage("the index is malformed");
    blocks_end_ = block.end();
    slots_[i].offset = static_cast<std::uint32_t>(block.offset);
    keys[i] = entries->key(i);
    slots_[i].last_sequence = entries->sequence(i);
  }
  // LevelDB rounds the last key up to a very short one, which shares no prefix with the others.
  if (keys.back() > last_key) {
    keys.back() = last_key;
    slots_.back().last_sequence = 0;
  }
  if (keys.back() != last_key || !std::ranges::is_sorted(keys))
    return damage("the index does not have the table's keys in order");
  index_ = KeyIndex(keys);
  return {};
}

leveldb::Status OpenTable::read_filter(const BlockHandle& metaindex) {
  std::string plain;
  if (auto status = read_whole(metaindex, &plain); !status.ok()) return status;
  std::string_view entries = entries_of_block(plain).value_or("");
  BlockEntry entry;
  BlockHandle handle;
  if (!take_block_entry(entries, &entry) ||
      entry.key_rest != std::string("filter.") + context_.filter.Name() ||
      !take_handle(entry.value, metaindex.offset, &handle))
    return {};
  if (auto status = read_whole(handle, &plain); !status.ok()) return status;
  assign_filters(plain);
  return {};
}

/// The block holds the filters, their offsets, the offset of those, and a number n. Each filter is
/// for the data blocks that begin within 2^n bytes of the file.
void OpenTable::assign_filters(std::string_view block) {
  constexpr std::size_t kOffsetBytes = sizeof(std::uint32_t);
  if (block.size() <= kOffsetBytes) return;
  const auto offset_at = [block](std::size_t at) { return load_le<std::uint32_t>(&block[at]); };
  const std::size_t offsets_end = block.size() - 1;
  const std::size_t offsets = offset_at(offsets_end - kOffsetBytes);
  const auto bits = static_cast<unsigned char>(block.back());
  if (offsets > offsets_end || bits >= 32) return;
  filters_ = block.substr(0, offsets);
  for (BlockSlot& slot : slots_) {
    const std::uint64_t at = offsets + std::uint64_t{kOffsetBytes} * (slot.offset >> bits);
    if (at + 2 * kOffsetBytes > offsets_end) break;
    const std::uint32_t begin = offset_at(at), end = offset_at(at + kOffsetBytes);
    if (begin > end || end > offsets) continue;
    slot.filter_at = begin;
    slot.filter_size = end - begin;
  }
}

// --- reading

bool OpenTable::may_have(std::size_t block, std::string_view key) const {
  const BlockSlot& slot = slots_[block];
  const leveldb::Slice filter(filters_.data() + slot.filter_at, slot.filter_size);
  return filter.empty() || context_.filter.KeyMayMatch(slice(key), filter);
}

void OpenTable::prefetch(std::size_t block) const {
  constexpr std::size_t kPlacesAndKeysBytes = 768;
  if (const void* const records = slots_[block].peek()) fetch_memory(records, kPlacesAndKeysBytes);
}

leveldb::Status OpenTable::find(std::string_view key, std::uint64_t sequence, Found* found,
                                std::string* value) const {
  *found = Found::kUnknown;
  std::size_t block = block_for(key);
  while (block < blocks() && slots_[block].last_sequence > sequence && ends_with(block, key))
    ++block;
  if (block == blocks() || !may_have(block, key)) return {};
  BlockPtr records = cached(block);
  if (!records)
    if (auto status = read(block, Caching::kUsual, nullptr, &records); !status.ok()) return status;
  for (std::size_t i = records->lower_bound(key); i < records->size() && records->key(i) == key;
       ++i) {
    if (records->sequence(i) > sequence) continue;
    *found = records->is_deletion(i) ? Found::kAbsent : Found::kPresent;
    if (*found == Found::kPresent) value->assign(records->value(i));
    break;
  }
  return {};
}

leveldb::Status OpenTable::read(std::size_t block, Caching caching, BlocksAhead* ahead,
                                BlockPtr* records) const {
  const auto is_ahead = [&] { return ahead->first <= block && block < ahead->end; };
  if (ahead != nullptr && !is_ahead()) read_ahead(block, *ahead);
  Buffer stored, plain;
  const char* begin = nullptr;
  if (ahead != nullptr && is_ahead()) {
    begin = ahead->bytes.data() + (offset_of(block) - offset_of(ahead->first));
  } else {
    if (auto s = read_bytes(offset_of(block), end_of(block), stored); !s.ok()) return s;
    begin = stored.data();
  }
  std::string_view bytes(begin, end_of(block) - offset_of(block));
  if (auto status = unpack(bytes, plain); !status.ok()) return status;
  bool is_kept = false;
  const auto take = [&](std::size_t size) {
    is_kept = caching != Caching::kNever &&
              (context_.blocks.bytes() + size <= context_.block_limits().bytes ||
               slots_[block].is_nth_miss(static_cast<unsigned>(caching)));
    return is_kept ? BlockMemory::take(size, context_.block_memory) : BlockMemory::take(size);
  };
  boost::intrusive_ptr<TableBlock> decoded = TableBlock::decode(bytes, std::cref(take));
  if (!decoded) return damage("a block is malformed");
  if (is_kept) {
    context_.blocks.keep(slots_[block], *decoded, context_.block_limits());
    context_.trim_block_memory();
  }
  *records = std::move(decoded);
  return {};
}

/// What cannot be read ahead fails nobody, since the walk may end before it.
void OpenTable::read_ahead(std::size_t block, BlocksAhead& ahead) const {
  if (++ahead.misses <= kMissesWithoutReadAhead) return;
  std::size_t end = block + 1;
  while (end < std::min(blocks(), block + ahead.misses) && slots_[end].peek() == nullptr &&
         end_of(end) - offset_of(block) <= kBytesAheadMax)
    ++end;
  if (end == block + 1) return;
  ahead.first = ahead.end = block;
  const std::size_t size = end_of(end - 1) - offset_of(block);
  ahead.bytes.clear();
  ahead.bytes.resize(size, boost::container::default_init);
  const wal::Result<std::size_t> got = file_->read_at(offset_of(block), {ahead.bytes.data(), size});
  if (got && *got == size) ahead.end = end;
}

leveldb::Status OpenTable::read_bytes(std::uint64_t offset, std::uint64_t end,
                                      Buffer& bytes) const {
  bytes.resize(end - offset, boost::container::default_init);
  const wal::Result<std::size_t> got = file_->read_at(offset, {bytes.data(), bytes.size()});
  if (!got) return context_.health.read_failed(path_, got.error());
  return *got == bytes.size() ? leveldb::Status() : damage("the file is cut short");
}

leveldb::Status OpenTable::unpack(std::string_view& block, Buffer& plain) const {
  if (!is_sound_block(block)) return damage("block checksum mismatch");
  const char kind = block[block.size() - kBlockTrailerBytes];
  block.remove_suffix(kBlockTrailerBytes);
  if (kind == kPlainBlock) return {};
  if (kind != kSnappyBlock) return damage("a block has an unknown kind of compression");
  const std::optional<std::size_t> size = uncompressed_size(block, kTableBlockBytesMax);
  if (size) plain.resize(*size, boost::container::default_init);
  if (!size || !uncompress_into(block, {plain.data(), *size}))
    return damage("a block cannot be uncompressed");
  block = {plain.data(), *size};
  return {};
}

leveldb::Status OpenTable::read_whole(const BlockHandle& handle, std::string* content) const {
  Buffer stored, plain;
  if (auto status = read_bytes(handle.offset, handle.end(), stored); !status.ok()) return status;
  std::string_view block(stored.data(), stored.size());
  if (auto status = unpack(block, plain); !status.ok()) return status;
  content->assign(block);
  return {};
}

}  // namespace cairn::kv
