// The service of docs/growing.md.
//
// usage: visits ID HTTP_ADDRESS [PEER_ADDRESS_1 PEER_ADDRESS_2 ...]
#include <cairn/http/server.h>
#include <cairn/kv/store.h>
#include <unistd.h>

#include <csignal>
#include <iostream>
#include <thread>

#include "visits.h"

using namespace cairn::kv;
using namespace std::chrono_literals;

Store open_store(std::uint64_t id, const std::vector<Member>& members) {
  Options options{.data_dir = "n" + std::to_string(id), .node_id = id, .cluster = members};
  if (!members.empty()) options.peer = members.at(id - 1).peer;
  options.pause_expiry_while_closed = true;  // Its HTTP clients cannot renew meanwhile.
  options.log = [](const LogLine& line) { std::cerr << line.text + '\n'; };
  return Store::open(options).value();
}

/// Waits until the node serves, and then reports until it is stopped.
void work(Store& store, const std::vector<Member>& members, const std::stop_token& stop) {
  store.wait_ready(1min).value();
  if (auto safe = store.wait_for_replicas(members.empty() ? 1 : 3, 1min); !safe)
    std::cerr << "some replicas are missing: " << safe.error() << '\n';
  visits::admit(store, "ann").value();
  std::cout << "node " << store.node_id() << " serves" << std::endl;
  visits::keep_reporting(store, std::to_string(store.node_id()), stop).value();
}

void serve(std::uint64_t id, const std::string& http, const std::vector<Member>& members) {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int signal : {SIGINT, SIGTERM, SIGUSR1}) sigaddset(&signals, signal);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);

  Store store = open_store(id, members);
  auto server = cairn::http::Server::start(store, {.listen = http}).value();
  std::exception_ptr failure;
  std::jthread worker([&](const std::stop_token& stop) {
    try {
      work(store, members, stop);
    } catch (const std::exception&) {
      if (stop.stop_requested()) return;
      failure = std::current_exception();
      kill(getpid(), SIGTERM);
    }
  });

  for (int signal = 0; sigwait(&signals, &signal) == 0 && signal == SIGUSR1;)
    if (auto saved = store.backup_to_file("visits.cairn"); !saved)
      std::cerr << saved.error() << '\n';
  worker.request_stop();
  server.stop();
  store.stop();  // This ends the call that the worker waits in.
  worker.join();
  if (failure) std::rethrow_exception(failure);
}

int main(int argc, char** argv) try {
  if (argc < 3) throw std::runtime_error("usage: visits ID HTTP_ADDRESS [PEER_ADDRESS...]");
  std::vector<Member> members;
  for (int i = 3; i < argc; ++i) members.push_back({members.size() + 1, argv[i]});
  serve(std::stoull(argv[1]), argv[2], members);
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
