// Identifies the caller of a request: the embedding program, a client, a peer or a guest.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "cairn/kv/auth.h"
#include "cairn/kv/tracing.h"

namespace cairn::kv {

struct Principal;

/// Credentials, and the user that access control last resolved them to. A protocol keeps one Login
/// for as long as a connection shows the same credentials, so that a token is hashed once and not
/// for each request.
struct Login {
  explicit Login(Credentials shown, bool stranger = false)
      : credentials(std::move(shown)), is_stranger(stranger) {}

  const Credentials credentials;
  /// The caller is refused while access control is off: see net::is_stranger(). It is never set
  /// with Options::insecure.
  const bool is_stranger;
  /// Caches the user that `credentials` resolve to. Only access checks on the event loop use it.
  std::shared_ptr<const Principal> principal;
};

/// Per-call options for a protocol whose rules differ from the store's.
struct CallTerms {
  /// The request continues a call that admission control has already accepted. Its bytes count, but
  /// it does not count as a new request, and only the limit on waiting requests can refuse it.
  bool is_admitted = false;
  /// Refuses a reply with events or lease keys that the user may not read, instead of filtering it.
  bool all_or_nothing = false;
  /// The request's writes get revisions above this one, as with WriteOptions::min_revision.
  std::uint64_t min_revision = 0;
  /// A thread of the embedding program blocks on the answer; see AuthStamp::blocks_thread.
  bool blocks_thread = false;
};

struct Caller {
  enum class Kind : std::uint8_t {
    kProgram,  // the program that embeds the node; it is trusted and may do everything
    kClient,   // through the native protocol; `id` numbers the connection
    kPeer,     // another node; `id` is its number
    kGuest,    // through Store::as(), which is how the HTTP server calls
  };
  Kind kind = Kind::kProgram;
  std::uint64_t id = 0;
  /// The credentials of a client or a guest, or null if there are none.
  std::shared_ptr<Login> login{};
  TraceParent trace{};
  CallTerms terms{};

  /// Says whether rights and limits apply to the caller.
  [[nodiscard]] bool is_outsider() const { return kind == Kind::kClient || kind == Kind::kGuest; }
  [[nodiscard]] bool is_stranger() const { return login && login->is_stranger; }
};

}  // namespace cairn::kv
