// The program of `tools/demo e2e_saga`: an order in three steps, each kept in Cairn. Steps fail, or
// the program dies, where the command line says so.
#include <cairn/kv/client.h>
#include <cairn/kv/saga.h>

#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace {

struct OrderOptions {
  std::vector<std::string> endpoints{};
  std::string id = "1";
  std::string fail{};          // "inventory", "payment" or "order"
  std::size_t kill_after = 0;  // steps; 0: live on
  std::size_t begun = 0;       // steps, by this program
};

/// Each step writes what it did beside the saga's state, under the key that makes a repetition
/// harmless.
class Order {
 public:
  Order(cairn::kv::Client& client, OrderOptions options)
      : client_(client), options_(std::move(options)) {}

  cairn::kv::SagaStep step(const std::string& name, const std::string& what,
                           const std::string& done, const std::string& undone) {
    return {name,
            [=, this](const cairn::kv::SagaCall& call) {
              if (options_.kill_after != 0 && options_.begun++ == options_.kill_after) {
                std::puts("[WARN] The program dies before its next step");
                std::fflush(stdout);
                std::_Exit(137);
              }
              if (options_.fail == what)
                return cairn::kv::SagaAnswer::failed(what + " was refused");
              return note(call, what, done);
            },
            [=, this](const cairn::kv::SagaCall& call) { return note(call, what, undone); }};
  }

 private:
  cairn::kv::SagaAnswer note(const cairn::kv::SagaCall& call, const std::string& what,
                             const std::string& now) {
    cairn::kv::WriteOptions once;
    once.idempotency_key = call.idempotency_key;
    const auto put = client_.put("{saga/order/" + call.id + "}/" + what, now, once);
    return put ? cairn::kv::SagaAnswer::done(now)
               : cairn::kv::SagaAnswer::again(put.error().message());
  }

  cairn::kv::Client& client_;
  OrderOptions options_;
};

void tell(const cairn::kv::SagaEvent& event) {
  const bool done = event.answer.kind == cairn::kv::SagaAnswer::Kind::kDone;
  static constexpr const char* kUndoing[] = {"Release inventory", "Refund payment", "Cancel order"};
  if (event.undo) {
    std::printf("[INFO] Compensating Step %zu: %s - %s\n", event.number, kUndoing[event.number - 1],
                done ? "SUCCESS" : "FAILED");
  } else {
    std::printf("[INFO] Step %zu: %s - %s\n", event.number, event.step.c_str(),
                done ? "SUCCESS" : "FAILED");
  }
  std::fflush(stdout);
}

int run(const OrderOptions& order_options) {
  auto client = cairn::kv::Client::connect(order_options.endpoints);
  if (!client) {
    std::fprintf(stderr, "error: %s\n", client.error().message().c_str());
    return 3;
  }
  Order order(*client, order_options);
  cairn::kv::SagaOptions options;
  options.on_step = tell;
  cairn::kv::Saga saga(*client, "order",
                       {order.step("Reserve inventory", "inventory", "reserved", "released"),
                        order.step("Process payment", "payment", "paid", "refunded"),
                        order.step("Update order status", "order", "confirmed", "cancelled")},
                       options);
  std::puts("[INFO] Starting Saga transaction demo");
  const auto report = saga.run(order_options.id);
  if (!report) {
    std::fprintf(stderr, "error: %s\n", report.error().message().c_str());
    return 1;
  }
  const bool done = report->state == cairn::kv::SagaState::kDone;
  const bool undone = report->state == cairn::kv::SagaState::kUndone;
  std::puts(done     ? "[INFO] Saga transaction completed successfully"
            : undone ? "[INFO] Saga transaction rolled back successfully"
                     : "[ERROR] The saga is stuck: a person has to look");
  return done || undone ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
  OrderOptions options;
  for (int i = 1; i + 1 < argc; i += 2) {
    const std::string_view name = argv[i];
    if (name == "--endpoint") options.endpoints.emplace_back(argv[i + 1]);
    if (name == "--id") options.id = argv[i + 1];
    if (name == "--fail") options.fail = argv[i + 1];
    if (name == "--kill-after") options.kill_after = std::strtoul(argv[i + 1], nullptr, 10);
  }
  return run(options);
}
