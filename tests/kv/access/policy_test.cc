// Sets of keys against brute force (hazard A2), and the bytes of the policy.
#include "kv/command/codec/policy.h"

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "kv/command/util/key_set.h"
#include "kv/node/access/edits.h"
#include "kv/node/access/tokens.h"
#include "tests/kv/access/guarded_story.h"

namespace cairn::kv::sim {
namespace {

/// Returns all strings of up to `length` bytes, from an alphabet with both ends of a byte.
std::vector<std::string> all_strings(std::size_t length) {
  std::vector<std::string> all{""};
  for (std::size_t i = 0; all[i].size() < length; ++i)
    for (const char c : {'\0', '\x01', '\x02', '\xfe', '\xff'}) all.push_back(all[i] + c);
  return all;
}

TEST(KeySets, AgreeWithAskingEveryKey_A2) {
  const std::vector<std::string> bounds = all_strings(2);
  // The byte 3 stands for all that lie between the ends of the alphabet.
  std::vector<std::string> keys = all_strings(3);
  for (const std::string& bound : bounds) keys.push_back(bound + '\x03');
  for (const std::uint64_t seed : seeds(400)) {
    SCOPED_TRACE(replay(seed));
    std::mt19937_64 random(seed);
    const auto bound = [&] { return bounds[random() % bounds.size()]; };
    std::vector<std::string> prefixes(random() % 6);
    std::vector<KeyRange> ranges;
    for (std::string& prefix : prefixes) ranges.push_back(range_of_prefix(prefix = bound()));
    const KeySet set(ranges);
    const KeyRange asked = seed % 2 == 0 ? KeyRange{bound(), bound()} : range_of_prefix(bound());
    const std::vector<KeyRange> parts = set.within(asked);
    bool covered = true;
    for (const std::string& key : keys) {
      const bool granted =
          std::ranges::any_of(prefixes, [&](auto& p) { return key.starts_with(p); });
      ASSERT_EQ(set.contains(key), granted);
      ASSERT_EQ(std::ranges::count_if(parts, [&](auto& part) { return part.contains(key); }),
                granted && asked.contains(key) ? 1 : 0);
      covered = covered && (granted || !asked.contains(key));
    }
    ASSERT_EQ(set.covers(asked), covered);
  }
}

struct Drafts {
  Result<AuthState> edit(const AuthRequest& asked) {
    auto edited = edit_policy(policy, asked, {nullptr, ++now_ms, make_token(std::ref(random))});
    if (!edited) return edited.error();
    policy = std::move(edited->policy);
    return edited->reply;
  }
  Drafts() {
    token = edit({.action = AuthAction::kInit}).value().secret;
    edit({.action = AuthAction::kPutRole, .name = "r", .grants = {on("a/", "rw"), on("", "l")}})
        .value();
    edit({.action = AuthAction::kPutUser, .name = "ann", .roles = {"r", "admin"}}).value();
  }

  std::mt19937_64 random{1};
  std::uint64_t now_ms = 1'800'000'000'000;
  Policy policy;
  Secret token;
};

TEST(PolicyBytes, HoldNoToken_AndOnlyTheWholeTokenIsFound) {
  const Drafts drafts;
  const std::string text(drafts.token.reveal());
  EXPECT_THAT(text, testing::MatchesRegex("cairn_[0-9a-f]{64}"));
  EXPECT_THAT(encode_policy_change(whole_policy(drafts.policy)),
              testing::Not(testing::HasSubstr(text.substr(6, 8))));
  EXPECT_NE(find_token(drafts.policy, text), nullptr);
  EXPECT_EQ(selector_of(digest_of_token("abc")), 0xba7816bf8f01cfeaU) << "SHA-256";
  for (std::size_t i = 0; i < text.size(); ++i) {
    std::string wrong = text;
    wrong[i] ^= 1;
    EXPECT_EQ(find_token(drafts.policy, wrong), nullptr);
    EXPECT_EQ(find_token(drafts.policy, text.substr(0, i)), nullptr);
  }
}

TEST(PolicyBytes, AChangeCarriesOnlyWhatDiffers) {
  Drafts drafts;
  const Policy before = drafts.policy;
  drafts.edit({.action = AuthAction::kRemoveRole, .name = "r"}).value();
  const auto change =
      decode_policy_change(encode_policy_change(change_between(before, drafts.policy)));
  ASSERT_TRUE(change);
  EXPECT_EQ(change->base, before.revision);
  EXPECT_EQ(change->revision, drafts.policy.revision);
  EXPECT_THAT(change->removes, testing::ElementsAre(role_record_key("r")));
  EXPECT_EQ(change->puts.size(), 2u) << "the head, and the user who has lost the role";
}

TEST(PolicyBytes, ThatAreDamaged_AreRefusedOrWrittenBackTheSame_A12) {
  const Drafts drafts;
  const std::string sound = encode_policy_change(whole_policy(drafts.policy));
  std::size_t taken = 0;
  for (const std::uint64_t seed : seeds(3000)) {
    SCOPED_TRACE(replay(seed));
    std::mt19937_64 random(seed);
    std::string bytes = sound;
    bytes[random() % bytes.size()] = static_cast<char>(random());
    if (seed % 4 == 0) bytes.resize(random() % bytes.size());
    const auto change = decode_policy_change(bytes);
    if (!change) continue;
    ++taken;
    Policy policy;
    for (const auto& [key, value] : change->puts)
      ASSERT_TRUE(add_policy_record(key, value, policy));
    ASSERT_EQ(records_of(policy), change->puts);
    (void)resolve_principal(policy, {.token = drafts.token});
  }
  EXPECT_GT(taken, 0u);
}

TEST(PolicyEdits, RefuseBadInput_WithoutRepeatingIt) {
  Drafts drafts;
  const std::string token(drafts.token.reveal());
  const auto edit = [&](const AuthRequest& asked) { return told(drafts.edit(asked)); };
  for (const std::string& bad : {std::string(), std::string("a b"), token}) {
    for (const AuthAction action :
         {AuthAction::kPutUser, AuthAction::kPutRole, AuthAction::kCreateToken}) {
      EXPECT_THAT(edit({.action = action, .name = bad}), refused("bad_request", "a name must be"));
      EXPECT_THAT(edit({.action = action, .name = bad}), testing::Not(testing::HasSubstr(token)));
    }
  }
  EXPECT_THAT(edit({.action = AuthAction::kPutUser, .name = "bob", .roles = {"none"}}),
              refused("bad_request", "no role none"));
  EXPECT_THAT(edit({.action = AuthAction::kGrant, .name = "r", .grants = {on("a", "")}}),
              refused("bad_request", "must name one"));
  EXPECT_THAT(edit({.action = AuthAction::kRemoveRole, .name = "admin"}),
              refused("bad_request", "built in"));
  EXPECT_THAT(edit({.action = AuthAction::kCreateToken, .name = "ann", .ttl = seconds{-1}}),
              refused("bad_request", "ttl"));
  EXPECT_THAT(edit({.action = AuthAction::kCreateToken, .name = "ann", .note = "was " + token}),
              refused("bad_request", "must not hold a token"));
  std::vector<Grant> many;
  for (int i = 0; i < 600; ++i) many.push_back(on(std::to_string(i) + std::string(4000, 'p'), "r"));
  EXPECT_THAT(edit({.action = AuthAction::kPutRole, .name = "r", .grants = many}),
              refused("too_large", "2 MiB"));
}

TEST(PolicyEdits, ARevocationEndsTheRightBelowItsPrefix_OrChangesNothing) {
  Drafts drafts;
  const auto role = [&](AuthAction action, std::vector<Grant> grants) {
    return drafts.edit({.action = action, .name = "r", .grants = std::move(grants)});
  };
  role(AuthAction::kPutRole, {on("a/", "r"), on("a/b/", "rw"), on("a/b/c", "r"), on("b/", "r")})
      .value();
  const std::uint64_t revision = drafts.policy.revision;
  EXPECT_THAT(told(role(AuthAction::kRevoke, {on("a/b/", "rw")})), refused("bad_request", "'a/'"));
  EXPECT_EQ(drafts.policy.revision, revision);
  EXPECT_THAT(role(AuthAction::kRevoke, {on("a/b/", "r"), on("a", "r")}).value().roles.at(0).grants,
              testing::ElementsAre(on("a/b/", "w"), on("b/", "r")));
}

TEST(PolicyEdits, GrantAndRevokeChangeOneRightAtATime) {
  Drafts drafts;
  const auto role = [&](AuthAction action, const Grant& grant) {
    return drafts.edit({.action = action, .name = "r", .grants = {grant}}).value();
  };
  EXPECT_THAT(role(AuthAction::kRevoke, on("a/", "w")).roles.at(0).grants,
              testing::ElementsAre(on("", "l"), on("a/", "r")));
  EXPECT_THAT(role(AuthAction::kRevoke, on("", "l")).roles.at(0).grants,
              testing::ElementsAre(on("a/", "r")));
  const std::uint64_t revision = drafts.policy.revision;
  EXPECT_FALSE(role(AuthAction::kGrant, on("a/", "r")).changed);
  EXPECT_EQ(drafts.policy.revision, revision);
  EXPECT_GT(role(AuthAction::kGrant, on("a/", "w")).auth_revision, revision);
}

}  // namespace
}  // namespace cairn::kv::sim
