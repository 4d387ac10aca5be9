// Reads that another node answers. They change nothing, so they are repeated after any loss. Only
// the event loop uses it.
#pragma once

#include <cstdint>

#include "kv/replica/leader_calls.h"
#include "kv/replica/roles.h"
#include "kv/replica/rpc.h"

namespace cairn::kv {

class RemoteReads final : public LeaderCalls {
 public:
  RemoteReads(Runtime& runtime, PeerCalls& peers, Leaders& leaders);

  void get(const ReadRequest& request, Micros deadline, Callback<ReadResult> done);
  void page(const ScanRequest& request, Micros deadline, Callback<PageReply> done);
  /// Asks the node that has the pin, once. A page that does not come is a pin that is gone.
  void pinned_page(NodeNumber holder, const ScanRequest& request, Micros deadline,
                   Callback<PageReply> done);
  /// Tells the node that a list has ended. If the word is lost, its pins expire.
  void finish_list(NodeNumber holder, std::uint64_t list);

 private:
  void ask(Call call);
  NodeNumber target(const Call& call) const override;
  void send(const CallPtr& call, NodeNumber to) override;
  Error overdue(const Call& call) const override;

  const Runtime& clock_;
  PeerCalls& peers_;
  Leaders& leaders_;
};

}  // namespace cairn::kv
