// A job queue whose jobs come back when a worker dies. A worker claims a job with a key on its
// lease. The job itself stays until it is finished, and the claim ends with the worker's lease.
#include <cairn/kv/test_cluster.h>

#include <chrono>
#include <iostream>
#include <optional>
#include <string>

using namespace cairn::kv;
using namespace std::chrono_literals;

std::string claim_of(const Item& job) {
  return "{queue}claim/" + job.key;
}

/// Waits for a job that nobody has claimed, and claims it. The caller keeps the lease alive.
Item take(KeyValue& kv, LeaseId lease) {
  Watch changes = kv.watch({.prefix = "{queue}"}).value();
  for (;;) {
    std::optional<Item> taken;
    const auto claim_first_free = [&](Transaction& t) {
      taken.reset();  // The function may run more than once.
      for (const Item& job : t.list("{queue}job/", 100)) {
        if (t.get(claim_of(job))) continue;
        t.put(claim_of(job), "", {.lease = lease});
        taken = job;
        return;
      }
    };
    kv.transact(claim_first_free).value();
    if (taken) return *taken;
    changes.next().value();
  }
}

/// Removes the job, unless the claim has ended meanwhile.
bool finish(KeyValue& kv, LeaseId lease, const Item& job) {
  const auto remove_if_mine = [&](Transaction& t) {
    const auto claim = t.get(claim_of(job));
    if (!claim || claim->lease != lease) return t.abort();
    t.remove(job.key).remove(claim->key);
  };
  return kv.transact(remove_if_mine).value().committed;
}

int main() {
  auto cluster = TestCluster::start(1).value();
  KeyValue& kv = cluster.node(1);
  kv.put("{queue}job/1", "resize the photo").value();

  // This worker never calls keep_alive(), like one that has died.
  const LeaseId dying = kv.grant_lease(1s, "{queue}").value().id;
  const Item job = take(kv, dying);
  std::cout << "the first worker took: " << job.value << '\n';

  const LeaseId healthy = kv.grant_lease(1min, "{queue}").value().id;
  const Item again = take(kv, healthy);
  std::cout << "the second worker took: " << again.value << '\n';
  return !finish(kv, dying, job) && finish(kv, healthy, again) ? 0 : 1;
}
