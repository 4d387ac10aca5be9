#include "kv/engine/usage/usage_records.h"

#include <algorithm>

#include "kv/command/util/bytes.h"
#include "kv/command/util/little_endian.h"

namespace cairn::kv {

void store_usage_counter(const UsageCounter& counter, char* out) {
  for (const std::uint64_t field :
       {counter.keys, counter.bytes, counter.overflowed, counter.out_of_reach}) {
    store_le(field, out);
    out += sizeof field;
  }
}

std::optional<UsageCounter> decode_usage_counter(std::string_view bytes) {
  ByteReader in(bytes);
  UsageCounter counter;
  for (std::uint64_t* field :
       {&counter.keys, &counter.bytes, &counter.overflowed, &counter.out_of_reach})
    *field = in.le<std::uint64_t>();
  if (!in.done() || counter.keys == 0) return std::nullopt;
  return counter;
}

std::size_t depth_of_prefix(std::string_view prefix) {
  return static_cast<std::size_t>(std::count(prefix.begin(), prefix.end(), '/'));
}

bool is_countable(std::string_view prefix) {
  return (prefix.empty() || prefix.back() == '/') && prefix.size() <= kUsagePrefixBytesMax &&
         depth_of_prefix(prefix) <= kUsageDepthMax;
}

std::string usage_key(std::string_view prefix) {
  std::string key(1, static_cast<char>(depth_of_prefix(prefix)));
  key.append(prefix);
  return key;
}

}  // namespace cairn::kv
