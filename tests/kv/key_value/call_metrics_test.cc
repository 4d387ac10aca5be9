// The metrics of the calls that a program makes on its own store.
#include <map>
#include <thread>

#include "cairn/kv/store.h"
#include "tests/kv/key_value/support.h"

namespace cairn::kv {
namespace {

TEST(OwnCalls, AreCountedOnce_ByKindAndOutcome_OnEveryPath) {
  Store store = Store::open({.storage = Storage::kMemory}).value();
  store.put("k", "v").value();
  store.as({}).put("k", "v").value();
  EXPECT_FALSE(store.put("k", "v", {.if_absent = true}));
  EXPECT_TRUE(store.get("").has_error());
  store.txn({.then = {TxnOp::add("n", 1)}}).value();
  store.keep_alive(store.grant_lease(std::chrono::hours{1}).value().id).value();
  store.scan({}).value();
  store.for_each({}, [](const Item&) { return true; }).value();
  Answers<ReadResult> answers;
  store.async_get("k", {}, answers.callback());
  answers.take(store).value();
  const auto read = [&store] {
    for (int i = 0; i < 100; ++i) store.get("k").value();
  };
  { const std::jthread one(read), other(read); }

  std::map<std::string, double> counts, timed;
  for (const Sample& sample : store.metrics()) {
    if (sample.name == "cairn_calls_total" && sample.value > 0)
      counts[sample.labels] = sample.value;
    if (sample.name == "cairn_call_seconds_count") timed[sample.labels] = sample.value;
  }
  const std::map<std::string, double> expected{
      {R"(kind="put",outcome="ok")", 2},   {R"(kind="put",outcome="revision_mismatch")", 1},
      {R"(kind="get",outcome="ok")", 201}, {R"(kind="get",outcome="key_empty")", 1},
      {R"(kind="txn",outcome="ok")", 1},   {R"(kind="lease",outcome="ok")", 2},
      {R"(kind="scan",outcome="ok")", 2}};
  EXPECT_EQ(counts, expected);
  EXPECT_EQ(timed[R"(kind="put")"], 3);
  EXPECT_GT(timed[R"(kind="get")"], 0);
  EXPECT_LT(timed[R"(kind="get")"], 20);
}

}  // namespace
}  // namespace cairn::kv
