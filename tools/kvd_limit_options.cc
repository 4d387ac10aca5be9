// kvd's flags for what one user or one address may ask of a node.
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/option_ranges.h"
#include "net/ip_network.h"
#include "tools/kvd.h"

namespace cairn::tools {
namespace {

/// Each field of an allowance has one flag that begins with "user-" and one with "address-".
struct AllowanceFlag {
  const char* name;
  std::uint64_t kv::Allowance::*field;
  bool counts_bytes;
  const char* help;
};

constexpr AllowanceFlag kAllowanceFlags[] = {
    {"requests-per-second", &kv::Allowance::requests_per_second, false, "requests a second"},
    {"bytes-per-second", &kv::Allowance::bytes_per_second, true, "keys and values a second"},
    {"requests-under-way", &kv::Allowance::requests_under_way, false, "unanswered requests"},
    {"bytes-under-way", &kv::Allowance::bytes_under_way, true, "unanswered keys and values"},
    {"waits-under-way", &kv::Allowance::waits_under_way, false, "watches and waits"},
};

Setting limit_setting(std::string name, const kv::OptionRange& range, std::uint64_t fallback,
                      std::string help) {
  const bool bytes = range.unit == kv::OptionRange::Unit::kBytes;
  return {.name = std::move(name),
          .kind = bytes ? Setting::Kind::kBytes : Setting::Kind::kNumber,
          .argument = bytes ? "SIZE" : "N",
          .fallback = std::to_string(fallback),
          .help = std::move(help),
          .min = range.min,
          .max = range.max};
}

}  // namespace

std::vector<Setting> kvd_limit_settings() {
  namespace ranges = kv::option_ranges;
  std::vector<Setting> table;
  for (const std::string caller : {"user", "address"})
    for (const AllowanceFlag& flag : kAllowanceFlags)
      table.push_back(
          limit_setting(caller + "-" + flag.name,
                        flag.counts_bytes ? ranges::kAllowedBytes : ranges::kAllowedCount, 0,
                        flag.help + (" of one " + caller) + "; 0: no limit"));
  const kv::LimitOptions usual;
  table.push_back(limit_setting("failed-logins-per-second", ranges::kAllowedCount,
                                usual.failed_logins_per_second,
                                "wrong credentials a second from one address; 0: no limit"));
  table.push_back({.name = "exempt-addresses",
                   .kind = Setting::Kind::kList,
                   .argument = "NETWORK,...",
                   .help = "proxies and others that the --address-* limits leave out"});
  table.push_back(limit_setting("ipv6-prefix-bits", ranges::kIpv6PrefixBits, usual.ipv6_prefix_bits,
                                "IPv6 addresses with this prefix in common count as one"));
  table.push_back(limit_setting("callers-max", ranges::kCallersMax, usual.callers_max,
                                "users, and addresses, that are counted at one time"));
  return table;
}

std::optional<std::string> read_kvd_limits(const Settings& settings, kv::LimitOptions& limits) {
  for (const AllowanceFlag& flag : kAllowanceFlags) {
    limits.per_user.*flag.field = settings.number(std::string("user-") + flag.name);
    limits.per_address.*flag.field = settings.number(std::string("address-") + flag.name);
  }
  limits.failed_logins_per_second = settings.number("failed-logins-per-second");
  limits.ipv6_prefix_bits = static_cast<std::uint32_t>(settings.number("ipv6-prefix-bits"));
  limits.callers_max = settings.number("callers-max");
  limits.exempt_addresses = settings.list("exempt-addresses");
  for (const std::string& network : limits.exempt_addresses)
    if (!net::parse_ip_network(network))
      return settings.where("exempt-addresses") + ": \"" + network +
             "\" is not an IP address, or a network such as 10.0.0.0/8";
  return std::nullopt;
}

}  // namespace cairn::tools
