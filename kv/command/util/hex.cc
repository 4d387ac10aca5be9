#include "kv/command/util/hex.h"

#include <boost/algorithm/hex.hpp>

namespace cairn::kv {

/// kj::encodeHex would allocate for each byte.
std::string encode_hex(std::string_view bytes) {
  std::string text(2 * bytes.size(), '0');
  boost::algorithm::hex_lower(bytes.begin(), bytes.end(), text.begin());
  return text;
}

std::optional<std::string> decode_hex(std::string_view text) {
  // Boost would throw for these.
  if (text.size() % 2 != 0 || text.find_first_not_of(kHexDigits) != text.npos) return std::nullopt;
  std::string bytes(text.size() / 2, 0);
  boost::algorithm::unhex(text.begin(), text.end(), bytes.begin());
  return bytes;
}

}  // namespace cairn::kv
