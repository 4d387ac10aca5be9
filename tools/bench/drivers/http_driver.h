// Load over HTTP: one or two threads, each with its loop and its share of the connections.
#pragma once

#include "tools/bench/drivers/driver.h"
#include "tools/bench/drivers/http_loop.h"

namespace cairn::tools::bench {

[[nodiscard]] LoopMaker http_loops(std::shared_ptr<Protocol> protocol,
                                   std::vector<Endpoint> endpoints, Clock::duration timeout);

class HttpDriver final : public Driver {
 public:
  HttpDriver(const Work& work, LoopMaker make, Audit* audit);

  std::string open(const Concurrency& concurrency) override;
  RunResult run(const Phase& phase, const Progress& progress) override;

 private:
  const Work& work_;
  Audit* const audit_;
  const LoopMaker make_;
  AppliedLoad applied_;
  std::vector<std::unique_ptr<LoadLoop>> loops_;
};

}  // namespace cairn::tools::bench
