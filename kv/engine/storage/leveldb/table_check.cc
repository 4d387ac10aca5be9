#include "kv/engine/storage/leveldb/table_check.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "kv/command/util/bytes.h"
#include "kv/engine/storage/leveldb/compression.h"
#include "kv/engine/storage/leveldb/leveldb_bytes.h"
#include "kv/engine/storage/leveldb/manifest.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kTableBlockBytesMax = 256ull << 20;  // an index block of a huge table
constexpr char kPlainBlock = 0, kSnappyBlock = 1;

struct Handle {
  std::uint64_t offset = 0;
  std::uint64_t size = 0;
  std::uint64_t end() const { return offset + size + kBlockTrailerBytes; }
};

bool take_handle(std::string_view& bytes, Handle* handle) {
  return take_varint(bytes, &handle->offset) && take_varint(bytes, &handle->size);
}

class TableCheck {
 public:
  explicit TableCheck(const wal::File& file) : file_(file) {}

  std::optional<FileFault> run() {
    const auto size = file_.size();
    if (!size) return read_fault(0, size.error());
    size_ = *size;
    Handle metaindex, index;
    if (!read_footer(&metaindex, &index)) return fault_;
    std::vector<Handle> blocks;
    if (!read_handles(index, &blocks) || !read_handles(metaindex, &blocks)) return fault_;
    for (const Handle& block : blocks) {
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

  bool read_footer(Handle* metaindex, Handle* index) {
    if (size_ < kFooterBytes) return wrong(0, "the file is too short for a table");
    const std::uint64_t at = size_ - kFooterBytes;
    std::string footer;
    if (!read(at, kFooterBytes, &footer)) return false;
    ByteReader magic(std::string_view(footer).substr(kFooterBytes - 8));
    std::string_view handles = std::string_view(footer).substr(0, kFooterBytes - 8);
    if (magic.le<std::uint64_t>() != kTableMagic || !take_handle(handles, metaindex) ||
        !take_handle(handles, index) || handles.find_first_not_of('\0') != std::string_view::npos) {
      return wrong(at, "the footer is damaged");
    }
    return true;
  }

  /// Leaves the block as it is stored, followed by its type. Its checksum covers both.
  bool read_block(const Handle& handle, std::string* content) {
    if (handle.offset > size_ || handle.size > size_ - handle.offset || handle.end() > size_ ||
        handle.size > kTableBlockBytesMax) {
      return wrong(handle.offset, "a block reaches past the end of the file");
    }
    if (!read(handle.offset, handle.size + kBlockTrailerBytes, content)) return false;
    const std::string_view all = *content;
    ByteReader check(all.substr(handle.size + 1));
    if (check.le<std::uint32_t>() != masked_crc(all.substr(0, handle.size + 1))) {
      return wrong(handle.offset, "a block's checksum does not hold");
    }
    if (all[handle.size] != kPlainBlock && all[handle.size] != kSnappyBlock)
      return wrong(handle.offset, "a block has an unknown kind of compression");
    content->resize(handle.size + 1);
    return true;
  }

  bool read_uncompressed(const Handle& handle, std::string* content) {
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
  bool read_handles(const Handle& handle, std::vector<Handle>* blocks) {
    std::string content;
    if (!read_uncompressed(handle, &content)) return false;
    if (content.size() < 4) return wrong(handle.offset, "an index block is malformed");
    const auto restarts =
        ByteReader(std::string_view(content).substr(content.size() - 4)).le<std::uint32_t>();
    if (restarts > (content.size() - 4) / 4) {
      return wrong(handle.offset, "an index block is malformed");
    }
    std::string_view entries =
        std::string_view(content).substr(0, content.size() - 4 - std::size_t{restarts} * 4);
    while (!entries.empty()) {
      std::uint64_t shared = 0, own = 0, length = 0;
      Handle block;
      const bool sized = take_varint(entries, &shared) && take_varint(entries, &own) &&
                         take_varint(entries, &length) && own <= entries.size() &&
                         length <= entries.size() - own;
      if (!sized) return wrong(handle.offset, "an index block is malformed");
      std::string_view value = entries.substr(own, length);
      entries.remove_prefix(own + length);
      if (!take_handle(value, &block)) return wrong(handle.offset, "an index block is malformed");
      blocks->push_back(block);
    }
    return true;
  }

  /// Blocks lie side by side from 0 to the footer: a byte between them is nobody's.
  std::optional<FileFault> uncovered(std::vector<Handle> blocks) {
    std::sort(blocks.begin(), blocks.end(),
              [](const Handle& a, const Handle& b) { return a.offset < b.offset; });
    std::uint64_t at = 0;
    for (const Handle& block : blocks) {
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
