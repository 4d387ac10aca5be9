// Queries the properties of any Request, for the layers between a caller and a node's services.
// Every result comes from the request's RequestTraits (description.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <stop_token>
#include <string_view>

#include "cairn/kv/request.h"

namespace cairn::kv {

class NeedList;
struct AuditRecord;

/// What a request does to the cluster when it arrives several times. A client sends it again after
/// an unknown outcome unless this is kEachTime.
enum class Effect : std::uint8_t { kNone, kOnce, kEachTime };

/// What a request is about, which decides in what states a node takes it.
enum class Subject : std::uint8_t {
  kData,         // needs a node that serves reads
  kCluster,      // needs a member that takes changes
  kDatabase,     // needs a node whose disk works
  kOperation,    // switches something on this node, in any state
  kReport,       // tells what this node knows, in any state
  kBackup,       // begins a backup, on a node whose disk works
  kBackupPiece,  // consumes a piece of a backup, so it is never resent; exempt from limits
};

/// The classes of requests for rate limiting. Each class gets the full limit separately. So a
/// caller whose reads and writes are refused can still keep its leases and watches, and administer
/// the cluster (hazard O7).
enum class Lane : std::uint8_t { kData, kWait, kControl };

/// How a node makes sure that an external caller was not authorized against outdated rights.
enum class PolicyCheck : std::uint8_t {
  kEntry,   // the partition refuses a log entry whose AuthStamp is outdated
  kRead,    // after the read, the node checks that the partition has no newer rights
  kBefore,  // the node confirms its copy of the rights with a partition first
  kNone,    // the call checks by itself, or shows only this node's state
};

/// Where a client sends a request. `key` points into the request.
struct RoutingKey {
  enum class Kind : std::uint8_t { kAny, kKey, kLease, kPartition, kNode };
  Kind kind = Kind::kAny;
  std::string_view key{};
  std::uint64_t id = 0;  // of the lease, the partition or the node

  [[nodiscard]] static RoutingKey of_key(std::string_view key) { return {Kind::kKey, key}; }
  /// Routes to the given node, or to any node if `node` is 0.
  [[nodiscard]] static RoutingKey of_node(std::uint64_t node) {
    return {node == 0 ? Kind::kAny : Kind::kNode, {}, node};
  }
};

/// Returns the request's name, such as "txn", as shown in lists of slow requests.
[[nodiscard]] const char* name_of(const Request& request);
[[nodiscard]] Subject subject_of(const Request& request);
[[nodiscard]] Effect effect_of(const Request& request);
/// Says whether the request may change something, so that its outcome can be unknown.
[[nodiscard]] bool may_write(const Request& request);
[[nodiscard]] RoutingKey routing_key_of(const Request& request);
[[nodiscard]] Lane lane_of(const Request& request);
[[nodiscard]] PolicyCheck policy_check_of(const Request& request);
/// Adds the rights that the request needs to `needs`. Returns false if no right allows the request.
[[nodiscard]] bool list_needs(const Request& request, NeedList& needs);
void add_audit_acts(const Request& request, AuditRecord& record);
/// Returns the bytes of keys and values in a request or reply, which count against limits.
[[nodiscard]] std::uint64_t payload_bytes(const Request& request);
[[nodiscard]] std::uint64_t payload_bytes(const Reply& reply);

/// Returns how long the request asks to wait for a lock or for events.
[[nodiscard]] std::chrono::milliseconds wait_of(const Request& request);
/// Returns how long the request may take beyond wait_of().
[[nodiscard]] Timeout timeout_of(const Request& request);
/// Returns the default timeout of a job, a request that may keep its node silent for long, or 0 for
/// any other request.
[[nodiscard]] std::chrono::milliseconds job_timeout_of(const Request& request);
[[nodiscard]] bool asks_to_explain(const Request& request);
/// Returns the request's stop token, or null if this kind of request cannot wait.
[[nodiscard]] std::stop_token* stop_token_of(Request& request);
/// Sets how long the request waits. Does nothing if this kind of request cannot wait.
void set_wait(Request& request, std::chrono::milliseconds wait);
void set_timeout(Request& request, Timeout timeout);

/// Says whether the action changes users, roles or tokens.
[[nodiscard]] bool is_change(AuthRequest::Action action);

}  // namespace cairn::kv
