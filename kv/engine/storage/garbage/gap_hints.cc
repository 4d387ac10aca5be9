#include "kv/engine/storage/garbage/gap_hints.h"

#include <cstdint>
#include <string_view>
#include <utility>

#include "kv/command/util/bytes.h"
#include "kv/engine/storage/common/hash.h"

namespace cairn::kv {
namespace {

/// A larger hint file is ignored. The limit allows for keys of maximum length in all gaps.
constexpr std::uint64_t kGapHintBytesMax = 16u << 20;

}  // namespace

std::optional<std::set<std::string>> GapHints::load() {
  const auto size = files_.file_size(path_);
  if (!size || *size > kGapHintBytesMax) return std::nullopt;
  const auto file = files_.open(path_, wal::OpenMode::kRead);
  std::string bytes(*size, '\0');
  if (!file || !(*file)->read_at(0, bytes)) return std::nullopt;
  ByteReader in(bytes);
  const auto hash = in.le<std::uint64_t>();
  if (hash != hash64(in.rest())) return std::nullopt;
  std::set<std::string> keys;
  while (in.ok() && !in.done()) keys.emplace(in.sized());
  if (in.ok()) saved_ = std::move(keys);
  return saved_;
}

void GapHints::save(const std::set<std::string>& keys) {
  if (saved_ == keys) return;
  std::string listed, bytes;
  for (const std::string& key : keys) append_sized(listed, key);
  append_le(bytes, hash64(listed));
  bytes += listed;
  saved_.reset();
  const auto file = files_.open(path_, wal::OpenMode::kCreateTruncate);
  if (file && (*file)->write_at(0, bytes)) saved_ = keys;
}

}  // namespace cairn::kv
