// Keeps a store of one node from answering at an address where a cluster has a member. A member
// that has lost its directory and has no list looks like a new node, and only its old peers can
// tell the difference. So such a node listens for their calls before it serves, and stops serving
// if one comes later (docs/disks.md).
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "cairn/kv/status.h"
#include "kv/cluster/membership.h"
#include "kv/node/hosting/disk/node_directory.h"
#include "kv/node/hosting/members/joining.h"
#include "kv/node/hosting/members/suspension.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/waiters.h"
#include "net/peer/peer_set.h"

namespace cairn::kv {

class LoneStore {
 public:
  LoneStore(Lifecycle& life, NodeRuntime& runtime, const Membership& membership,
            NodeDirectory& directory, PeerLinks& links, Joining& joining, Suspension& suspension);

  /// Decides whether the node listens before it serves. It blocks, and runs before the data are
  /// opened.
  [[nodiscard]] Result<void> open();
  /// Says whether the data stay closed while the node listens: there are none yet, or another
  /// cluster has stopped them before.
  [[nodiscard]] bool opens_later() const { return opens_later_; }
  /// Dials the listed nodes, and sets the end of the wait.
  void start();

  void heard(const net::Hello& hello);
  void refused(NodeNumber peer, const net::PeerRefusal& refusal);
  /// Calls `done` when the node has listened long enough, or has been called.
  void await(Micros deadline, Callback<void> done);

  /// Says whether the store has never had another member.
  [[nodiscard]] bool is_lone() const;
  /// Tells operators why the node does not serve. It is empty if this part is not the cause.
  [[nodiscard]] std::string reason() const;
  [[nodiscard]] std::optional<NodeWarning> missing_list_warning() const;

 private:
  struct Call {
    Callback<void> done;
  };

  /// Handles a founded peer whose cluster counts this node as a member.
  void claimed(NodeNumber by, std::uint64_t cluster);
  void answered(NodeNumber peer);
  void begin_serving();
  void stop_listening();

  Lifecycle& life_;
  NodeRuntime& runtime_;
  const Membership& membership_;
  NodeDirectory& directory_;
  PeerLinks& links_;
  Joining& joining_;
  Suspension& suspension_;

  bool opens_later_ = false;
  std::set<NodeNumber> unanswered_;  // listed nodes
  std::string stopped_;              // why
  Waiters<Call> calls_;
};

}  // namespace cairn::kv
