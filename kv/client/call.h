// One call on its way: what is asked, who waits, and what has happened to it so far. Made on the
// caller's thread, then the client thread's alone.
#pragma once

#include <boost/intrusive/list.hpp>
#include <chrono>
#include <compare>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <variant>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "kv/command/requests/traits.h"
#include "kv/native_protocol/messages.h"

namespace cairn::kv::client {

using Micros = std::chrono::microseconds;

class Breaker;
class Link;

using Done = std::variant<Callback<PutResult>, Callback<RemoveResult>, Callback<BatchResult>,
                          Callback<RemovePrefixResult>, Callback<ReadResult>, Callback<ScanResult>,
                          Callback<Reply>, Callback<door::Opened>>;

/// What a call keeps of a kv::Request beside its bytes.
struct GeneralRequest {
  Request request;         // A transaction may have lost all members but its first.
  std::uint64_t node = 0;  // the only one that can answer it; 0 if any can
  bool is_job = false;     // see job_timeout_of()
};

/// The keys that a session is for: those that a partition has had since this epoch of the map.
struct SessionScope {
  std::uint32_t partition = 0;
  std::uint32_t epoch = 0;
  friend auto operator<=>(const SessionScope&, const SessionScope&) = default;
};

struct Call;
using CallPtr = std::shared_ptr<Call>;

struct Call
    : boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
  door::Request request;
  std::unique_ptr<GeneralRequest> general;  // null for plain reads and writes
  Done done;
  Effect effect = Effect::kNone;
  Revision min_revision = 0;             // that the caller names for a write
  std::chrono::milliseconds wait{0};     // for a lock or for events
  Timeout asked;                         // by the caller
  std::chrono::milliseconds timeout{0};  // once it has begun; it includes `wait`
  std::size_t bytes = 0;                 // of keys and values, for the client's bound
  bool internal = false;                 // the client's own: no caller waits
  std::stop_token stop;
  std::optional<std::stop_callback<std::function<void()>>> on_stop;

  CallPtr self;  // until it has ended: whoever lets go of it, its caller is not forgotten
  Micros deadline{0};
  bool ended = false;
  bool cancelled = false;
  std::uint32_t map_epoch = 0;  // by which its partition was found
  std::uint32_t partition = 0;
  unsigned attempts = 0;
  unsigned redirects = 0;  // followed at once, since the last pause
  unsigned overloads = 0;
  bool was_held = false;  // by a breaker
  unsigned doubts = 0;    // earlier attempts of a write that have an unknown fate
  Error last_error{Errc::kNoLeader, "no node could be reached in time"};

  // Under a session: its number there.
  bool numbered = false;
  SessionScope scope;         // It keeps this when its key moves.
  std::uint64_t session = 0;  // client id that the number belongs to
  std::uint64_t sequence = 0;

  // Under way.
  Link* link = nullptr;
  std::uint32_t slot = 0;
  Micros sent_at{0};
  std::size_t sent_bytes = 0;
  Breaker* node_breaker = nullptr;  // These two count the attempt, unless they are null.
  Breaker* lane_breaker = nullptr;

  /// An attempt at a node that has fallen silent. The node may only be slow, so its answer counts.
  struct Earlier {
    Link* link = nullptr;
    std::uint32_t slot = 0;
  };
  std::vector<Earlier> earlier;  // at most one for each connection
  const Link* newest = nullptr;  // where it was sent last; only for comparing
  bool was_refused = false;      // at an older attempt, so it waits for the word of the newest

  [[nodiscard]] bool maybe_done() const { return doubts > 0; }
  [[nodiscard]] bool is_write() const { return effect != Effect::kNone; }
  /// The node may keep it for long, without being slow.
  [[nodiscard]] bool waits() const { return wait.count() > 0 || (general && general->is_job); }
  /// Breakers neither hold nor count it. A lease that missed its renewal would be lost, and a wait
  /// would keep the one place of a breaker's trial for long.
  [[nodiscard]] bool passes_breakers() const {
    return general && (waits() || std::holds_alternative<LeaseRequest>(general->request) ||
                       std::holds_alternative<LockRequest>(general->request));
  }
  /// It may be sent again though an earlier attempt may have been carried out.
  [[nodiscard]] bool repeatable() const { return effect != Effect::kEachTime || numbered; }
  /// Only one node can answer it, or another would have to begin a long job again.
  [[nodiscard]] bool is_tied_to_node() const {
    return general && (general->node != 0 || general->is_job);
  }
  /// Returns where its number goes, or null if it needs no session or cannot have one.
  [[nodiscard]] SessionStamp* stamp() {
    if (effect != Effect::kEachTime) return nullptr;
    if (auto* command = std::get_if<Command>(&request.body)) return &command->session;
    if (!general || !std::holds_alternative<Txn>(general->request)) return nullptr;
    return &std::get<door::Coded>(request.body).session;
  }
};

}  // namespace cairn::kv::client
