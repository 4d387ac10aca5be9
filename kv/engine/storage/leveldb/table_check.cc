#include "kv/engine/storage/leveldb/table_check.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "kv/engine/storage/leveldb/compression.h"
#include "kv/engine/storage/leveldb/leveldb_bytes.h"
#include "kv/engine/storage/leveldb/manifest.h"

namespace cairn::kv {
namespace {

/// Returns the footer that LevelDB writes, which is padded with zeros.
std::string footer_of(const TableFooter& footer) {
  std::string bytes;
  for (const BlockHandle& handle : {footer.metaindex, footer.index}) {
    append_varint(bytes, handle.offset);
    append_varint(bytes, handle.size);
  }
  bytes.resize(kFooterBytes);
  store_le(kTableMagic, &bytes[kFooterBytes - sizeof kTableMagic]);
  return bytes;
}

class TableCheck {
 public:
  explicit TableCheck(const wal::File& file) : file_(file) {}

  std::optional<FileFault> run() {
    const auto size = file_.size();
    if (!size) return read_fault(0, size.error());
    size_ = *size;
    TableFooter footer;
    if (!read_footer(&footer)) return fault_;
    const auto& [metaindex, index] = footer;
    std::vector<BlockHandle> blocks;
    if (!read_handles(index, &blocks) || !read_handles(metaindex, &blocks)) return fault_;
    for (const BlockHandle& block : blocks) {
      std::string ignored;
      if (!read_block(block, &ignored)) return fault_;
    }
    blocks.push_back(metaindex);
    blocks.push_back(index);
    return uncovered(std::move(blocks));
  }

 private:
  bool wrong(std::uint64_t offset, std::string what) {
    fault_ = FileFault{offset, std::move(what)};
    return false;
  }
  bool read(std::uint64_t offset, std::size_t size, std::string* out) {
    out->resize(size);
    const auto got = file_.read_at(offset, {out->data(), size});
    if (!got) {
      fault_ = read_fault(offset, got.error());
      return false;
    }
    return *got == size || wrong(offset + *got, "the file is shorter than it was");
  }

  bool read_footer(TableFooter* parsed) {
    if (size_ < kFooterBytes) return wrong(0, "the file is too short for a table");
    const std::uint64_t at = size_ - kFooterBytes;
    std::string footer;
    if (!read(at, kFooterBytes, &footer)) return false;
    const std::optional<TableFooter> handles = parse_footer(footer, at);
    if (!handles || footer != footer_of(*handles)) return wrong(at, "the footer is damaged");
    *parsed = *handles;
    return true;
  }

  /// Leaves the block as it is stored, followed by its type. Its checksum covers both.
  bool read_block(const BlockHandle& handle, std::string* content) {
    if (!read(handle.offset, handle.size + kBlockTrailerBytes, content)) return false;
    const std::string_view all = *content;
    if (!is_sound_block(all)) return wrong(handle.offset, "a block's checksum does not hold");
    if (all[handle.size] != kPlainBlock && all[handle.size] != kSnappyBlock)
      return wrong(handle.offset, "a block has an unknown kind of compression");
    content->resize(handle.size + 1);
    return true;
  }

  bool read_uncompressed(const BlockHandle& handle, std::string* content) {
    if (!read_block(handle, content)) return false;
    const char type = content->back();
    content->pop_back();
    if (type == kPlainBlock) return true;
    std::optional<std::string> plain = uncompress_block(*content, kTableBlockBytesMax);
    if (!plain) return wrong(handle.offset, "a block cannot be uncompressed");
    *content = std::move(*plain);
    return true;
  }

  /// The handles that the entries of an index block hold.
  bool read_handles(const BlockHandle& handle, std::vector<BlockHandle>* blocks) {
    std::string content;
    if (!read_uncompressed(handle, &content)) return false;
    std::optional<std::string_view> entries = entries_of_block(content);
    if (!entries) return wrong(handle.offset, "an index block is malformed");
    while (!entries->empty()) {
      BlockEntry entry;
      BlockHandle block;
      if (!take_block_entry(*entries, &entry) || !take_handle(entry.value, size_, &block))
        return wrong(handle.offset, "an index block is malformed");
      blocks->push_back(block);
    }
    return true;
  }

  /// Blocks lie side by side from 0 to the footer: a byte between them is nobody's.
  std::optional<FileFault> uncovered(std::vector<BlockHandle> blocks) {
    std::sort(blocks.begin(), blocks.end(),
              [](const BlockHandle& a, const BlockHandle& b) { return a.offset < b.offset; });
    std::uint64_t at = 0;
    for (const BlockHandle& block : blocks) {
      if (block.offset != at) return FileFault{at, "no block covers these bytes"};
      at = block.end();
    }
    if (at != size_ - kFooterBytes) return FileFault{at, "no block covers these bytes"};
    return std::nullopt;
  }

  const wal::File& file_;
  std::uint64_t size_ = 0;
  std::optional<FileFault> fault_;
};

}  // namespace

bool is_table(std::string_view path) {
  return path.ends_with(".ldb") || path.ends_with(".sst");
}

std::optional<FileFault> check_table(const wal::File& file) {
  return TableCheck(file).run();
}

std::string find_damage(wal::FileSystem& files, const std::string& directory,
                        std::uint64_t bytes_max) {
  const auto names = files.list(directory);
  if (!names) return {};
  const auto in_use = files_in_use(files, directory);
  std::uint64_t looked_at = 0;
  for (const std::string& name : *names) {
    // Which tables count is not known without the manifest: one may be what a kill left unfinished.
    if (!(in_use ? in_use->contains(name) : is_manifest(name))) continue;
    const std::string path = directory + '/' + name;
    const auto file = files.open(path, wal::OpenMode::kRead);
    if (!file) continue;
    const auto size = (*file)->size();
    if (!size || looked_at + *size > bytes_max) continue;
    looked_at += *size;
    const auto fault = is_table(name) ? check_table(**file) : read_manifest(**file).fault;
    if (fault && !fault->unread) return fault->describe(path);
  }
  return {};
}

}  // namespace cairn::kv
