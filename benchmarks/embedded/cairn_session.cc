// Cairn's transactions as the manual teaches them, by try_transact().
#include <cairn/kv/store.h>

#include <utility>

#include "benchmarks/embedded/session.h"

namespace cairn::embedded {
namespace {

class CairnSession final : public Session {
 public:
  explicit CairnSession(kv::Store& store) : store_(store) {}

  void load(std::span<const Record> records) override {
    kv::WriteBatch batch;
    for (const Record& record : records) batch.put(record.key, record.value);
    (void)store_.write(batch).value();
  }
  void compact() override { (void)store_.compact().value(); }
  std::vector<std::string> read(std::span<const std::string> keys) override {
    const auto read_all = [keys](kv::Transaction& t) -> kv::Result<std::vector<std::string>> {
      std::vector<std::string> values;
      for (const std::string& key : keys) values.push_back(t.get(key).value().value);
      return values;
    };
    return store_.try_transact(read_all).value();
  }
  void transfer(const std::string& from, const std::string& to) override {
    const auto move_one = [&](kv::Transaction& t) -> kv::Result<void> {
      const std::int64_t source = t.number(from), target = t.number(to);
      t.put(from, source - 1).put(to, target + 1);
      return {};
    };
    store_.try_transact(move_one).value();
  }
  std::optional<std::string> claim() override {
    const auto take_head = [](kv::Transaction& t) -> kv::Result<std::optional<std::string>> {
      std::vector<kv::Item> head = t.list(kQueue, 1);
      if (head.empty()) return std::optional<std::string>();
      t.remove(head.front().key);
      return std::optional(std::move(head.front().value));
    };
    return store_.try_transact(take_head).value();
  }

 private:
  kv::Store& store_;
};

}  // namespace

Connect connect_cairn(const std::string& directory, Sync sync) {
  const auto storage = sync == Sync::kLater ? kv::Storage::kBackgroundSync : kv::Storage::kDurable;
  const auto store = std::make_shared<kv::Store>(
      kv::Store::open({.data_dir = directory, .storage = storage}).value());
  return [store] { return std::make_unique<CairnSession>(*store); };
}

}  // namespace cairn::embedded
