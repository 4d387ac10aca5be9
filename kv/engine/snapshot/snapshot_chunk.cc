#include "kv/engine/snapshot/snapshot_chunk.h"

#include "kv/command/util/bytes.h"
#include "kv/engine/core/schema.h"

namespace cairn::kv {
namespace {

constexpr std::uint32_t kMagic = 0x4e534443;  // "CDSN" as bytes
constexpr std::uint8_t kFirstChunk = 1;
constexpr std::uint8_t kLastChunk = 2;
constexpr std::size_t kChecksumBytes = 8;
constexpr std::size_t kTailBytes = 8 + 16;

}  // namespace

void ChunkWriter::begin(const StreamHead& head) {
  level_ = head.level;
  append_le(payload_, head.cluster);
  append_le(payload_, head.group);
  append_sized(payload_, head.replicated);
}

void ChunkWriter::add(std::string_view key, std::string_view value) {
  append_sized(payload_, key);
  append_sized(payload_, value);
}

std::string ChunkWriter::take(const std::optional<StreamTail>& tail) {
  if (tail) {
    append_le(payload_, tail->entries);
    append_le(payload_, tail->digest.low);
    append_le(payload_, tail->digest.high);
  }
  std::string chunk;
  chunk.reserve(payload_.size() + 64);
  append_le(chunk, kMagic);
  append_le(chunk, level_);
  append_le(chunk, static_cast<std::uint8_t>((sequence_ == 0 ? kFirstChunk : 0) |
                                             (tail ? kLastChunk : 0)));
  append_le(chunk, std::uint8_t{0});
  append_le(chunk, sequence_);
  append_le(chunk, chain_);
  append_sized(chunk, payload_);
  chain_ = hash64(chunk);
  append_le(chunk, chain_);
  payload_.clear();
  ++sequence_;
  return chunk;
}

EngineResult<void> ChunkReader::read(std::string_view chunk) {
  entries_ = {};
  if (chunk.size() < kChecksumBytes || tail_) return EngineError::kBadChunk;
  const std::string_view body = chunk.substr(0, chunk.size() - kChecksumBytes);
  const auto checksum = ByteReader(chunk.substr(body.size())).le<std::uint64_t>();
  ByteReader in(body);
  if (in.le<std::uint32_t>() != kMagic || hash64(body) != checksum) return EngineError::kBadChunk;
  const auto level = in.le<FeatureLevel>();
  if (level > kNewestLevel) return EngineError::kNewerFormat;
  const auto flags = in.le<std::uint8_t>();
  const bool first = (flags & kFirstChunk) != 0;
  in.le<std::uint8_t>();
  const auto sequence = in.le<std::uint32_t>();
  const auto chain = in.le<std::uint64_t>();
  std::string_view payload = in.sized();
  if (!in.done() || sequence != sequence_ || chain != chain_ || first != (sequence_ == 0)) {
    return EngineError::kBadChunk;
  }
  if (first) {
    ByteReader front(payload);
    StreamHead head;
    head.level = level;
    head.cluster = front.le<std::uint64_t>();
    head.group = front.le<std::uint32_t>();
    head.replicated = std::string(front.sized());
    if (!front.ok()) return EngineError::kBadChunk;
    payload = front.rest();
    head_ = std::move(head);
  }
  if ((flags & kLastChunk) != 0) {
    if (payload.size() < kTailBytes) return EngineError::kBadChunk;
    ByteReader back(payload.substr(payload.size() - kTailBytes));
    payload.remove_suffix(kTailBytes);
    StreamTail tail;
    tail.entries = back.le<std::uint64_t>();
    tail.digest.low = back.le<std::uint64_t>();
    tail.digest.high = back.le<std::uint64_t>();
    tail_ = tail;
  }
  entries_ = payload;
  chain_ = checksum;
  ++sequence_;
  return {};
}

EngineResult<bool> ChunkReader::next() {
  if (entries_.empty()) return false;
  ByteReader in(entries_);
  key_ = in.sized();
  value_ = in.sized();
  if (!in.ok()) return EngineError::kBadChunk;
  entries_ = in.rest();
  return true;
}

bool acceptable_record(FeatureLevel level, std::string_view key_with_space,
                       std::string_view value) {
  return Schema::standard().accepts(level, key_with_space, value);
}

}  // namespace cairn::kv
