// Users, roles and tokens as one value, its records, and the command that changes them. Every
// partition holds all of it; kv/FORMAT.md has the bytes.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/auth.h"
#include "kv/command/codec/command.h"

namespace cairn::kv {

/// The id of the policy table in a command of kind kTable, which is also its key space.
inline constexpr std::uint8_t kPolicyTable = 19;
/// The limit on the total bytes of the keys and values of all policy records.
inline constexpr std::size_t kPolicyBytesMax = 2u << 20;
inline constexpr std::size_t kAuthNameBytesMax = 64;
inline constexpr std::size_t kTokenNoteBytesMax = 256;

inline constexpr std::size_t kTokenTextBytes = kTokenPrefix.size() + 64;

/// Returns the text with each token, whole or cut short, replaced by "[secret]".
[[nodiscard]] std::string without_tokens(std::string text);

using TokenDigest = std::array<unsigned char, 32>;

struct StoredToken {
  TokenDigest digest{};  // SHA-256 of its text
  std::uint64_t id = 0;
  std::uint64_t user = 0;
  std::uint64_t created_ms = 0;
  std::uint64_t expires_ms = 0;
  bool revoked = false;
  std::string note{};

  [[nodiscard]] bool is_live(std::uint64_t now_ms) const { return !revoked && now_ms < expires_ms; }
};

/// Returns the first eight bytes of a digest, by which its token is found.
[[nodiscard]] std::uint64_t selector_of(const TokenDigest& digest);

struct Policy {
  std::uint64_t revision = 0;  // the auth revision; 0 before the first change
  bool enabled = false;
  std::uint64_t next_id = 1;                                       // of users and tokens
  std::map<std::uint64_t, User> users{};                           // by id
  std::map<std::string, std::vector<Grant>, std::less<>> roles{};  // by name
  std::map<std::uint64_t, StoredToken> tokens{};                   // by selector

  /// Returns null if nobody has this name.
  [[nodiscard]] const User* user_named(std::string_view name) const;
};

using PolicyRecords = std::map<std::string, std::string, std::less<>>;

/// The key of the record that holds the revision.
inline constexpr std::string_view kPolicyHeadKey = "h";
[[nodiscard]] std::string user_record_key(std::uint64_t id);
[[nodiscard]] std::string role_record_key(std::string_view name);

/// Encodes a policy as records. A policy of revision 0 has none.
[[nodiscard]] PolicyRecords records_of(const Policy& policy);
/// Adds a record to a policy. If the record is malformed, returns false and the policy is unusable.
[[nodiscard]] bool add_policy_record(std::string_view key, std::string_view value, Policy& policy);
/// Returns the lowest feature level that can read the record.
[[nodiscard]] FeatureLevel level_of_policy_record(std::string_view key, std::string_view value);

/// Takes a partition from one auth revision to another. The new revision is in the head record,
/// which is among `puts`.
struct PolicyChange {
  /// If set, `puts` is the whole policy, which replaces any older one. Otherwise the partition must
  /// be at `base`, or it answers kRevisionMismatch with its own revision.
  bool whole = false;
  std::uint64_t base = 0;
  PolicyRecords puts{};
  std::vector<std::string> removes{};
  std::uint64_t revision = 0;  // the partition's revision afterwards; not encoded separately
};

[[nodiscard]] PolicyChange change_between(const Policy& before, const Policy& after);
[[nodiscard]] PolicyChange whole_policy(const Policy& policy);
[[nodiscard]] std::string encode_policy_change(const PolicyChange& change);
/// Returns nullopt unless all records are well formed and a change raises the revision.
[[nodiscard]] std::optional<PolicyChange> decode_policy_change(std::string_view bytes);
/// Returns the command that carries `change` through a partition's log.
[[nodiscard]] Command policy_command(const PolicyChange& change);

}  // namespace cairn::kv
