// Requests and replies. With an odd first byte the rest is a reply. What is taken must come back as
// it is when it is sent again.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "kv/command/requests/codec.h"
#include "tests/fuzz/fuzz.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace cairn;
  if (size < 1 || size > (1U << 14)) return 0;
  const std::string_view bytes = fuzz::view_of(data, size).substr(1);
  const fuzz::AllocationCap cap(2048 * size + (64U << 10));
  if (data[0] % 2 == 1) {
    const auto reply = kv::reply_from(bytes);
    if (!reply) return 0;
    const std::string tagged = kv::encode_tagged(*reply);
    fuzz::require(kv::encode_tagged(kv::reply_from(tagged).value()) == tagged);
  } else if (const auto request = kv::request_from(bytes)) {
    const std::string tagged = kv::encode_tagged(*request);
    fuzz::require(kv::encode_tagged(kv::request_from(tagged).value()) == tagged);
  }
  return 0;
}
