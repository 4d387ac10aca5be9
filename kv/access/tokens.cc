#include "kv/access/tokens.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <stdexcept>

namespace cairn::kv {
namespace {

constexpr std::size_t kTokenTextBytes = kTokenPrefix.size() + 64;

}  // namespace

Secret make_token(const std::function<std::uint64_t()>& random) {
  std::array<char, kTokenTextBytes> text{};
  auto* next = std::copy(kTokenPrefix.begin(), kTokenPrefix.end(), text.data());
  while (next != text.data() + text.size()) {
    std::uint64_t bits = random();
    for (int digit = 0; digit < 16; ++digit, bits >>= 4) *next++ = "0123456789abcdef"[bits & 15];
  }
  Secret token(std::string_view(text.data(), text.size()));
  OPENSSL_cleanse(text.data(), text.size());
  return token;
}

TokenDigest digest_of_token(std::string_view text) {
  TokenDigest digest{};
  // A digest that stayed zero would make all tokens the same.
  if (SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data()) ==
      nullptr)
    throw std::runtime_error("OpenSSL does not compute SHA-256");
  return digest;
}

const StoredToken* find_token(const Policy& policy, std::string_view text) {
  if (text.size() != kTokenTextBytes) return nullptr;
  const TokenDigest digest = digest_of_token(text);
  const auto found = policy.tokens.find(selector_of(digest));
  if (found == policy.tokens.end()) return nullptr;
  const bool same = CRYPTO_memcmp(digest.data(), found->second.digest.data(), digest.size()) == 0;
  return same ? &found->second : nullptr;
}

}  // namespace cairn::kv
