#include "kv/engine/storage/leveldb/merge_backlog.h"

#include <algorithm>
#include <cinttypes>
#include <cstddef>
#include <cstdio>

namespace cairn::kv {
namespace {

// The next three constants mirror values that are fixed in LevelDB.
constexpr std::uint64_t kLevel0MergeFiles = 4;
constexpr std::uint64_t kLevel1TargetBytes = 10u << 20;
constexpr std::uint64_t kLevelGrowth = 10;
/// A level may reach this multiple of its target size before LevelDB merges it in preference to a
/// level 0 of eight tables.
constexpr std::uint64_t kLevelSlack = 2;

}  // namespace

TableLevels parse_levels(const std::string& stats) {
  const std::size_t rule = stats.find("-\n", stats.find("Level  Files Size(MB)"));
  if (rule == std::string::npos) return {.is_known = false};
  TableLevels levels;
  for (auto at = rule + 1; at < stats.size() - 1; at = stats.find('\n', at + 1)) {
    std::uint64_t level = 0, files = 0, mebibytes = 0;
    const int fields = std::sscanf(stats.c_str() + at, "%" SCNu64 "%" SCNu64 "%" SCNu64, &level,
                                   &files, &mebibytes);
    if (fields != 3 || level >= levels.bytes.size()) return {.is_known = false};
    levels.bytes[level] = mebibytes << 20;
    if (level == 0) levels.level0_files = files;
  }
  return levels;
}

/// Assumes that each level's excess is merged down, and rewrites the same share of the next level.
std::uint64_t pending_merge_bytes(const TableLevels& levels) {
  bool overdue = levels.level0_files >= kLevel0MergeFiles;
  std::uint64_t moving = levels.bytes[0];
  std::uint64_t pending = moving == 0 ? 0 : moving + levels.bytes[1];
  std::uint64_t allowed = kLevelSlack * kLevel1TargetBytes;
  for (std::size_t level = 1; level + 1 < levels.bytes.size(); ++level, allowed *= kLevelGrowth) {
    overdue = overdue || levels.bytes[level] > allowed;
    const std::uint64_t size = levels.bytes[level] + moving, below = levels.bytes[level + 1];
    moving = size - std::min(size, allowed);
    if (moving == 0 || below == 0) continue;  // A table enters an empty level without a rewrite.
    const double share = static_cast<double>(moving) / static_cast<double>(size);
    pending += moving + static_cast<std::uint64_t>(share * static_cast<double>(below));
  }
  return overdue ? pending : 0;
}

}  // namespace cairn::kv
