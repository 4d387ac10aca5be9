#include "kv/node/service/admission/claim_checks.h"

#include <algorithm>
#include <cstddef>
#include <format>
#include <span>
#include <string_view>
#include <vector>

#include "kv/cluster/placement/scope.h"
#include "kv/command/codec/footprint.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/txn_codec.h"

namespace cairn::kv {
namespace {

bool has_tag(const KeyRange& keys, std::string_view tag) {
  constexpr unsigned kSeveral = 2;
  return range_in_one_partition(keys.start, keys.end, kSeveral) && hashed_part(keys.start) == tag;
}

KeyRange keys_of(const TxnOp& op) {
  return has_prefix(op) ? range_of(op) : range_of_key(op.key);
}

Error outside_of_tag() {
  return {Errc::kBadRequest,
          "all keys of a transaction with a claim need the same {tag} as its prefixes"};
}

std::optional<Error> check_claim(const TxnOp& claim) {
  const std::string_view tag = hashed_part(claim.key);
  if (!has_tag(range_of_prefix(claim.key), tag) || !has_tag(range_of_prefix(claim.under), tag))
    return Error(Errc::kBadRequest,
                 "both prefixes of a claim need the same {tag}, as in {q}/jobs/ and {q}/claims/");
  if (claim.key.starts_with(claim.under) || claim.under.starts_with(claim.key))
    return Error(Errc::kBadRequest, "neither prefix of a claim may begin with the other");
  if (claim.lease == 0 && claim.ttl.count() == 0)
    return Error(Errc::kBadRequest,
                 "a claim needs a ttl or a lease, which frees a dead worker's job");
  return std::nullopt;
}

/// `claimed` has the claims' keys that earlier operations of the branch may write.
std::optional<Error> check_beside_claims(const TxnOp& op, const KeySet& claimed) {
  if (is_claim(op)) return check_claim(op);
  if (only_reads(op) || !claimed.overlaps(keys_of(op))) return std::nullopt;
  return Error(Errc::kDuplicateKey,
               "it writes below the `under` of an earlier claim: put it before that claim");
}

std::optional<Error> check_branch(std::string_view part, std::span<const TxnOp> branch) {
  std::vector<KeyRange> prefixes;
  KeySet claimed;
  for (std::size_t i = 0; i < branch.size(); ++i) {
    if (auto bad = check_beside_claims(branch[i], claimed)) return at_member(part, i, *bad);
    if (!is_claim(branch[i])) continue;
    if (prefixes.size() == kBranchClaimsMax)
      return at_member(
          part, i,
          {Errc::kTooLarge, std::format("a branch has at most {} claims", kBranchClaimsMax)});
    prefixes.push_back(range_of_prefix(branch[i].under));
    claimed = KeySet(prefixes);
  }
  return std::nullopt;
}

}  // namespace

std::optional<Error> check_claims(const TxnMembers& txn) {
  if (auto bad = check_branch("then", txn.then)) return bad;
  if (auto bad = check_branch("else", txn.otherwise)) return bad;
  const auto branch = std::ranges::any_of(txn.then, is_claim) ? txn.then : txn.otherwise;
  const std::string_view tag = hashed_part(std::ranges::find_if(branch, is_claim)->key);
  for (std::size_t i = 0; i < txn.conditions.size(); ++i)
    if (!has_tag(range_of(txn.conditions[i]), tag)) return at_member("if", i, outside_of_tag());
  for (const auto& [part, ops] : {std::pair("then", txn.then), std::pair("else", txn.otherwise)})
    for (std::size_t i = 0; i < ops.size(); ++i)
      if (!has_tag(keys_of(ops[i]), tag)) return at_member(part, i, outside_of_tag());
  return std::nullopt;
}

}  // namespace cairn::kv
