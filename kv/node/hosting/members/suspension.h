// Keeps a node out of its cluster while its data directory cannot be trusted: the directory was
// rolled back or damaged, or may be a copy at another address. A suspended node opens neither its
// log nor its database, so it cannot vote or serve. It only exchanges handshakes, which no peer
// accepts, and is reopened once they have shown what to do (docs/disks.md).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/node/hosting/disk/node_directory.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/refusals.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/lifecycle.h"
#include "net/wire/wire.h"

namespace cairn::kv {

class Suspension {
 public:
  Suspension(Lifecycle& life, NodeRuntime& runtime, const Refusals& refusals,
             NodeDirectory& directory, PeerLinks& links)
      : life_(life), runtime_(runtime), refusals_(refusals), directory_(directory), links_(links) {}

  /// Decides whether the node starts suspended. It blocks, and runs before the data are opened.
  [[nodiscard]] Result<void> open();
  [[nodiscard]] bool active() const { return cause_ != Cause::kNone; }
  /// Adds the members of the stored cluster record as peers, and names that record's cluster.
  void add_peers();

  /// Suspends a node that has failed to open its data. Nothing is recorded, so the node starts as
  /// usual if its files are put back.
  void damaged(const std::string& what) {
    suspend(Cause::kRolledBack, "its data are damaged: " + what);
  }
  /// Does the same in place of open(), for a node that cannot read its identity files.
  [[nodiscard]] Result<void> identity_damaged(const std::string& what);
  /// Stops a running node at once, durably records the rollback, and reopens the node.
  void rolled_back(const std::string& why);
  /// Stops a running node at once, runs `write`, and reopens the node.
  void stop_and_reopen(const std::string& why, NodeDirectory::Change write);

  /// Quarantines the data of a suspended node, because its cluster was recovered without it.
  void superseded(NodeNumber by, std::uint64_t successor);
  /// Durably records how much of the log this boot has recovered, so that a peer can still detect a
  /// rollback at later boots. This blocks, and is called before the log grows.
  void note_recovered(std::uint64_t batch);

  /// Fills in the hello's fields about suspension. `record` is used if the node is not suspended.
  void describe(net::Hello& hello, const ClusterRecord& record) const;
  void heard(const net::Hello& hello);
  /// Ends the suspension of a moved node when a member dials it. A member dials only the addresses
  /// in its record, so the record must now have this address. A call from a copy that was given
  /// other addresses proves nothing. A rolled-back node learns of members that it does not know.
  void dialled_by(const net::Hello& hello);
  /// Quarantines a rolled-back node's data once all its groups have a majority without it.
  void tick();

  /// Tells operators what the node waits for, and what they can do.
  [[nodiscard]] std::string reason() const;

 private:
  using Cause = net::Hello::Suspended;
  using View = net::Hello::Receiver;
  struct Heard {
    View view = View::kUnsaid;
    Micros at{0};
  };

  [[nodiscard]] bool has_moved(const std::optional<std::string>& last_address) const;
  void suspend(Cause cause, std::string why);
  [[nodiscard]] bool is_current(const Heard& heard) const;
  [[nodiscard]] bool a_peer_says(View view) const;
  [[nodiscard]] bool is_spare() const;
  /// Runs `write`, and then reopens the node. A failure is reported to the embedding program.
  void reopen_after(NodeDirectory::Change write);

  Lifecycle& life_;
  NodeRuntime& runtime_;
  const Refusals& refusals_;
  NodeDirectory& directory_;
  PeerLinks& links_;

  Cause cause_ = Cause::kNone;
  std::string why_;
  net::FoundingRecord founding_;  // Either may be unknown if the identity is damaged.
  ClusterRecord record_;
  std::map<NodeNumber, Heard> heard_;
  std::optional<Micros> spare_since_;
  std::vector<std::uint64_t> recovered_batches_;  // as in net::Hello
  bool reopens_ = false;
};

}  // namespace cairn::kv
