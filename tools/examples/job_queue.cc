// A job queue whose jobs come back when a worker dies. A worker claims a job with a key on its
// lease. The job itself stays until it is finished, and the claim ends with the worker's lease.
#include <cairn/kv/test_cluster.h>

#include <chrono>
#include <iostream>
#include <string>

using namespace cairn::kv;
using namespace std::chrono_literals;

const std::string kJobs = "{queue}/jobs/", kClaims = "{queue}/claims/";

struct Claimed {
  Item job;
  Revision receipt;
};

/// Claims the first job that nobody has claimed, and waits for one if there is none.
Claimed take(KeyValue& kv, LeaseId lease) {
  for (std::string start;;) {
    const TxnOp claim = TxnOp::claim(kJobs, kClaims, {.lease = lease, .start = start});
    const TxnResult got = kv.txn({.then = {claim}}).value();
    if (const auto& jobs = got.results[0].items; !jobs.empty()) return {jobs[0], got.revision};
    start = got.results[0].next.value_or("");  // It is set behind very many claimed jobs.
    if (start.empty())
      kv.watch({.prefix = "{queue}/", .after = got.revision}).value().next().value();
  }
}

/// Removes the job, unless its claim has ended or its producer has rewritten it meanwhile. A
/// rewritten job must lose its claim, or nobody could take it for as long as this worker lives.
bool finish(KeyValue& kv, const Claimed& claimed) {
  const Item& job = claimed.job;
  const std::string claim = kClaims + job.key.substr(kJobs.size());
  const Compare is_mine{
      .key = claim, .field = Compare::Field::kCreateRevision, .number = claimed.receipt};
  const Txn remove{.conditions = {is_mine, Compare::revision_is(job.key, job.mod_revision)},
                   .then = {TxnOp::remove(job.key), TxnOp::remove(claim)}};
  if (kv.txn(remove).value().succeeded) return true;
  kv.txn({.conditions = {is_mine}, .then = {TxnOp::remove(claim)}}).value();
  return false;
}

int main() {
  auto cluster = TestCluster::start(1).value();
  KeyValue& kv = cluster.node(1);
  kv.put(kJobs + "1", "resize the photo").value();
  kv.put(kJobs + "2", "send the mail").value();

  // This worker never renews its lease, like one that has died.
  const Claimed abandoned = take(kv, kv.grant_lease(1s, "{queue}").value().id);
  std::cout << "the first worker took " << abandoned.job.key << '\n';

  const HeldLease healthy = kv.hold_lease({.near = "{queue}"}).value();
  const Claimed outdated = take(kv, healthy.id());
  kv.put(outdated.job.key, outdated.job.value + " twice").value();
  if (finish(kv, outdated)) return 1;

  for (int i = 0; i < 2; ++i) {
    const Claimed claimed = take(kv, healthy.id());
    std::cout << "the second worker will " << claimed.job.value << '\n';
    if (!finish(kv, claimed)) return 1;
  }
  return finish(kv, abandoned) ? 1 : 0;
}
