// Ends the watches and other long polls of users who lose their rights or whose tokens expire while
// they wait. Their answers would be refused anyway; this fails them at once and frees their slots.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <stop_token>

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "kv/node/access/caller.h"
#include "kv/node/access/rights.h"

namespace cairn::kv {

/// Tracks the long polls in flight. Only the event loop uses this class.
class WaitingReads {
 public:
  explicit WaitingReads(Rights& rights) : rights_(rights) {}

  /// Tracks a request until `done` is called. It replaces both `done` and `stop`, which is the
  /// request's own stop token.
  void guard(const Request& request, const Caller& who, std::stop_token& stop,
             Callback<Reply>& done);
  /// Checks the rights of all waiting requests again.
  void review();

 private:
  struct Waiting {
    Request request;
    Caller who;
    Callback<Reply> done;
    std::stop_source stop;
    std::optional<std::stop_callback<std::function<void()>>> on_callers_stop;
  };
  void end(std::uint64_t id, Result<Reply> result);

  Rights& rights_;
  std::map<std::uint64_t, Waiting> waiting_;  // bounded by the requests' handlers
  std::uint64_t last_id_ = 0;
};

}  // namespace cairn::kv
