#include "kv/node/access/tokens.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <cstddef>

#include "kv/command/util/hex.h"

namespace cairn::kv {

Secret make_token(const std::function<std::uint64_t()>& random) {
  std::array<char, kTokenTextBytes> text{};
  auto* next = std::copy(kTokenPrefix.begin(), kTokenPrefix.end(), text.data());
  while (next != text.data() + text.size()) {
    std::uint64_t bits = random();
    for (int digit = 0; digit < 16; ++digit, bits >>= 4) *next++ = kHexDigits[bits & 15];
  }
  Secret token(std::string_view(text.data(), text.size()));
  OPENSSL_cleanse(text.data(), text.size());
  return token;
}

/// Hashes with OpenSSL's low-level SHA-256 functions, which cannot fail. The newer interface reads
/// a configuration file and takes locks, which a node may do only through its injected interfaces.
TokenDigest digest_of_token(std::string_view text) {
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
  TokenDigest digest{};
  SHA256_CTX state;
  SHA256_Init(&state);
  SHA256_Update(&state, text.data(), text.size());
  SHA256_Final(digest.data(), &state);
  OPENSSL_cleanse(&state, sizeof state);
  return digest;
#pragma GCC diagnostic pop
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
