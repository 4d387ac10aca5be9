// The event loop of a store and its I/O threads, for the servers that run on them.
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
#include "net/tls/tls_context.h"

namespace cairn::kv {

class IoThread;

/// Returns false after Store::stop(), and in a forked child.
[[nodiscard]] bool loop_runs(const Store& store);
/// Advertises this address of the HTTP API to peers and clients, unless Options::http is set.
void announce_http(const Store& store, std::string address);
/// Returns the store's event loop, which lives as long as the store.
[[nodiscard]] net::AsioLoop& loop_of(const Store& store);
/// Returns null unless the store's clients speak TLS.
[[nodiscard]] std::shared_ptr<net::TlsContext> client_tls_of(const Store& store);
/// Records for the node's status that a server refused a client at `limit`, whose value is `most`.
void note_refusal(const Store& store, RefusedAt limit, std::size_t most);
/// See IoThreads::start(). The threads live as long as the store.
[[nodiscard]] Result<std::vector<IoThread*>> io_threads_of(const Store& store, std::size_t count);

// Called from any thread but the loop's, these four functions wait for the loop.

/// Runs a callback of the program, unless the store has stopped.
void run_on_loop(const Store& store, const std::function<void()>& callback);
/// Returns the id of the user for whom a handle from Store::as() acts, or 0 if there is none.
[[nodiscard]] std::uint64_t user_of(const Store& store);
[[nodiscard]] bool leads_a_partition(const Store& store);
[[nodiscard]] std::uint64_t date_ms_of(const Store& store);

// The next three functions are cheap enough for every request. Loop thread only.

[[nodiscard]] PartitionSummary summary_of(const Store& store);
[[nodiscard]] LeaderHint leader_hint(const Store& store, std::optional<std::string_view> key);
[[nodiscard]] bool orders_writes(const Store& store);

/// Calls `done` once this node has applied a write that it made in the first partition, or has
/// given up on that. Only the loop's thread may call it.
void catch_up(const Store& store, Revision written, Timeout timeout, std::function<void()> done);
/// Like Store::as(), but the handle's calls are not counted as the program's own.
[[nodiscard]] Store server_guest(const Store& store, Credentials credentials);
/// Returns a handle for the same caller that applies the per-call options `terms`.
[[nodiscard]] Store on_terms(const Store& store, CallTerms terms);

}  // namespace cairn::kv
