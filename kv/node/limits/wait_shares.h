// Counts each user's watches and lock requests at this node, and reserves the last free slots for
// other users. Only the event loop uses this class.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>

#include "cairn/kv/error.h"
#include "cairn/kv/item.h"
#include "cairn/kv/request.h"

namespace cairn::kv {

class WaitShares {
 public:
  enum Kind : std::uint8_t { kWatcher, kLockRequest };
  using Counts = std::array<std::uint64_t, 2>;
  /// The slots for one kind of request: how many all users have taken, and how many there are.
  struct Places {
    std::uint64_t taken = 0, max = 0;
  };

  /// Returns the refusal, or else counts the request until `done` is called.
  [[nodiscard]] std::optional<Error> enter(std::uint64_t user, Kind kind, Places places,
                                           Callback<Reply>& done);

  [[nodiscard]] const std::map<std::uint64_t, Counts>& by_user() const { return by_user_; }
  [[nodiscard]] const Counts& refused() const { return refused_; }

 private:
  std::map<std::uint64_t, Counts> by_user_;
  Counts refused_{};
};

}  // namespace cairn::kv
