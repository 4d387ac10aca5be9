// Sends each request of feature level 7 to a node's native port, and prints how it ends.
#include <cairn/kv/client.h>

#include <cstdio>

int main(int argc, char** argv) {
  using namespace cairn::kv;
  if (argc != 2) return 2;
  auto client = Client::connect({argv[1]}, {.timeout = std::chrono::seconds{1}}).value();
  const auto print = [](const auto& result) {
    std::puts(result ? "ok" : name(result.error().code));
  };
  print(client.get("log/1"));
  print(client.remove_prefix("log/", {.end = "log/2"}));
  print(client.transact([](Transaction& t) {
    for (const Item& item : t.list("log/", {}, {.end = "log/3"})) t.remove(item.key);
  }));
  print(client.transact([](Transaction& t) { t.remove("log/3").result("3"); }, {"kept"}));
}
