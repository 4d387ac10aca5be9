// Who asks a node for something.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "cairn/kv/auth.h"
#include "cairn/kv/tracing.h"

namespace cairn::kv {

struct Principal;

/// Credentials, and the user that the gate last resolved them to. A protocol keeps one Login for as
/// long as a connection shows the same credentials, so that a token is hashed once and not for each
/// request.
struct Login {
  explicit Login(Credentials shown) : credentials(std::move(shown)) {}

  const Credentials credentials;
  /// Only the gate uses it, on the event loop.
  std::shared_ptr<const Principal> principal;
};

/// What a protocol may ask for when its own rules differ from the store's.
struct CallTerms {
  /// The request is a further step of a call that the limits have admitted. Its bytes are counted,
  /// but it is no new request, and only the limit of waits can refuse it.
  bool is_admitted = false;
  /// Refuses events, or a lease's keys, that the user may see in part, instead of filtering them.
  bool all_or_nothing = false;
  /// The request's writes get revisions above this one, as with WriteOptions::min_revision.
  std::uint64_t min_revision = 0;
  /// A thread of the program waits for the answer, as in AuthStamp.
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
};

}  // namespace cairn::kv
