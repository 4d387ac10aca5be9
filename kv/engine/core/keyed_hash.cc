#include "kv/engine/core/keyed_hash.h"

#include <bit>
#include <cstring>

#include "kv/command/util/little_endian.h"

namespace cairn::kv {
namespace {

class SipState {
 public:
  explicit SipState(const HashKey& key)
      : v0_(key.low ^ 0x736f6d6570736575),
        v1_(key.high ^ 0x646f72616e646f6d ^ 0xee),
        v2_(key.low ^ 0x6c7967656e657261),
        v3_(key.high ^ 0x7465646279746573) {}

  void add(std::uint64_t word) {
    v3_ ^= word;
    turn();
    turn();
    v0_ ^= word;
  }

  Hash128 finish() {
    v2_ ^= 0xee;
    const std::uint64_t low = draw();
    v1_ ^= 0xdd;
    return {low, draw()};
  }

 private:
  std::uint64_t draw() {
    for (int i = 0; i < 4; ++i) turn();
    return v0_ ^ v1_ ^ v2_ ^ v3_;
  }

  void turn() {
    v0_ += v1_;
    v2_ += v3_;
    v1_ = std::rotl(v1_, 13) ^ v0_;
    v3_ = std::rotl(v3_, 16) ^ v2_;
    v0_ = std::rotl(v0_, 32);
    v2_ += v1_;
    v0_ += v3_;
    v1_ = std::rotl(v1_, 17) ^ v2_;
    v3_ = std::rotl(v3_, 21) ^ v0_;
    v2_ = std::rotl(v2_, 32);
  }

  std::uint64_t v0_, v1_, v2_, v3_;
};

}  // namespace

Hash128 keyed_hash(const HashKey& key, std::uint64_t first, std::uint64_t second,
                   std::string_view rest) noexcept {
  constexpr std::size_t kWord = sizeof(std::uint64_t);
  const std::size_t size = 2 * kWord + rest.size();
  SipState state(key);
  state.add(first);
  state.add(second);
  for (; rest.size() >= kWord; rest.remove_prefix(kWord))
    state.add(load_le<std::uint64_t>(rest.data()));
  char last[kWord] = {};  // what is left, and the size's low byte
  if (!rest.empty()) std::memcpy(last, rest.data(), rest.size());
  last[kWord - 1] = static_cast<char>(size);
  state.add(load_le<std::uint64_t>(last));
  return state.finish();
}

}  // namespace cairn::kv
