// How many keys and bytes there are below a prefix.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cairn/kv/item.h"

namespace cairn::kv {

struct PrefixUsage {
  std::string prefix{};
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;  // of keys and values
};

struct Usage {
  PrefixUsage total{};
  /// The longer prefixes that end at the next '/', in key order.
  std::vector<PrefixUsage> children{};
  bool more = false;  // the children end at UsageRequest::limit, or after 250,000 keys were read
  Revision revision = 0;
  TimingPtr timing{};
};

struct UsageRequest {
  using Reply = Usage;

  std::string prefix{};
  std::uint32_t limit = 1000;  // of children, 0 .. 10,000
  Timeout timeout{};
  bool explain = false;
};

}  // namespace cairn::kv
