// A copy of the configuration that follows every change: read it once, then watch from the
// revision of that read, so that nothing falls between the two.
#include <cairn/kv/test_cluster.h>

#include <iostream>
#include <map>
#include <string>

using namespace cairn::kv;

class Configuration {
 public:
  explicit Configuration(KeyValue& kv) : kv_(kv) { load(); }

  /// Waits for the next changes. Those of one transaction come together.
  void follow() {
    const Result<EventBatch> batch = watch_.next();
    if (!batch && batch.error().code == Errc::kCompacted) return load();  // it fell too far behind
    for (const Event& event : batch.value().events) {
      if (event.kind == Event::Kind::kPut)
        settings[event.item.key] = event.item.value;
      else
        settings.erase(event.item.key);
    }
  }

  std::map<std::string, std::string> settings;

 private:
  void load() {
    const ScanResult all = kv_.scan({.prefix = "config/", .limit = 10'000}).value();
    settings.clear();
    for (const Item& item : all.items) settings[item.key] = item.value;
    watch_ = kv_.watch({.prefix = "config/", .after = all.revision}).value();
  }

  KeyValue& kv_;
  Watch watch_;
};

int main() {
  auto cluster = TestCluster::start(1).value();
  KeyValue& kv = cluster.node(1);
  kv.write(WriteBatch().put("config/workers", "4").put("config/debug", "on")).value();

  Configuration configuration(kv);
  kv.write(WriteBatch().put("config/workers", "8").remove("config/debug")).value();
  configuration.follow();

  for (const auto& [key, value] : configuration.settings) std::cout << key << '=' << value << '\n';
  const std::map<std::string, std::string> expected{{"config/workers", "8"}};
  return configuration.settings == expected ? 0 : 1;
}
