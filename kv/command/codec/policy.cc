#include "kv/command/codec/policy.h"

#include <algorithm>
#include <utility>

#include "kv/command/codec/auth_stamp.h"
#include "kv/command/codec/limits.h"
#include "kv/command/util/bytes.h"
#include "kv/command/util/hex.h"

namespace cairn::kv {
namespace {

constexpr std::uint8_t kPolicyRecordForm = 1;
constexpr char kUserTag = 'u', kRoleTag = 'r', kTokenTag = 't';
enum RightBit : std::uint8_t {
  kReadBit = 1,
  kWriteBit = 2,
  kLeaseBit = 4,
  kAdminBit = 8,
  kBackupBit = 16
};

std::string tagged_number(char tag, std::uint64_t number) {
  std::string key(1, tag);
  append_be(key, number);
  return key;
}

std::string begin_policy_record() {
  return std::string(1, static_cast<char>(kPolicyRecordForm));
}

std::string head_record(const Policy& policy) {
  std::string out = begin_policy_record();
  append_le(out, policy.revision);
  append_le<std::uint8_t>(out, policy.enabled ? 1 : 0);
  append_le(out, policy.next_id);
  return out;
}

std::string user_record(const User& user) {
  std::string out = begin_policy_record();
  append_sized<std::uint8_t>(out, user.name);
  for (const std::string& role : user.roles) append_sized<std::uint8_t>(out, role);
  return out;
}

std::string role_record(const std::vector<Grant>& grants) {
  std::string out = begin_policy_record();
  for (const Grant& grant : grants) {
    const int bits = (grant.read ? kReadBit : 0) | (grant.write ? kWriteBit : 0) |
                     (grant.lease ? kLeaseBit : 0) | (grant.admin ? kAdminBit : 0) |
                     (grant.backup ? kBackupBit : 0);
    append_le(out, static_cast<std::uint8_t>(bits));
    append_sized<std::uint16_t>(out, grant.prefix);
  }
  return out;
}

std::string token_record(const StoredToken& token) {
  std::string out = begin_policy_record();
  out.append(token.digest.begin(), token.digest.end());
  for (const std::uint64_t field : {token.id, token.user, token.created_ms, token.expires_ms})
    append_le(out, field);
  append_le<std::uint8_t>(out, token.revoked ? 1 : 0);
  append_sized<std::uint16_t>(out, token.note);
  return out;
}

bool is_stored_name(std::string_view name) {
  return !name.empty() && name.size() <= kAuthNameBytesMax;
}

bool read_policy_head(ByteReader& in, Policy& policy) {
  policy.revision = in.le<std::uint64_t>();
  const auto enabled = in.le<std::uint8_t>();
  policy.enabled = enabled == 1;
  policy.next_id = in.le<std::uint64_t>();
  return enabled <= 1 && policy.revision > kNoPolicyYet && policy.next_id != 0;
}

bool read_user(ByteReader& in, std::uint64_t id, User& user) {
  user = {.name = std::string(in.sized<std::uint8_t>()), .id = id};
  while (!in.rest().empty())
    if (!is_stored_name(user.roles.emplace_back(in.sized<std::uint8_t>()))) return false;
  return id != 0 && is_stored_name(user.name);
}

bool read_grants(ByteReader& in, std::vector<Grant>& grants) {
  while (!in.rest().empty()) {
    const auto bits = in.le<std::uint8_t>();
    const std::string_view prefix = in.sized<std::uint16_t>();
    if (bits == 0 || bits >= 2 * kBackupBit || prefix.size() > kCommandKeyBytesMax) return false;
    grants.push_back({std::string(prefix), (bits & kReadBit) != 0, (bits & kWriteBit) != 0,
                      (bits & kLeaseBit) != 0, (bits & kAdminBit) != 0, (bits & kBackupBit) != 0});
  }
  return true;
}

bool read_stored_token(ByteReader& in, std::uint64_t selector, StoredToken& token) {
  const std::string_view digest = in.take(token.digest.size());
  std::copy(digest.begin(), digest.end(), token.digest.begin());
  for (std::uint64_t* field : {&token.id, &token.user, &token.created_ms, &token.expires_ms})
    *field = in.le<std::uint64_t>();
  const auto revoked = in.le<std::uint8_t>();
  token.revoked = revoked == 1;
  token.note = in.sized<std::uint16_t>();
  return revoked <= 1 && token.note.size() <= kTokenNoteBytesMax &&
         selector == selector_of(token.digest);
}

}  // namespace

std::string without_tokens(std::string text) {
  constexpr std::size_t kDigitsMin = 16;
  for (std::size_t at = 0; (at = text.find(kTokenPrefix, at)) != std::string::npos; ++at) {
    const std::size_t digits = at + kTokenPrefix.size();
    const std::size_t end =
        std::min({text.find_first_not_of(kHexDigits, digits), text.size(), at + kTokenTextBytes});
    if (end >= digits + kDigitsMin) text.replace(at, end - at, "[secret]");
  }
  return text;
}

std::uint64_t selector_of(const TokenDigest& digest) {
  std::uint64_t selector = 0;
  for (std::size_t i = 0; i < sizeof selector; ++i) selector = selector << 8 | digest[i];
  return selector;
}

const User* Policy::user_named(std::string_view name) const {
  for (const auto& [id, user] : users)
    if (user.name == name) return &user;
  return nullptr;
}

std::string user_record_key(std::uint64_t id) {
  return tagged_number(kUserTag, id);
}

std::string role_record_key(std::string_view name) {
  return std::string(1, kRoleTag).append(name);
}

PolicyRecords records_of(const Policy& policy) {
  PolicyRecords records;
  if (policy.revision == 0) return records;
  records.emplace(kPolicyHeadKey, head_record(policy));
  for (const auto& [name, grants] : policy.roles)
    records.emplace(role_record_key(name), role_record(grants));
  for (const auto& [selector, token] : policy.tokens)
    records.emplace(tagged_number(kTokenTag, selector), token_record(token));
  for (const auto& [id, user] : policy.users)
    records.emplace(user_record_key(id), user_record(user));
  return records;
}

bool add_policy_record(std::string_view key, std::string_view value, Policy& policy) {
  ByteReader in(value);
  if (key.empty() || in.le<std::uint8_t>() != kPolicyRecordForm) return false;
  if (key == kPolicyHeadKey) return read_policy_head(in, policy) && in.done();
  const std::string_view rest = key.substr(1);
  if (key.front() == kRoleTag)
    return is_stored_name(rest) && read_grants(in, policy.roles[std::string(rest)]) && in.done();
  if (rest.size() != sizeof(std::uint64_t)) return false;
  const auto number = ByteReader(rest).be<std::uint64_t>();
  if (key.front() == kUserTag) return read_user(in, number, policy.users[number]) && in.done();
  return key.front() == kTokenTag && read_stored_token(in, number, policy.tokens[number]) &&
         in.done();
}

PolicyChange change_between(const Policy& before, const Policy& after) {
  PolicyChange change{
      .base = before.revision, .puts = records_of(after), .revision = after.revision};
  for (const auto& [key, value] : records_of(before)) {
    const auto kept = change.puts.find(key);
    if (kept == change.puts.end())
      change.removes.push_back(key);
    else if (kept->second == value)
      change.puts.erase(kept);
  }
  return change;
}

PolicyChange whole_policy(const Policy& policy) {
  return {.whole = true, .puts = records_of(policy), .revision = policy.revision};
}

std::string encode_policy_change(const PolicyChange& change) {
  std::string out;
  append_le<std::uint8_t>(out, change.whole ? 1 : 0);
  append_le(out, change.base);
  // No record is empty, so an empty value stands for a removal.
  const auto append = [&out](std::string_view key, std::string_view value) {
    append_sized<std::uint8_t>(out, key);
    append_sized(out, value);
  };
  for (const std::string& key : change.removes) append(key, {});
  for (const auto& [key, value] : change.puts) append(key, value);
  return out;
}

std::optional<PolicyChange> decode_policy_change(std::string_view bytes) {
  ByteReader in(bytes);
  const auto whole = in.le<std::uint8_t>();
  PolicyChange change{.whole = whole == 1, .base = in.le<std::uint64_t>()};
  Policy parsed{.revision = change.base};
  while (!in.rest().empty()) {
    const std::string_view key = in.sized<std::uint8_t>();
    const std::string_view value = in.sized();
    if (value.empty() && key != kPolicyHeadKey)
      change.removes.emplace_back(key);
    else if (!add_policy_record(key, value, parsed) || !change.puts.emplace(key, value).second)
      return std::nullopt;
  }
  change.revision = parsed.revision;
  const bool only_asks = !change.whole && change.puts.empty() && change.removes.empty();
  if (!in.done() || whole > 1 || (!only_asks && change.revision <= change.base))
    return std::nullopt;
  return change;
}

FeatureLevel level_of_policy_record(std::string_view key, std::string_view value) {
  Policy one;
  if (!key.starts_with(kRoleTag) || !add_policy_record(key, value, one)) return kAccessLevel;
  return std::ranges::any_of(one.roles.begin()->second, &Grant::backup) ? kBackupRightLevel
                                                                        : kAccessLevel;
}

Command policy_command(const PolicyChange& change) {
  Command command;
  command.kind = CommandKind::kTable;
  command.table = kPolicyTable;
  command.level = kAccessLevel;
  for (const auto& [key, value] : change.puts)
    command.level = std::max(command.level, level_of_policy_record(key, value));
  command.record = encode_policy_change(change);
  return command;
}

}  // namespace cairn::kv
