// A job queue whose jobs come back when a worker dies. A worker claims a job with a key on its
// lease. The job itself stays until it is finished, and the claim ends with the worker's lease.
//
// Jobs have random names, and each worker begins to look at a place of its own. If all took the
// first job, all but one would conflict and run again.
#include <cairn/kv/test_cluster.h>

#include <chrono>
#include <iostream>
#include <optional>
#include <string>

using namespace cairn::kv;
using namespace std::chrono_literals;

constexpr const char* kJobs = "{queue}job/";

std::string claim_of(const std::string& job) {
  return "{queue}claim/" + job;
}

/// It lists one job at a time, so that changes of later ones cause no conflict.
std::optional<std::string> first_free(Transaction& t, KeyBounds bounds) {
  for (;;) {
    const auto jobs = t.list(kJobs, 1, bounds);
    if (jobs.empty()) return std::nullopt;
    if (!t.get(claim_of(jobs[0].key))) return jobs[0].key;
    bounds.start = jobs[0].key + '\0';
  }
}

/// Waits for a job that nobody has claimed, claims it, and returns its key.
std::string take(KeyValue& kv, LeaseId lease, const std::string& place) {
  const auto claim = [&](Transaction& t) -> Result<std::optional<std::string>> {
    auto job = first_free(t, {.start = kJobs + place});
    if (!job) job = first_free(t, {.end = kJobs + place});
    if (job) t.put(claim_of(*job), "", {.lease = lease});
    return job;
  };
  Watch changes = kv.watch({.prefix = "{queue}"}).value();
  for (;;) {
    if (const auto job = kv.try_transact(claim).value()) return *job;
    changes.next().value();
  }
}

/// Removes the job, unless the claim has ended meanwhile.
bool finish(KeyValue& kv, LeaseId lease, const std::string& job) {
  const auto remove_if_mine = [&](Transaction& t) -> Result<bool> {
    const auto claim = t.get(claim_of(job));
    if (!claim || claim->lease != lease) return false;
    t.remove(job).remove(claim->key);
    return true;
  };
  return kv.try_transact(remove_if_mine).value();
}

int main() {
  auto cluster = TestCluster::start(1).value();
  KeyValue& kv = cluster.node(1);
  kv.put("{queue}job/3f", "resize the photo").value();
  kv.put("{queue}job/c1", "send the mail").value();

  // This worker never renews its lease, like one that has died.
  const LeaseId dying = kv.grant_lease(1s, "{queue}").value().id;
  const std::string abandoned = take(kv, dying, "00");
  std::cout << "the first worker took " << abandoned << '\n';

  const HeldLease healthy = kv.hold_lease({.near = "{queue}"}).value();
  for (int i = 0; i < 2; ++i) {
    const std::string job = take(kv, healthy.id(), "80");
    std::cout << "the second worker will " << kv.get(job).value().value().value << '\n';
    if (!finish(kv, healthy.id(), job)) return 1;
  }
  return finish(kv, dying, abandoned) ? 1 : 0;
}
