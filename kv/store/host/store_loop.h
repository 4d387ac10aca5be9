// What the servers that run on a store, such as those for HTTP and etcd, need beyond its public
// interface: its event loop, its I/O threads, and some of the node's state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cairn/kv/store.h"
#include "kv/node/access/caller.h"
#include "kv/node/service/partition_summary.h"
#include "kv/store/host/recent_refusals.h"
#include "net/loop/asio_loop.h"
#include "net/stream/server_port.h"
#include "net/tls/tls_context.h"

namespace cairn::kv {

class IoThread;

/// Says whether the store's event loop runs. It does not after Store::stop(), or in a forked child.
[[nodiscard]] bool loop_runs(const Store& store);
/// Advertises this address of the HTTP API to peers and clients, unless Options::http is set.
void announce_http(const Store& store, std::string address);
/// Tells the store of a server's port. While its buffers are full, the store refuses the
/// transactions that have waited for the memory of a large answer.
void add_port(const Store& store, std::weak_ptr<const net::ServerPort> port);
/// Returns the store's event loop, which lives as long as the store.
[[nodiscard]] net::AsioLoop& loop_of(const Store& store);
/// Returns the TLS context for the connections of clients, or null if they do not use TLS.
[[nodiscard]] std::shared_ptr<net::TlsContext> client_tls_of(const Store& store);
/// Records for the node's status that a server refused a client at `limit`, whose value is `most`.
void note_refusal(const Store& store, RefusedAt limit, std::size_t most);
/// Returns `count` of the store's I/O threads, and starts those that are missing. The threads live
/// as long as the store.
[[nodiscard]] Result<std::vector<IoThread*>> io_threads_of(const Store& store, std::size_t count);

// The next four functions run on the store's event loop. If another thread calls one, it blocks
// until the loop has done that.

/// Runs a callback of the program on the store's event loop, unless the store has stopped.
void run_on_loop(const Store& store, const std::function<void()>& callback);
/// Returns the id of the user for whom a handle from Store::as() acts, or 0 if there is none.
[[nodiscard]] std::uint64_t user_of(const Store& store);
[[nodiscard]] bool leads_a_partition(const Store& store);
[[nodiscard]] std::uint64_t date_ms_of(const Store& store);

// The next three functions read the node's state directly, so they are cheap enough to call for
// every request. Only the loop's thread may call them.

[[nodiscard]] PartitionSummary summary_of(const Store& store);
[[nodiscard]] LeaderHint leader_hint(const Store& store, std::optional<std::string_view> key);

/// Calls `done` once this node's replica of partition 0 has applied `written`, the revision of a
/// write that was made through this node, or once that wait has failed. Only the loop's thread may
/// call it.
void catch_up(const Store& store, Revision written, Timeout timeout, std::function<void()> done);
/// Returns a handle that acts with these credentials, like Store::as(), for a server's client. Its
/// calls are left out of the metrics of the program's own calls, since the server counts them.
[[nodiscard]] Store server_guest(const Store& store, Credentials credentials, bool is_stranger);
/// Returns a handle for the same caller whose calls follow `terms`. Those are options for a
/// protocol whose rules differ from the store's own. For example, they can refuse a reply with
/// events that the user may not read, which the store would only filter.
[[nodiscard]] Store on_terms(const Store& store, CallTerms terms);

}  // namespace cairn::kv
