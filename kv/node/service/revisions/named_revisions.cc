#include "kv/node/service/revisions/named_revisions.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "kv/node/replica/rpc/errors.h"
#include "kv/node/replica/time/revision_clock.h"

namespace cairn::kv {
namespace {

/// How far a write's min_revision may be ahead of the cluster's clock. This covers the skew between
/// two nodes, and is too little to give the write a misleading timestamp.
constexpr std::uint64_t kWriteLeadMs = 500;
constexpr WaitBound kNamedWaiters{16'384,
                                  "too many requests name a revision that this node has not seen"};
constexpr const char* kNotConfirmed =
    "not every partition has said whether min_revision is one of its revisions";

Error never_given(Revision revision, bool by_write) {
  Error error(by_write ? Errc::kFutureRevision : Errc::kBadRequest,
              "min_revision is further ahead than any revision or clock of this cluster");
  error.revision = revision;
  return error;
}

}  // namespace

NamedRevisions::NamedRevisions(NodeRuntime& runtime, FindNewest find_newest)
    : runtime_(runtime),
      find_newest_(std::move(find_newest)),
      waiting_(
          runtime.waits(), WaitStage::kNamedRevision, kNamedWaiters, AtStall::kWaits,
          [](const Waiter&) { return no_leader(kNotConfirmed); }, [this] { recheck(); }) {}

bool NamedRevisions::take(const Named& named) {
  ClusterClock& clock = runtime_.cluster_clock();
  if (named.revision <= clock.newest_revision()) return true;
  const std::uint64_t lead_ms = named.by_write ? kWriteLeadMs : kMinRevisionLeadMs;
  if (named.revision > revision_at(clock.date_ms() + lead_ms)) return false;
  if (named.by_write) clock.saw(named.revision);
  return true;
}

void NamedRevisions::await(const Intent& what, const Caller& who, Micros deadline,
                           Callback<void> done) {
  const Named named = named_by(what, who);
  if (const auto id = waiting_.add(deadline, {named, std::move(done)}))
    find_newest_(deadline, std::bind_front(&NamedRevisions::surveyed, this, id));
}

void NamedRevisions::surveyed(std::uint64_t id, const Result<Revision>& newest) {
  const auto* const waiter = waiting_.find(id);
  if (waiter == nullptr) return;
  if (newest) runtime_.cluster_clock().saw(*newest);
  if (take(waiter->named)) return waiting_.answer(id, Result<void>());
  if (!newest) return waiting_.answer(id, newest.error());
  // A write waits for the clock to reach min_revision, if that takes at most half the time left.
  const auto timeout_ms = std::max(waiter->deadline - runtime_.now(), Micros{0}).count() / 2000;
  const Revision reached = revision_at(runtime_.date_ms() + static_cast<std::uint64_t>(timeout_ms));
  if (!waiter->named.by_write || waiter->named.revision > reached)
    waiting_.answer(id, never_given(waiter->named.revision, waiter->named.by_write));
}

/// Rechecks the waiting requests: gossip may confirm a revision before a slow partition answers.
void NamedRevisions::recheck() {
  waiting_.answer_each([this](const Waiter& one) { return take(one.named); }, Result<void>());
}

}  // namespace cairn::kv
