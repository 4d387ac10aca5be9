#include "kv/node/fenced_queries.h"

#include <cstdint>
#include <utility>
#include <vector>

#include "kv/replica/scans.h"

namespace cairn::kv {
namespace {

/// Leaves the options of the read between the fence's two checks.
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
  prerequisites_.fenced<ReadResult>({routes_.group_of(key)}, fence,
                                    ticker_.deadline_of(options.timeout), read, std::move(done));
}

void FencedQueries::scan(ScanOptions&& options, Callback<ScanResult>&& done) {
  const Fence fence = take_fence(options.read);
  const auto read = [this, options](Callback<ScanResult> was_read) {
    queries_.scan(ScanOptions(options), std::move(was_read));
  };
  prerequisites_.fenced<ScanResult>(groups_of_scan(options, routes_.map()), fence,
                                    ticker_.deadline_of(options.read.timeout), read,
                                    std::move(done));
}

}  // namespace cairn::kv
