#include "kv/node/service/network_warnings.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

namespace cairn::kv {
namespace {

/// A rate below this many bytes per second was probably meant in another unit.
constexpr std::uint64_t kAbsurdRate = 64u << 10;

std::string rate_text(std::uint64_t bytes_per_second) {
  constexpr std::uint64_t kKibibyte = 1024, kMebibyte = kKibibyte * kKibibyte;
  if (bytes_per_second < 10 * kKibibyte) return std::to_string(bytes_per_second) + " B/s";
  if (bytes_per_second < 10 * kMebibyte)
    return std::to_string(bytes_per_second / kKibibyte) + " KiB/s";
  return std::to_string(bytes_per_second / kMebibyte) + " MiB/s";
}

void warn_of_rate(const std::string& name, std::uint64_t rate, std::vector<NodeWarning>& warnings) {
  if (rate == 0 || rate >= kAbsurdRate) return;
  warnings.push_back({name + " is only " + rate_text(rate) +
                      ", at which a GiB takes hours or longer: give it a unit, as in 100MiB"});
}

NodeWarning straggler_warning(const Services& parts, const LogRetention::Straggler& straggler) {
  const CatchUp::Rates& rates = straggler.rates;
  const bool fails = straggler.lacks_room && !straggler.write_limit;
  const std::string node = "node " + std::to_string(node_of(straggler.member));
  std::string text = (straggler.write_limit
                          ? "writes are slowed down until " + node + " catches up in "
                          : node + (fails ? " cannot catch up in " : " falls further behind in ")) +
                     parts.routes.map().group_name(straggler.group) + ": it takes " +
                     rate_text(rates.taken) +
                     (rates.by_snapshot ? " of a snapshot" : " of the log") + " while " +
                     rate_text(rates.written) + " are written";
  if (fails) text += ", and the leader lacks the disk or memory to keep its log so long";
  text += rates.by_snapshot ? ": raise snapshot_rate, look at its link and disk, or write less"
                            : ": look at its link and disk, or write less";
  return {text, fails};
}

void warn_of_preference(const Services& parts, std::vector<NodeWarning>& warnings) {
  const Options& options = parts.runtime.options();
  const ClusterRecord& record = parts.membership.record();
  if (record.epoch == 0) return;
  if (const ClusterNode* const node = record.node(options.leader_node);
      options.leader_node != 0 && (node == nullptr || node->learner))
    warnings.push_back({"leader_node is " + std::to_string(options.leader_node) +
                        ", which is no voting member: see kvctl member list"});
  const auto is_in_zone = [&](const ClusterNode& node) {
    return node.zone == options.leader_zone && !node.learner;
  };
  if (!options.leader_zone.empty() && std::ranges::none_of(record.nodes, is_in_zone))
    warnings.push_back({"leader_zone is " + options.leader_zone +
                        ", which has no voting member: see kvctl member list"});
}

}  // namespace

void add_network_warnings(const Services& parts, std::vector<NodeWarning>& warnings) {
  for (std::string& text : parts.link_monitor.graph().descriptions())
    warnings.push_back({std::move(text), true});
  parts.round_trips.add_warnings(warnings);
  warn_of_rate("snapshot_rate", parts.runtime.options().snapshot_bytes_per_second, warnings);
  warn_of_rate("scrub_rate", parts.runtime.options().scrub_bytes_per_second, warnings);
  for (const LogRetention::Straggler& straggler : parts.upkeep.log().stragglers())
    warnings.push_back(straggler_warning(parts, straggler));
  warn_of_preference(parts, warnings);
}

}  // namespace cairn::kv
