// The part of Reads that chooses between the replica here and another node.
#include <memory>
#include <string>
#include <utility>

#include "kv/engine/core/ownership.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/routing/request_trace.h"

namespace cairn::kv {

/// Prefers another node if that node leads and a lease read is wanted, or if the local replica
/// would get no read index, or would take long to reach it.
bool Reads::reads_here(raft::GroupId group, const Freshness& fresh) const {
  const Replica* here = replicas_.find(group);
  if (here == nullptr || !here->may_show()) return false;
  if (fresh.lease && here->leases() && !here->leads() && leaders_.leader_of(group) != raft::kNobody)
    return false;
  if (!leaders_.left_behind(group) && !here->is_far_behind()) return true;
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  return fresh.eventual && engine && engine->revision(group) >= fresh.min_revision;
}

void Reads::await_here(raft::GroupId group, Freshness fresh, Micros deadline,
                       std::function<void(std::optional<Error>)> done) {
  await(group, fresh, deadline, [=, this, done = std::move(done)](std::optional<Error> error) {
    const Replica* const here = replicas_.find(group);
    if (error && here != nullptr && here->has_state() && here->is_far_behind() &&
        may_ask_again({group, deadline}, *error))
      return await_here(group, fresh, deadline, done);
    done(std::move(error));
  });
}

bool Reads::lost_replica(raft::GroupId group, const Error& error) const {
  // The engine reports a group that it has dropped as an I/O error.
  if (!life_.works() || (error.code != Errc::kNoLeader && error.code != Errc::kIo)) return false;
  const Replica* here = replicas_.find(group);
  return here == nullptr || !here->may_show();
}

bool Reads::may_ask_again(const PartitionRead& read, const Error& error) const {
  if (error.reason != ErrorReason::kNone || !life_.works() || runtime_.now() >= read.deadline)
    return false;
  return error.code == Errc::kNoLeader || lost_replica(read.group, error);
}

/// Says whether the group's ownership epoch differs from the read's. Checking after the read is
/// enough: a linearizable read has seen every handover that the map knows.
bool Reads::has_other_epoch(const PartitionRead& read) const {
  return read.epoch != 0 && read.epoch != epoch_of(data_.shared_engine()->ownership(read.group));
}

Error Reads::not_serving() {
  return Error(Errc::kShuttingDown, "this node serves no more");
}

void Reads::get(raft::GroupId group, std::string key, Freshness fresh, Micros deadline,
                Callback<ReadResult> done) {
  trace_step(runtime_, "lookup", group, done);
  const auto here = [this, deadline](ReadRequest&& asked, Callback<ReadResult> answer) {
    get_here(asked.group, std::move(asked.key), asked.fresh, deadline, std::move(answer));
  };
  ask_partition({group, deadline, fresh}, ReadRequest{group, std::move(key), fresh}, here,
                std::move(done));
}

void Reads::page(ScanRequest request, Micros deadline, Callback<PageReply> done) {
  trace_step(runtime_, "page", request.group, done);
  const PartitionRead read{request.group, deadline, request.fresh};
  const auto here = [this, deadline](ScanRequest&& asked, Callback<PageReply> answer) {
    page_here(std::move(asked), deadline, std::move(answer));
  };
  ask_partition(read, std::move(request), here, std::move(done));
}

void Reads::pinned_page(NodeNumber holder, ScanRequest request, Micros deadline,
                        Callback<PageReply> done) {
  trace_step(runtime_, "page", request.group, done);
  if (request.pin.use != PinRequest::Use::kAdvance) request.pin.use = PinRequest::Use::kResume;
  if (holder == raft::kNobody) return resume_page(request, deadline, std::move(done));
  remotes_.pinned_page(holder, request, deadline, std::move(done));
}

void Reads::finish_list(NodeNumber holder, std::uint64_t list) {
  if (holder == raft::kNobody) return pins_.finish(list);
  remotes_.finish_list(holder, list);
}

}  // namespace cairn::kv
