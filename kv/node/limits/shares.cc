#include "kv/node/limits/shares.h"

#include <cstdint>

namespace cairn::kv {

Volume sum_of(const std::vector<Volume>& volumes) {
  Volume sum;
  for (const Volume& volume : volumes)
    for (const auto measure : kMeasures) sum.*measure += volume.*measure;
  return sum;
}

std::vector<Volume> divide_quota(const Volume& limit, const std::vector<Volume>& used,
                                 const std::vector<ShareClaim>& claims) {
  std::vector<Volume> shares = used;
  Volume given = sum_of(used);
  std::vector<std::size_t> claimants;
  for (const ShareClaim& claim : claims) {
    if (bound_passed(given, claim.growth, limit) != nullptr) continue;
    claimants.push_back(claim.partition);
    for (const auto measure : kMeasures) {
      shares[claim.partition].*measure += claim.growth.*measure;
      given.*measure += claim.growth.*measure;
    }
  }
  for (const auto measure : kMeasures) {
    if (limit.*measure == kUnlimited || given.*measure > limit.*measure) {
      for (Volume& share : shares) share.*measure = limit.*measure == kUnlimited ? kUnlimited : 0;
      continue;
    }
    std::uint64_t room = limit.*measure - given.*measure;
    const std::uint64_t for_claimant = claimants.empty() ? 0 : room / 2 / claimants.size();
    for (const std::size_t claimant : claimants) shares[claimant].*measure += for_claimant;
    room -= for_claimant * claimants.size();
    for (std::size_t i = 0; i < shares.size(); ++i)
      shares[i].*measure += room / shares.size() + (i < room % shares.size() ? 1 : 0);
  }
  return shares;
}

}  // namespace cairn::kv
