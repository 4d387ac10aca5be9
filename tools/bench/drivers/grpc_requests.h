// An operation as a call of etcd's gRPC API, and what its answer means.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/bench/workloads/values.h"
#include "tools/bench/workloads/work.h"
#include "tools/grpc/connection.h"

namespace cairn::tools::bench {

/// An operation under way. A list takes a call for each page.
struct GrpcOperation {
  Operation operation;
  std::string next_key{};     // of a list; empty on its first page
  std::int64_t revision = 0;  // of its first page
  std::int64_t count = 0;     // of keys, as its first page says
  std::uint64_t items = 0;    // so far
};

/// Used by several threads.
class GrpcRequests {
 public:
  GrpcRequests(const Work& work, bool stamps);

  /// Appends the request's frame and returns its method.
  grpc::wire::Method append(std::string& frame, const GrpcOperation& pending) const;
  /// Reads a call that has ended. Returns nothing if a list goes on with another page.
  [[nodiscard]] std::optional<Outcome> judge(GrpcOperation& pending, grpc::Call& call);

  /// Returns the list that learns the revisions for guarded updates, if the workload has those.
  [[nodiscard]] std::optional<GrpcOperation> first_list() const;

 private:
  [[nodiscard]] grpc::wire::PutRequest put_of(const Operation& operation) const;
  [[nodiscard]] grpc::wire::RangeRequest range_of(const GrpcOperation& pending) const;
  [[nodiscard]] std::optional<Outcome> judge_range(GrpcOperation& pending,
                                                   const grpc::wire::RangeResponse& response);
  void learn(std::uint64_t key, std::int64_t revision);

  const Work& work_;
  const bool stamps_;
  const ValuePool values_;
  /// Each key's mod revision as last seen, as in Kubernetes' cache. Only for guarded updates.
  std::vector<std::atomic<std::int64_t>> revisions_;
};

}  // namespace cairn::tools::bench
