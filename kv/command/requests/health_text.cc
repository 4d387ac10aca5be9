// Formats the warnings that change plans and the status share, and human-readable sizes and times.
#include <algorithm>
#include <cctype>
#include <cstdlib>

#include "kv/command/requests/health.h"
#include "kv/command/util/plain_text.h"

namespace cairn::kv::health {
namespace {

/// Beyond this many replicas, upkeep and small batches cost a node more than its requests.
constexpr std::size_t kReplicasPerNodeMax = 256;

}  // namespace

std::optional<std::string> zones_warning(const std::vector<std::string>& zones) {
  std::map<std::string, const std::string*> by_lower_case;
  for (const std::string& zone : zones) {
    std::string lower = zone;
    for (char& c : lower) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    const std::string& first = *by_lower_case.emplace(lower, &zone).first->second;
    if (first != zone)
      return "the zones " + first + " and " + zone +
             " differ only in case, and count as two: if they are one, kvctl member zone "
             "renames them";
  }
  return std::nullopt;
}

std::optional<std::string> partitions_warning(std::size_t partitions, std::size_t replicas,
                                              std::size_t nodes) {
  const std::size_t each = nodes == 0 ? 0 : partitions * std::min(replicas, nodes) / nodes;
  if (each <= kReplicasPerNodeMax) return std::nullopt;
  return std::to_string(partitions) + " partitions give each node " + std::to_string(each) +
         " replicas, which costs memory and CPU time and gains nothing: " +
         std::to_string(2 * nodes) + " partitions use all nodes";
}

std::string room_warning(const DiskPlan& disk) {
  return "node " + std::to_string(disk.node) + " needs up to " + size_text(disk.needed_bytes) +
         " of its disk, and can spare " + size_text(disk.room_bytes.value_or(0)) +
         ": free some space there, or the change may wait for it";
}

std::string size_text(std::uint64_t bytes) {
  const char* const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
  double size = static_cast<double>(bytes);
  std::size_t unit = 0;
  for (; size >= 1024 && unit + 1 < std::size(units); ++unit) size /= 1024;
  return fixed_text(size, unit == 0 || size >= 100 ? 0 : 1) + " " + units[unit];
}

std::string age_text(std::int64_t ms) {
  const std::int64_t seconds = ms / 1000;
  if (seconds < 120) return std::to_string(seconds) + " s";
  if (seconds < 7'200) return std::to_string(seconds / 60) + " min";
  if (seconds < 172'800) return std::to_string(seconds / 3'600) + " h";
  return std::to_string(seconds / 86'400) + " d";
}

std::string clock_text(std::int64_t ms) {
  if (std::abs(ms) < 50) return "0 s";
  return (ms > 0 ? "+" : "") + fixed_text(static_cast<double>(ms) / 1000, 1) + " s";
}

std::string resharding_text(const ReshardingView& change) {
  std::string text = "the number of partitions changes to " + std::to_string(change.to) + ": " +
                     std::to_string(change.percent) + " % done";
  if (const std::optional<KeyMove>& move = change.move) {
    text += "; keys move from partition " + std::to_string(move->from) + " to " +
            std::to_string(move->to);
    if (move->bytes != 0) text += ", " + size_text(move->bytes) + " so far";
  }
  return change.obstacle.empty() ? text : text + "; it waits: " + change.obstacle;
}

}  // namespace cairn::kv::health
