// Gathers what one turn of the event loop has for each peer, so that it travels in one message. A
// frame costs each side a checksum and several allocations, however small it is.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/rpc/rpc.h"

namespace cairn::kv {

/// A Part has its payload in the string `bytes`. Parts leave in the order in which they came.
template <class Part>
class Joiner {
 public:
  using Send = std::function<void(NodeNumber to, std::span<const Part> parts)>;

  Joiner(NodeRuntime& runtime, Send send) : runtime_(runtime), send_(std::move(send)) {}

  /// Never sends by itself, so the caller is not re-entered.
  void add(NodeNumber to, Part&& part) {
    if (gathered_.empty()) runtime_.seams().loop->post(runtime_.guard([this] { send_all(); }));
    gathered_[to].push_back(std::move(part));
  }

 private:
  /// A message of several parts stays within this, so that it fits a frame.
  static constexpr std::size_t kBytesMax = 256U << 10;

  void send_all() {
    for (const auto& [to, parts] : std::exchange(gathered_, {})) {
      for (std::span<const Part> rest = parts; !rest.empty();) {
        std::size_t count = 1;
        for (std::size_t bytes = rest[0].bytes.size(); count < rest.size(); ++count) {
          bytes += rest[count].bytes.size();
          if (bytes > kBytesMax || count == kJoinedPartsMax) break;
        }
        send_(to, rest.first(count));
        rest = rest.subspan(count);
      }
    }
  }

  NodeRuntime& runtime_;
  const Send send_;
  std::map<NodeNumber, std::vector<Part>> gathered_;
};

}  // namespace cairn::kv
