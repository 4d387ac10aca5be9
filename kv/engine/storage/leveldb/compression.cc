#include "kv/engine/storage/leveldb/compression.h"

#include <leveldb/env.h>
#include <leveldb/table_builder.h>
#include <snappy-c.h>

#include <memory>
#include <new>

#include "kv/engine/storage/leveldb/leveldb_base.h"

namespace cairn::kv {
namespace {

struct DiscardingFile final : LevelDbBase<leveldb::WritableFile> {
  leveldb::Status Append(const leveldb::Slice& /*bytes*/) override { return {}; }
  leveldb::Status Close() override { return {}; }
  leveldb::Status Flush() override { return {}; }
  leveldb::Status Sync() override { return {}; }
};

bool leveldb_compresses() {
  const std::string zeros(1024, '\0');
  DiscardingFile file;
  leveldb::Options options;
  options.compression = leveldb::kSnappyCompression;
  leveldb::TableBuilder table(options, &file);
  const auto abandon = [](leveldb::TableBuilder* unfinished) { unfinished->Abandon(); };
  const std::unique_ptr<leveldb::TableBuilder, decltype(abandon)> at_the_end(&table, abandon);
  table.Add("key", zeros);
  table.Flush();
  return table.FileSize() < zeros.size();
}

}  // namespace

std::optional<std::string> compress_block(std::string_view bytes) {
  std::size_t size = snappy_max_compressed_length(bytes.size());
  const auto out = std::make_unique_for_overwrite<char[]>(size);
  if (snappy_compress(bytes.data(), bytes.size(), out.get(), &size) != SNAPPY_OK ||
      size >= bytes.size() - bytes.size() / 8)
    return std::nullopt;
  return std::string(out.get(), size);
}

std::optional<std::size_t> uncompressed_size(std::string_view bytes, std::size_t size_max) {
  // Three bytes of Snappy expand to at most 64. Refuse a larger claim before allocating for it.
  constexpr std::size_t kExpansionMax = 22;
  std::size_t size = 0;
  if (snappy_uncompressed_length(bytes.data(), bytes.size(), &size) != SNAPPY_OK ||
      size > size_max || size / kExpansionMax > bytes.size())
    return std::nullopt;
  return size;
}

bool uncompress_into(std::string_view bytes, std::span<char> out) {
  std::size_t size = out.size();
  return snappy_uncompress(bytes.data(), bytes.size(), out.data(), &size) == SNAPPY_OK;
}

std::optional<std::string> uncompress_block(std::string_view bytes, std::size_t size_max) {
  const std::optional<std::size_t> size = uncompressed_size(bytes, size_max);
  if (!size) return std::nullopt;
  std::string out(*size, '\0');
  if (!uncompress_into(bytes, out)) return std::nullopt;
  return out;
}

std::optional<std::string> refuse_leveldb_without_snappy() try {
  static const bool kCompresses = leveldb_compresses();
  if (kCompresses) return std::nullopt;
  return "the LevelDB in this program was built without Snappy, and would take compressed tables "
         "for damaged ones: link one that has it";
} catch (const std::bad_alloc&) {
  // Later calls report the lack of memory, and the next call of this function checks again.
  return std::nullopt;
}

}  // namespace cairn::kv
