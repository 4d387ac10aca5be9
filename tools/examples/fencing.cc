// A lock with fencing. A holder can be paused until its lock has gone to another, and then write as
// if nothing had happened. The fence refuses that write.
#include <cairn/kv/test_cluster.h>

#include <iostream>
#include <string>

using namespace cairn::kv;

/// Reads and writes with the fence, so that no earlier holder can get between the two.
Result<PutResult> append_line(KeyValue& kv, const Fence& fence, const std::string& line) {
  const auto report = kv.get("report", {.fence = fence});
  if (!report) return report.error();
  return kv.put("report", (*report ? (*report)->value : "") + line + '\n', {.fence = fence});
}

int main() {
  auto cluster = TestCluster::start(1).value();
  KeyValue& kv = cluster.node(1);

  Fence stale;
  {
    const Lock lock = kv.lock("report-writer").value();
    append_line(kv, lock.fence(), "from the first holder").value();
    stale = lock.fence();
  }  // The destructor gives the lock back.

  const Lock lock = kv.lock("report-writer").value();
  append_line(kv, lock.fence(), "from the second holder").value();
  const Result<PutResult> late = append_line(kv, stale, "from the first holder, too late");

  std::cout << kv.get("report").value()->value;
  if (late) return 1;
  std::cout << "refused: " << late.error().message() << '\n';
  return late.error().code == Errc::kStaleToken ? 0 : 1;
}
