// Takes the place of grpc_loop.cc in a build without nghttp2 or protozero.
#include "tools/bench/drivers/grpc_loop.h"

namespace cairn::tools::bench {
namespace {

class MissingGrpcLoop final : public LoadLoop {
 public:
  std::string open() override {
    return "this kvbench was built without gRPC: install libnghttp2-dev and libprotozero-dev, and "
           "build it again";
  }
  std::string run(Lane& /*lane*/) override { return open(); }
  std::size_t connections() const override { return 0; }
  DeadEndpoints failures() const override { return {}; }
  void remove_connected(DeadEndpoints& /*endpoints*/) const override {}
};

}  // namespace

LoopMaker grpc_loops(const Work& /*work*/, bool /*stamps*/, std::vector<Endpoint> /*endpoints*/,
                     Clock::duration /*timeout*/) {
  return [](std::size_t, const auto&) { return std::make_unique<MissingGrpcLoop>(); };
}

}  // namespace cairn::tools::bench
