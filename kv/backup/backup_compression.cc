#include "kv/backup/backup_compression.h"

#include <algorithm>
#include <utility>

#include "kv/command/util/bytes.h"
#include "kv/engine/storage/leveldb/compression.h"
#include "kv/engine/storage/leveldb/leveldb_bytes.h"

namespace cairn::kv {
namespace {

constexpr std::string_view kSnappyStreamHead{"\xff\x06\x00\x00sNaPpY", 10};
constexpr std::uint32_t kCompressedFrame = 0, kPlainFrame = 1;
constexpr std::size_t kFrameContentMax = 64u << 10;
constexpr std::size_t kFrameHeadBytes = 4, kFrameCheckBytes = 4;
/// The largest frame that a reader accepts. Snappy can make incompressible data up to a sixth
/// longer, so this is somewhat above the largest content of a frame.
constexpr std::size_t kFrameBytesMax = kFrameContentMax + kFrameContentMax / 4;

}  // namespace

std::string BackupCompressor::compress(std::string_view piece) {
  std::string out(std::exchange(begun_, true) ? std::string_view() : kSnappyStreamHead);
  while (!piece.empty()) {
    const std::string_view content = piece.substr(0, kFrameContentMax);
    piece.remove_prefix(content.size());
    const std::optional<std::string> packed = compress_block(content);
    const std::string_view stored = packed ? std::string_view(*packed) : content;
    const auto length = static_cast<std::uint32_t>(kFrameCheckBytes + stored.size());
    append_le(out, (length << 8) | (packed ? kCompressedFrame : kPlainFrame));
    append_le(out, masked_crc(content));
    out.append(stored);
  }
  return out;
}

std::optional<std::size_t> BackupInput::read_source(std::span<char> out) {
  const auto got = source_(offset_, out);
  if (!got) {
    fault_ = {offset_, "cannot be read: " + got.error().message()};
    return std::nullopt;
  }
  offset_ += *got;
  return *got;
}

bool BackupInput::read_beginning() {
  buffer_.resize(kSnappyStreamHead.size());
  const auto got = read_source(buffer_);
  if (!got) return false;
  buffer_.resize(*got);
  compressed_ = buffer_ == kSnappyStreamHead;
  if (compressed_) buffer_.clear();
  return true;
}

bool BackupInput::read_frame() {
  const auto wrong = [this, at = offset_](const char* what) {
    fault_ = {at, what};
    return false;
  };
  buffer_.clear();
  taken_ = 0;
  std::string frame(kFrameHeadBytes, '\0');
  auto got = read_source(frame);
  if (!got || *got == 0) return got.has_value();
  if (*got < frame.size()) return wrong("the backup ends too early");
  const auto head = ByteReader(frame).le<std::uint32_t>();
  const std::uint32_t kind = head & 0xFF, length = head >> 8;
  if (kind > kPlainFrame || length <= kFrameCheckBytes || length > kFrameBytesMax)
    return wrong("the head of a compressed frame is damaged");
  frame.resize(length);
  got = read_source(frame);
  if (!got) return false;
  if (*got < frame.size()) return wrong("the backup ends too early");
  const std::string_view stored = std::string_view(frame).substr(kFrameCheckBytes);
  std::optional<std::string> content =
      kind == kPlainFrame ? std::string(stored) : uncompress_block(stored, kFrameContentMax);
  if (!content || content->empty() || masked_crc(*content) != ByteReader(frame).le<std::uint32_t>())
    return wrong("the content of a compressed frame is damaged");
  buffer_ = std::move(*content);
  return true;
}

std::optional<std::size_t> BackupInput::read(std::span<char> out) {
  if (!std::exchange(begun_, true) && !read_beginning()) return std::nullopt;
  std::size_t done = 0;
  while (done < out.size()) {
    if (taken_ == buffer_.size() && !compressed_) {
      const auto got = read_source(out.subspan(done));
      return got ? std::optional(done + *got) : std::nullopt;
    }
    if (taken_ == buffer_.size() && !read_frame()) return std::nullopt;
    if (buffer_.empty()) break;
    const std::size_t part = std::min(out.size() - done, buffer_.size() - taken_);
    std::copy_n(buffer_.data() + taken_, part, out.data() + done);
    taken_ += part;
    done += part;
  }
  return done;
}

}  // namespace cairn::kv
