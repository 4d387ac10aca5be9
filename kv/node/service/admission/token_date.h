// Keeps expired tokens expired when a node starts with its clock behind. It stores the date
// whenever a token is about to expire; after a restart, expiry checks use at least that date.
#pragma once

#include <cstdint>
#include <vector>

#include "cairn/kv/status.h"
#include "kv/command/codec/policy.h"
#include "kv/node/hosting/runtime/node_runtime.h"

namespace cairn::kv {

class TokenDate {
 public:
  explicit TokenDate(NodeRuntime& runtime) : runtime_(runtime) {}

  /// Reads the stored date. It blocks, so it is called before the node serves.
  void recall();
  void tick(const Policy& policy);
  void add_warnings(std::vector<NodeWarning>& out) const;

 private:
  /// Says whether the clocks were seen to go back, which is how an operator corrects them.
  [[nodiscard]] bool clocks_went_back();
  void store(std::uint64_t date_ms);

  NodeRuntime& runtime_;
  std::uint64_t stored_ms_ = 0;
  std::uint64_t last_agreed_ms_ = 0;
  bool is_ahead_ = false;        // The stored date was in the future.
  bool is_unconfirmed_ = false;  // The stored date rests on this node's clock alone.
  bool storing_ = false;
  Micros next_store_{0};
};

}  // namespace cairn::kv
