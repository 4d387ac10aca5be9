// The interface through which limits and the audit log observe each request from the program or a
// client. Requests from peers are left out, since the node that first received them observed them.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "kv/node/access/caller.h"
#include "kv/node/access/intent.h"

namespace cairn::kv {

/// A request after its credentials were looked up and before its rights are checked. It points into
/// the request, and is valid only during the call.
struct RequestInfo {
  const Intent& what;
  const Caller& who;
  std::string_view address{};  // empty for the program
  /// The user's id and name. They are 0 and empty for the program, while access control is off, and
  /// for credentials that name nobody. An expired or revoked token still has its user's name.
  std::uint64_t principal = 0;
  std::string_view user{};
  std::uint64_t token_id = 0;      // 0 unless a known token was shown
  bool wrong_credentials = false;  // credentials were shown, and are refused
  bool administrator = false;      // a user with `admin` on the empty prefix
  std::uint64_t bytes = 0;         // of keys and values
};

/// How a request ended. It is valid only during the call.
struct ResponseInfo {
  const Error* error = nullptr;  // null if it succeeded
  Revision revision = 0;
  std::uint64_t bytes = 0;          // of keys and values in the answer
  std::optional<bool> succeeded{};  // of a transaction: whether its conditions held
  const Reply* reply = nullptr;     // of an Intent::Kind::kRequest that succeeded
};

class RequestObserver {
 public:
  using After = std::function<void(const ResponseInfo&)>;
  struct Verdict {
    /// The first refusal by any observer is the request's answer, whatever the caller's rights are.
    std::optional<Error> refusal{};
    /// An optional callback that runs once, just before the caller is answered, even after a
    /// refusal. It is dropped without running only when the node is destroyed.
    After after{};
  };

  virtual ~RequestObserver() = default;
  /// Every observer sees every request once, on the event loop, even if another has refused it.
  [[nodiscard]] virtual Verdict before(const RequestInfo& request) = 0;
  /// Returns why the observer refuses all requests now, or "". The node is not ready meanwhile.
  [[nodiscard]] virtual std::string obstacle() const { return {}; }
  /// Returns false if the observer neither refuses nor records successful reads by this kind of
  /// caller. Only in that case may a read run on the caller's thread, bypassing the observers.
  [[nodiscard]] virtual bool must_see_reads(Caller::Kind /*caller*/) const { return true; }
};

using RequestObservers = std::vector<RequestObserver*>;

}  // namespace cairn::kv
