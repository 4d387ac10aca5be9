// A cluster from afar: the calls of <cairn/kv/key_value.h>, over the native protocol of its nodes
// (kvd --client, Options::client).
//
//   auto client = cairn::kv::Client::connect({"127.0.0.1:7001", "127.0.0.1:7002"}).value();
//   client.put("greeting", "hello").value();
//   if (auto item = client.get("greeting").value()) std::cout << item->value;  // none: no such key
//   client.async_put("k", "v", {}, [](cairn::kv::Result<cairn::kv::PutResult> r) { ... });
//
// It learns from any node where the others are and who leads, keeps connections to those it needs,
// goes to the leader with writes and linearizable reads, and to a replica of its choice with
// eventual, causal and bounded ones. Calls share the connections: any number may be under way, and
// their answers come in any order.
//
// What is repeated after a failure, until the call's time is over: reads; writes that a node said
// it did not propose; and, with ClientOptions::sessions or an idempotency key, writes whose fate is
// unknown, which take effect once however often they are sent. Any other write whose answer is lost
// ends with kOutcomeUnknown (Error::committed tells).
//
// Threads: one of its own, which blocks signals. Every function may be called from any thread,
// several at once, but for moving and destruction, which need the object to oneself. A callback
// may stop or destroy its client. Callbacks run on the client's thread: they must not block,
// and a plain call made there fails with kBadRequest. They run inside the call only if it is
// refused at once (kOverloaded, no time left, or after stop()).
//
// A client belongs to the process that made it: after fork() or daemon() every call in the child
// fails at once with kBadRequest. Connect after the fork.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/asio_checks.h"
#include "cairn/kv/error.h"
#include "cairn/kv/key_value.h"
#include "cairn/kv/secret.h"
#include "cairn/kv/store.h"
#include "cairn/kv/tls.h"

namespace cairn::kv {

/// Who answers eventual, causal and bounded reads. All others go to the leader.
enum class ReadFrom {
  kLeader,      // the newest there is, unless leadership is changing
  kNearest,     // the replica whose answers come soonest
  kRoundRobin,  // all replicas in turn
};

/// The budget that attempts after a failure draw on. A call that finds it empty waits.
struct RetryOptions {
  /// Its size, 1 .. 10^7. A change of leaders fails all that is under way at once.
  std::uint64_t burst = 8192;
  /// What each good answer adds, 0 .. 10, and what each second adds, 1 .. 10^6.
  double per_answer = 0.1;
  double per_second = 50;
};

/// Each node and each partition has a circuit breaker. An open one pauses, lets one attempt
/// through, and then more as answers come. Requests about leases and locks, and waits, always pass.
struct BreakerOptions {
  /// It opens when four attempts in five have failed for `after` (1 ms .. 10 min), and at least
  /// `failures` of them. With `failures` 0 it never opens.
  std::uint32_t failures = 10;
  std::chrono::milliseconds after{2000};
  /// The pause doubles from the one to the other while the attempts fail, 1 ms .. 10 min.
  std::chrono::milliseconds pause_min{100};
  std::chrono::milliseconds pause_max{1000};
  /// A call that cannot pass ends at once with kOverloaded, instead of waiting until its deadline.
  bool fail_fast = false;
};

struct ClientOptions {
  ReadFrom read_from = ReadFrom::kNearest;
  /// Writes whose fate is unknown are repeated under a session of each partition written to, with
  /// the number they had, and take effect once. Costs the nodes two small records a write. False:
  /// such writes end with kOutcomeUnknown.
  bool sessions = true;
  /// How long a call waits for its answer unless it says otherwise, 1 ms .. 24 h.
  std::chrono::milliseconds timeout{5000};
  /// How long connect() waits for a first node, 1 ms .. 24 h.
  std::chrono::milliseconds connect_timeout{5000};
  /// For a connection to be made, hello included, 1 ms .. 10 min.
  std::chrono::milliseconds dial_timeout{1000};
  /// A node that has said nothing for so long while it owes answers is asked no more for now; what
  /// may be repeated goes to another too, and the first answer counts, 10 ms .. 10 min. A large
  /// request gets a further second for each 128 KiB, within four fifths of its timeout.
  std::chrono::milliseconds stall_timeout{1000};
  /// Connections to each node, 1 .. 64.
  std::size_t connections_per_node = 1;
  /// Calls that have not ended, and the bytes of their keys and values; further ones are refused
  /// (kOverloaded). 1 .. 10^7, 64 KiB .. 64 GiB.
  std::size_t calls_max = 65'536;
  std::size_t bytes_max = 256u << 20;
  /// Speak TLS. Without `ca` the system's authorities are trusted; `cert` and `key` are for nodes
  /// that ask for a certificate. The files are read once, by connect().
  std::optional<TlsOptions> tls{};
  /// The token that says who asks, for a cluster that has access control. Client::set_token()
  /// replaces it.
  Secret token{};
  RetryOptions retries{};
  BreakerOptions breaker{};
};

/// Ranges; the error's detail names the field.
[[nodiscard]] Result<void> validate(const ClientOptions& options);

/// What a client has done so far.
struct ClientStats {
  std::uint64_t calls = 0;            // ended
  std::uint64_t attempts = 0;         // requests sent
  std::uint64_t retries = 0;          // of them: again, after a failure
  std::uint64_t redirects = 0;        // of them: because a node named another one as the leader
  std::uint64_t unknown = 0;          // writes that ended with kOutcomeUnknown
  std::uint64_t dials = 0;            // connections tried
  std::size_t connections = 0;        // up now
  std::size_t under_way = 0;          // calls that have not ended
  std::uint64_t retries_put_off = 0;  // times that the retry budget was empty
  std::uint64_t breaks = 0;           // times that a breaker opened
  std::uint64_t held = 0;             // calls that a breaker turned away
  std::size_t breakers_open = 0;      // now, including those that let some attempts through
};

/// Its calls are those of KeyValue. Besides their usual meanings, kOverloaded says that the client
/// has too much under way, kNoLeader that no node could be reached, and kUpgradePending that the
/// node is too old for the request. A causal read sees every revision that this client was told.
class Client : public KeyValue {
 public:
  /// `endpoints`: "host:port" of nodes' client ports; one that answers is enough. Waits
  /// until one has. Errors: kConfiguration, kTimeout (its detail says what each endpoint said),
  /// kUnauthenticated (its detail says what is wrong with the token or the certificate).
  [[nodiscard]] static Result<Client> connect(std::vector<std::string> endpoints,
                                              ClientOptions options = {});
  ~Client() override;  // stop()
  /// The client that is moved from becomes a handle of the same client: all its calls go on
  /// working, but its stop() and its destructor do nothing.
  Client(Client&&) noexcept;
  Client& operator=(Client&&) noexcept;

  /// Returns what the client has done so far.
  [[nodiscard]] ClientStats stats() const;

  /// Uses this token for all later calls, on new connections. Watches, locks and leases go on: a
  /// request under way that is refused for the old token is sent again with the new one. It does
  /// not wait and does not ask the cluster, so a wrong token shows in the calls that follow.
  /// It fails with kConfiguration if the token is too long.
  [[nodiscard]] Result<void> set_token(Secret token);

  /// Gives its locks back (waiting half a second at most for that), closes the connections and
  /// joins the thread. Again: nothing. Any thread may call it while others wait in calls: theirs
  /// end then, with kShuttingDown, or kOutcomeUnknown for a write that was sent, and so does every
  /// later call. Destroy the client when they have returned. In a callback it returns at once, and
  /// the callbacks of other calls run afterwards.
  void stop();

  struct Impl;

 private:
  explicit Client(std::shared_ptr<Impl> impl);
  std::shared_ptr<Impl> impl_;  // never null
  bool moved_from_ = false;
};

}  // namespace cairn::kv
