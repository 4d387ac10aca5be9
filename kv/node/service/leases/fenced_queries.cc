#include "kv/node/service/leases/fenced_queries.h"

#include <functional>
#include <utility>
#include <vector>

#include "kv/node/replica/read/scans.h"

namespace cairn::kv {
namespace {

/// Removes and returns the fence, and makes the read between the fence's two checks linearizable.
Fence take_fence(ReadOptions& options) {
  options.consistency = Consistency::kLinearizable;
  options.max_age = {};
  return *std::exchange(options.fence, std::nullopt);
}

}  // namespace

void FencedQueries::get(std::string&& key, ReadOptions options, Callback<ReadResult>&& done) {
  const Fence fence = take_fence(options);
  const auto read = [this, key, options](Callback<ReadResult> was_read) {
    queries_.get(std::string(key), options, std::move(was_read));
  };
  const auto its_group = [key](const PartitionMap& map) { return std::vector{map.group_of(key)}; };
  prerequisites_.fenced<ReadResult>(its_group, fence, ticker_.deadline_of(options.timeout), read,
                                    std::move(done));
}

void FencedQueries::scan(ScanOptions&& options, Callback<ScanResult>&& done,
                         Lists::Readable readable) {
  const Fence fence = take_fence(options.read);
  const auto read = [this, options, readable = std::move(readable)](Callback<ScanResult> was_read) {
    queries_.scan(ScanOptions(options), std::move(was_read), readable);
  };
  prerequisites_.fenced<ScanResult>(std::bind_front(groups_of_scan, options), fence,
                                    ticker_.deadline_of(options.read.timeout), read,
                                    std::move(done));
}

}  // namespace cairn::kv
