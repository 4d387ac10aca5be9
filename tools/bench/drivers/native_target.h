// Calls over the native door of running nodes.
#pragma once

#include <string>
#include <vector>

#include "cairn/kv/client.h"
#include "tools/bench/drivers/driver.h"
#include "tools/bench/workloads/values.h"

namespace cairn::tools::bench {

class NativeTarget final : public CallTarget {
 public:
  /// One client, with its thread and connections, for each thread of the load generator. They share
  /// Concurrency::connections to each node.
  NativeTarget(const Work& work, std::vector<std::string> endpoints, const Concurrency& concurrency,
               kv::ClientOptions options);

  std::string open() override;
  std::size_t doors() const override { return clients_.size(); }
  std::size_t connections() const override;
  [[nodiscard]] std::string why_cut_off() const override;
  void hang_up() override;
  /// Returns those that open() could not reach.
  [[nodiscard]] DeadEndpoints dead_endpoints() const override { return dead_endpoints_; }
  void call(std::size_t door, const Operation& operation, Done done) override;

 private:
  const Work& work_;
  const std::vector<std::string> endpoints_;
  DeadEndpoints dead_endpoints_;
  const Concurrency concurrency_;
  const kv::ClientOptions options_;
  const ValuePool values_;
  std::vector<kv::Client> clients_;
};

}  // namespace cairn::tools::bench
