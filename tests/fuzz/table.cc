// The reader of LevelDB's tables. After its first byte, the input is a table whose keys end with
// "z". It is checked, searched, and walked in both directions.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "kv/engine/storage/leveldb/compression.h"
#include "kv/engine/storage/leveldb/table_check.h"
#include "kv/engine/storage/tables/run_walk.h"
#include "tests/fuzz/fuzz.h"
#include "wal/memory_file_system.h"

namespace {

using namespace cairn;

void correct_checksum(std::string& table, const kv::BlockHandle& block) {
  const std::string_view checked = std::string_view(table).substr(block.offset, block.size + 1);
  kv::store_le(kv::masked_crc(checked), &table[block.offset + checked.size()]);
}

/// Corrects the blocks that the footer names, and those that they name.
void correct_checksums(std::string& table) {
  const std::size_t footer_at = table.size() - std::min(table.size(), kv::kFooterBytes);
  const auto footer = kv::parse_footer(std::string_view(table).substr(footer_at), footer_at);
  if (!footer) return;
  for (const kv::BlockHandle& index : {footer->metaindex, footer->index}) {
    std::string plain = table.substr(index.offset, index.size);
    if (table[index.offset + index.size] == kv::kSnappyBlock)
      plain = kv::uncompress_block(plain, kv::kTableBlockBytesMax).value_or("");
    std::string_view entries = kv::entries_of_block(plain).value_or("");
    kv::BlockHandle block;
    for (kv::BlockEntry entry; kv::take_block_entry(entries, &entry);)
      if (kv::take_handle(entry.value, footer_at, &block)) correct_checksum(table, block);
    correct_checksum(table, index);
  }
}

/// A table may contradict its index, so the keys may be wrong. But each walk must end.
void read_table(const kv::TableSet& set, std::uint64_t sequence, std::size_t steps_max) {
  kv::RunWalk::Shared shared{.sequence = sequence, .fills_cache = true};
  kv::RunWalk walk(set.runs.front(), shared);
  std::size_t steps = 0;
  std::string value;
  for (bool has_key = walk.seek({}); has_key; has_key = walk.next()) {
    kv::Found found = kv::Found::kUnknown;
    const leveldb::Status status = set.find(walk.key, sequence, &found, &value);
    fuzz::require((status.ok() || status.IsCorruption()) && ++steps < steps_max);
  }
  for (bool has_key = walk.seek_below({}); has_key; has_key = walk.prev())
    fuzz::require(++steps < 2 * steps_max);
  for (const std::string_view key : {"key/2", "m"}) {
    if (walk.seek(key)) (void)walk.next();
    if (walk.seek_below(key)) (void)walk.prev();
  }
  fuzz::require(shared.status.ok() || shared.status.IsCorruption());
  fuzz::require(set.bytes_between("key/2", "m") < steps_max);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  std::string table(fuzz::view_of(data, size).substr(1));
  if (data[0] % 2 == 0) correct_checksums(table);
  wal::MemoryFileSystem files;
  files.load({.directories = {"d"}, .files = {{"d/000001.ldb", table}}});
  const std::unique_ptr<const leveldb::FilterPolicy> filter(leveldb::NewBloomFilterPolicy(10));
  kv::DiskHealth health;
  kv::TableContext context{files, "d", health, *filter, {16U << 10, 1}};
  const std::string_view last_keys[] = {"z"};
  kv::TableSet set{{{{}, kv::KeyIndex(last_keys)}}};
  set.runs.front().tables.push_back(
      std::make_shared<kv::TableFile>(context, kv::ListedTable{1, table.size(), "", "z"}));
  // Snappy expands a block up to 22 times, and its keys may then expand 16 times.
  const fuzz::AllocationCap cap(1024 * size + (256U << 10));
  (void)kv::check_table(**files.open("d/000001.ldb", wal::OpenMode::kRead));
  for (const std::uint64_t sequence : {kv::kNewestVersions, std::uint64_t{data[0]}})
    read_table(set, sequence, 22 * size);
  return 0;
}
