// Transaction functions that read many keys: what they cost, and that they see one moment.
#include "cairn/kv/driver.h"
#include "tests/kv/key_value/contract.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

/// Passes everything on, and counts the keys that requests name.
class KeyCountingDriver final : public Driver {
 public:
  explicit KeyCountingDriver(const KeyValue& real) : real_(real.driver()) {}

  void request(Request&& request, Callback<Reply>&& done) override {
    ++requests;
    if (const auto* txn = std::get_if<Txn>(&request))
      keys += txn->conditions.size() + txn->then.size();
    real_->request(std::move(request), std::move(done));
  }
  void get(std::string&& key, ReadOptions&& options, Callback<ReadResult>&& done) override {
    ++requests;
    ++keys;
    if (loses_pins) return done(Error(Errc::kCompacted, "the test lost the pin"));
    real_->get(std::move(key), std::move(options), std::move(done));
  }
  void scan(ScanOptions&& options, Callback<ScanResult>&& done) override {
    if (!options.cursor.empty()) {
      done = [this, done](Result<ScanResult> page) {
        if (page && !page->next) ++lists_ended;
        done(std::move(page));
      };
    }
    real_->scan(std::move(options), std::move(done));
  }
  void after(std::chrono::microseconds delay, Callback<void>&& done) override {
    real_->after(delay, std::move(done));
  }
  std::chrono::microseconds now() const override { return real_->now(); }
  std::uint64_t random() override { return real_->random(); }
  std::chrono::milliseconds timeout() const override { return 2min; }
  Result<void> wait(const std::function<void(Wake)>& begin) override { return real_->wait(begin); }

  void put(std::string&&, std::string&&, WriteOptions&&, Callback<PutResult>&&) override { FAIL(); }
  void remove(std::string&&, WriteOptions&&, Callback<RemoveResult>&&) override { FAIL(); }
  void write(WriteBatch&&, WriteOptions&&, Callback<BatchResult>&&) override { FAIL(); }
  void remove_prefix(std::string&&, RemovePrefixOptions&&,
                     Callback<RemovePrefixResult>&&) override {
    FAIL();
  }

  std::atomic<std::size_t> requests{0}, keys{0}, lists_ended{0};
  bool loses_pins = false;

 private:
  std::shared_ptr<Driver> real_;
};

/// Returns keys in all partitions. Every second one exists, with the value 1.
std::vector<std::string> half_filled_keys(KeyValue& kv, const std::string& prefix, int count) {
  std::vector<std::string> keys;
  WriteBatch batch;
  for (int i = 0; i < count; ++i) {
    keys.push_back(prefix + std::to_string(i));
    if (i % 2 == 0) batch.put(keys.back(), "1");
  }
  kv.write(batch).value();
  return keys;
}

std::int64_t sum_of_keys(Transaction& t, const std::vector<std::string>& keys) {
  std::int64_t sum = 0;
  for (const std::string& key : keys) sum += t.number(key);
  return sum;
}

TEST_P(Contract, ManyReads_CostInProportionToTheirNumber) {
  const auto keys = half_filled_keys(kv(), "linear/" + GetParam(), 1000);
  const auto counted = std::make_shared<KeyCountingDriver>(kv());
  const auto add_up = [&](Transaction& t) { t.put(key("sum"), sum_of_keys(t, keys)); };
  EXPECT_EQ(KeyValue(counted).transact(add_up).value().attempts, 1u);
  EXPECT_EQ(at("sum"), "500");
  EXPECT_LT(counted->keys, 5 * keys.size());
  EXPECT_TRUE(eventually(kv(), [&] { return counted->lists_ended == 1; })) << "the pin is released";
}

TEST_P(Contract, ManyReads_AndThenABusyKey_Commit_AtALinearCost) {
  const auto keys = half_filled_keys(kv(), "busy/" + GetParam(), 300);
  const auto counted = std::make_shared<KeyCountingDriver>(kv());
  const auto invoice = [&](Transaction& t) {
    const std::int64_t sum = sum_of_keys(t, keys);
    kv().txn({.then = {TxnOp::add(key("number"), 1)}}).value();
    t.put(key("number"), t.number(key("number")) + sum);
  };
  EXPECT_EQ(outcome_of(KeyValue(counted).transact(invoice, {.attempts_max = 2})), "ok");
  EXPECT_EQ(at("number"), "152");
  EXPECT_LT(counted->keys, 25 * keys.size());
}

TEST_P(Contract, ManyReads_ThatLeaveTheirPin_NeverSeeTwoMoments) {
  const auto keys = half_filled_keys(kv(), "left/" + GetParam(), 72);
  set("late", "5");
  int runs = 0;
  const auto add_up = [&](Transaction& t) {
    t.put(key("early"), "");
    const std::int64_t sum = sum_of_keys(t, keys);
    if (++runs == 1) kv().write(WriteBatch().put(keys[1], "5").remove(key("late"))).value();
    if (runs == 2) kv().write(WriteBatch().remove(keys[1]).put(key("late"), "5")).value();
    EXPECT_EQ(sum + t.number(key("late")), 41);
  };
  EXPECT_EQ(kv().transact(add_up, {.timeout = 2min}).value().attempts, 3u);
}

TEST_P(Contract, ManyReads_WhosePinIsLost_GoOnInThePresent) {
  const auto keys = half_filled_keys(kv(), "unpinned/" + GetParam(), 72);
  const auto counted = std::make_shared<KeyCountingDriver>(kv());
  const auto add_up = [&](Transaction& t) {
    const std::int64_t before = sum_of_keys(t, keys);
    counted->loses_pins = true;
    t.put(key("sum"), before + t.number(key("late")));
  };
  set("late", "5");
  EXPECT_EQ(KeyValue(counted).transact(add_up).value().attempts, 1u);
  EXPECT_EQ(at("sum"), "41");
}

TEST_P(Contract, ManyReads_NeverSeeTwoMoments) {
  // The move comes before the pin, just before it, just after it, and long after it.
  for (const std::size_t moves_at : {5U, 63U, 64U, 70U}) {
    const std::string prefix = "moved/" + GetParam() + std::to_string(moves_at) + "/";
    const auto keys = half_filled_keys(kv(), prefix, 72);
    bool has_moved = false;
    const auto add_up = [&](Transaction& t) {
      std::int64_t sum = 0;
      for (std::size_t i = 0; i < keys.size(); ++i) {
        if (i == moves_at && !std::exchange(has_moved, true))
          kv().write(WriteBatch().remove(keys.front()).put(keys.back(), "1")).value();
        sum += t.number(keys[i]);
      }
      EXPECT_EQ(sum, 36) << moves_at;
      t.put(key("last"), t.number(keys.back()));
    };
    EXPECT_EQ(kv().transact(add_up, {.timeout = 2min}).value().attempts, 2u) << moves_at;
    EXPECT_EQ(at("last"), "1");
  }
}

TEST_P(Contract, ManyReads_ShowWhatIsLeftOfATtl) {
  const auto keys = half_filled_keys(kv(), "timed/" + GetParam(), 72);
  kv().put(key("timed"), "", {.ttl = 1h}).value();
  ASSERT_TRUE(eventually(kv(), [] { return kv().get(key("timed")).value()->ttl < 1h; }));
  const auto look = [&](Transaction& t) {
    EXPECT_EQ(sum_of_keys(t, keys), 36);
    EXPECT_LT(t.get(key("timed")).value().ttl, 1h);
  };
  EXPECT_TRUE(kv().transact(look, {.timeout = 2min}));
}

TEST_P(Contract, GetMany_IsOneRequest_AndSeesOwnWrites) {
  auto keys = half_filled_keys(kv(), "at once/" + GetParam(), 100);
  keys.push_back(keys.front());
  const auto counted = std::make_shared<KeyCountingDriver>(kv());
  const auto look = [&](Transaction& t) {
    t.put(keys[1], "own").remove(keys[2]);
    const std::vector<std::optional<Item>> items = t.get_many(keys);
    ASSERT_EQ(items.size(), keys.size());
    EXPECT_EQ(items[0].value().value + items[1].value().value + items[100].value().value, "1own1");
    EXPECT_FALSE(items[2] || items[3]);
    EXPECT_EQ(t.number(keys[98]), 1);
    EXPECT_TRUE(t.get_many({}).empty());
    t.abort();
  };
  EXPECT_TRUE(KeyValue(counted).transact(look));
  EXPECT_EQ(counted->requests, 1u);
}

TEST_P(Contract, GetMany_GuardsItsKeys) {
  int runs = 0;
  const auto copy = [&](Transaction& t) {
    t.put(key("copy"), t.get_many({key("a"), key("b")})[1].value_or(Item()).value);
    if (++runs == 1) set("b", "new");
  };
  EXPECT_EQ(kv().transact(copy).value().attempts, 2u);
  EXPECT_EQ(at("copy"), "new");
}

}  // namespace
}  // namespace cairn::kv
