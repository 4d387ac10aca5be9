// Leader election: the leader is whoever holds a lock, and the lock's value says who that is.
#include <cairn/kv/test_cluster.h>

#include <chrono>
#include <iostream>
#include <string>
#include <thread>

using namespace cairn::kv;
using namespace std::chrono_literals;

/// Waits until this candidate leads. It leads until the Lock is destroyed or lost.
Lock campaign(KeyValue& kv, const std::string& address) {
  const auto step_down = [address](const Error& why) {
    std::cout << address << " must stop leading: " << why.message() << '\n';
  };
  return kv.lock("scheduler", {.ttl = 5s, .value = address, .on_lost = step_down}).value();
}

/// Waits until there is a leader other than the one with the token `known`.
LockState next_leader(KeyValue& kv, Revision known) {
  for (;;) {
    LockState state = kv.ask(LockRequest{.name = "scheduler", .wait = 30s, .token = known}).value();
    if (state.held && state.token != known) return state;
    known = state.token;
  }
}

int main() {
  auto cluster = TestCluster::start(1).value();
  KeyValue& kv = cluster.node(1);

  Lock alpha = campaign(kv, "alpha:8080");
  Lock beta;
  const std::jthread candidate([&] { beta = campaign(kv, "beta:8080"); });
  const LockState first = next_leader(kv, 0);
  std::cout << first.value << " leads\n";

  alpha.release().value();
  const LockState second = next_leader(kv, first.token);
  std::cout << second.value << " leads\n";
  return first.value == "alpha:8080" && second.value == "beta:8080" ? 0 : 1;
}
