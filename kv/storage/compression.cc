#include "kv/storage/compression.h"

#include <snappy-c.h>

#include <memory>

namespace cairn::kv {

std::optional<std::string> compress_block(std::string_view bytes) {
  std::size_t size = snappy_max_compressed_length(bytes.size());
  const auto out = std::make_unique_for_overwrite<char[]>(size);
  if (snappy_compress(bytes.data(), bytes.size(), out.get(), &size) != SNAPPY_OK ||
      size >= bytes.size() - bytes.size() / 8)
    return std::nullopt;
  return std::string(out.get(), size);
}

std::optional<std::string> uncompress_block(std::string_view bytes, std::size_t size_max) {
  std::size_t size = 0;
  if (snappy_uncompressed_length(bytes.data(), bytes.size(), &size) != SNAPPY_OK || size > size_max)
    return std::nullopt;
  std::string out(size, '\0');
  if (snappy_uncompress(bytes.data(), bytes.size(), out.data(), &size) != SNAPPY_OK)
    return std::nullopt;
  return out;
}

}  // namespace cairn::kv
