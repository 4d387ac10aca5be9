// A copy of the configuration that follows every change. The follower loads it, applies each
// transaction whole, and loads it again if it falls too far behind.
#include <cairn/kv/test_cluster.h>

#include <iostream>
#include <map>
#include <mutex>
#include <string>

using namespace cairn::kv;

class Configuration {
 public:
  using Settings = std::map<std::string, std::string>;

  explicit Configuration(KeyValue& kv) {
    follower_ = kv.follow({.prefix = "config/"},
                          {.reset = [this] { loading_.clear(); },
                           .apply = [this](const EventBatch& batch) { apply(batch); }})
                    .value();
  }

  /// Returns the settings with every change that was answered before this call.
  Settings latest() {
    follower_.sync().value();
    const std::lock_guard lock(mutex_);
    return settings_;
  }

 private:
  /// A load goes into a second copy, so that readers never see a part of one.
  void apply(const EventBatch& batch) {
    const std::lock_guard lock(mutex_);
    Settings& target = batch.initial ? loading_ : settings_;
    for (const Event& event : batch.events) {
      if (event.kind == Event::Kind::kPut)
        target[event.item.key] = event.item.value;
      else
        target.erase(event.item.key);
    }
    if (batch.initial && !batch.more) settings_.swap(loading_);
  }

  std::mutex mutex_;
  Settings settings_, loading_;
  Follower follower_;  // It is the last member, so its callbacks end before the others go.
};

int main() {
  auto cluster = TestCluster::start(1).value();
  KeyValue& store = cluster.node(1);
  store.write(WriteBatch().put("config/workers", "4").put("config/debug", "on")).value();

  Configuration configuration(store);
  store.write(WriteBatch().put("config/workers", "8").remove("config/debug")).value();

  const Configuration::Settings settings = configuration.latest();
  for (const auto& [key, value] : settings) std::cout << key << '=' << value << '\n';
  return settings == Configuration::Settings{{"config/workers", "8"}} ? 0 : 1;
}
