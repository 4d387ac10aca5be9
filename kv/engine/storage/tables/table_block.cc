#include "kv/engine/storage/tables/table_block.h"

#include <cstring>
#include <new>
#include <optional>

namespace cairn::kv {
namespace {

/// LevelDB stores every 16th key whole, which bounds how much the keys of a block can expand.
constexpr std::size_t kKeysPerRestart = 16;

struct BlockSizes {
  std::size_t records = 0, key_bytes = 0, value_bytes = 0;
};

std::optional<BlockSizes> measure_entries(std::string_view entries) {
  const std::size_t key_bytes_max = kKeysPerRestart * entries.size();
  BlockSizes sizes;
  for (std::size_t key_bytes = 0; !entries.empty(); ++sizes.records) {
    BlockEntry entry;
    if (!take_block_entry(entries, &entry) || entry.shared > key_bytes) return std::nullopt;
    key_bytes = entry.shared + entry.key_rest.size();
    sizes.key_bytes += key_bytes;
    sizes.value_bytes += entry.value.size();
    if (key_bytes < kKeyTagBytes || sizes.key_bytes > key_bytes_max) return std::nullopt;
  }
  return sizes;
}

}  // namespace

boost::intrusive_ptr<TableBlock> TableBlock::decode(std::string_view plain,
                                                    const std::function<void*(std::size_t)>& take) {
  std::string_view entries = entries_of_block(plain).value_or("");
  const std::optional<BlockSizes> sizes = measure_entries(entries);
  if (!sizes || sizes->records == 0) return nullptr;
  std::size_t key_at = sizeof(TableBlock) + (sizes->records + 1) * sizeof(Place);
  std::size_t value_at = key_at + sizes->key_bytes;
  if (value_at + sizes->value_bytes > UINT32_MAX) return nullptr;
  char* const memory = static_cast<char*>(take(value_at + sizes->value_bytes));
  boost::intrusive_ptr<TableBlock> block(::new (memory) TableBlock(sizes->records));
  auto* const places = reinterpret_cast<Place*>(memory + sizeof(TableBlock));
  const auto begin_record = [&](std::size_t i) {
    ::new (places + i)
        Place{static_cast<std::uint32_t>(key_at), static_cast<std::uint32_t>(value_at)};
  };
  begin_record(0);
  for (std::size_t i = 0; i < sizes->records; ++i) {
    BlockEntry entry;
    (void)take_block_entry(entries, &entry);
    if (i > 0) std::memcpy(memory + key_at, memory + places[i - 1].key, entry.shared);
    key_at += entry.shared;
    key_at += entry.key_rest.copy(memory + key_at, entry.key_rest.size());
    value_at += entry.value.copy(memory + value_at, entry.value.size());
    begin_record(i + 1);
    if ((block->tag(i) & 0xff) > 1) return nullptr;  // neither a deletion nor a value
    places[i].repeats_key = i > 0 && block->key(i) == block->key(i - 1);
  }
  return block;
}

std::size_t TableBlock::lower_bound(std::string_view sought) const {
  std::size_t low = 0;
  for (std::size_t high = size_; low < high;) {
    const std::size_t middle = (low + high) / 2;
    if (key(middle) < sought)
      low = middle + 1;
    else
      high = middle;
  }
  return low;
}

}  // namespace cairn::kv
