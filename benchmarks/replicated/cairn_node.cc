// Cairn's side of driver.h. Its settings are [PARTITIONS [CERTIFICATES]], where a folder that
// `kvctl cert` has filled turns on TLS between the peers. Each node has a replica of each
// partition, and all other options are the defaults.
#include <algorithm>
#include <atomic>

#include "benchmarks/replicated/driver.h"
#include "cairn/kv/store.h"

namespace cairn::replicated {
namespace {

kv::Options options_of(const NodeArguments& node) {
  kv::Options options{.data_dir = node.directory,
                      .node_id = node.id,
                      .peer = node.address_of(node.id),
                      .replicas = static_cast<std::uint32_t>(node.ports.size())};
  for (unsigned id = 1; id <= node.ports.size(); ++id) {
    options.cluster.push_back({id, node.address_of(id)});
  }
  if (!node.settings.empty()) options.partitions = std::stoul(node.settings[0]);
  if (node.settings.size() > 1) {
    const std::string& folder = node.settings[1];
    const std::string own = folder + "/node" + std::to_string(node.id);
    options.peer_tls = {.cert = own + ".pem", .key = own + ".key", .ca = folder + "/ca.pem"};
  }
  return options;
}

class CairnSide : public Side {
 public:
  explicit CairnSide(const NodeArguments& node) : store_(open(options_of(node))) {
    store_.wait_ready(std::chrono::seconds{30}).value();
  }

  bool leads() override { return leader_ == store_.node_id(); }

  bool put(std::string_view key, std::string_view value) override {
    return store_.put(key, value).has_value();
  }

  void async_put(std::string_view key, std::string_view value,
                 std::function<void(bool)> done) override {
    store_.async_put(std::string(key), std::string(value), {},
                     [done = std::move(done)](const kv::Result<kv::PutResult>& result) {
                       done(result.has_value());
                     });
  }

  std::optional<std::string> get(std::string_view key, ReadLevel level) override {
    const auto consistency =
        level == ReadLevel::kLocal ? kv::Consistency::kEventual : kv::Consistency::kLinearizable;
    auto found = store_.get(key, {.consistency = consistency});
    if (!found) return std::nullopt;
    return *found ? std::move((*found)->value) : "";
  }

  bool add(std::string_view key) override {
    return store_.txn({.then = {kv::TxnOp::add(std::string(key), 1)}}).has_value();
  }

  bool update(std::string_view key) override {
    const auto next = [](const kv::Item* was) {
      return std::to_string(was != nullptr ? std::stol(was->value) + 1 : 1);
    };
    return store_.update(key, next).has_value();
  }

  bool read_in_transaction(std::span<const std::string> keys) override {
    bool found_all = false;
    const auto read = [&](kv::Transaction& transaction) {
      found_all = std::ranges::all_of(keys, [&](const std::string& key) {
        const auto item = transaction.get(key);
        return item && item->value.size() == kValueBytes;
      });
    };
    return store_.transact(read).has_value() && found_all;
  }

 private:
  kv::Store open(kv::Options options) {
    options.on_change = [this](const kv::NodeChange& now) {
      leader_ = now.ready && !now.leaders.empty() ? now.leaders[0] : 0;
    };
    return kv::Store::open(std::move(options)).value();
  }

  std::atomic<std::uint64_t> leader_ = 0;  // of the first partition
  kv::Store store_;
};

}  // namespace
}  // namespace cairn::replicated

int main(int count, char** words) {
  const auto node = cairn::replicated::parse_arguments(count, words);
  cairn::replicated::CairnSide side(node);
  serve(side, node.keys);
}
