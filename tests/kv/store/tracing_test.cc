// Traces at the embedded API and the native protocol. tests/process/protocols/traces_test.py has
// HTTP's.
#include "cairn/kv/tracing.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <mutex>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/client.h"
#include "cairn/kv/test_cluster.h"

namespace cairn::kv {
namespace {

constexpr TraceParent kCallersSpan{
    {0x4bf92f3577b34da6, 0x03ce929d0e0e4736}, 0xf067aa0ba902b7, true};

TEST(TraceParentHeader, IsReadAsTheW3cSays) {
  const std::string ids = "-4bf92f3577b34da603ce929d0e0e4736-00f067aa0ba902b7-";
  const std::string good = "00" + ids + "01";
  EXPECT_EQ(kCallersSpan.text(), good);
  for (const std::string& text : {good, "00" + ids + "03", "cc" + ids + "01-later"})
    EXPECT_EQ(TraceParent::parse(text), kCallersSpan) << text;
  EXPECT_FALSE(TraceParent::parse("00" + ids + "02").value_or(kCallersSpan).sampled);
  for (const std::string& text :
       {std::string(), good.substr(0, 54), good + "-later", "ff" + ids + "01", "cc" + ids + "01x",
        "00" + ids + "0F", good.substr(0, 3) + std::string(32, '0') + good.substr(35),
        good.substr(0, 36) + std::string(16, '0') + "-01"})
    EXPECT_FALSE(TraceParent::parse(text)) << text;
}

class TracedCalls : public ::testing::Test {
 protected:
  TestCluster start(std::uint32_t partitions = 1) {
    const auto keep = [this](std::vector<TraceSpan> spans) {
      const std::lock_guard lock(mutex_);
      last_ = std::move(spans);
    };
    const auto adjust = [&](Options& o) {
      o.partitions = partitions;
      o.tracing = {.on_spans = keep, .sample = 0};
    };
    return TestCluster::start(1, adjust).value();
  }

  std::vector<TraceSpan> take_spans() {
    const std::lock_guard lock(mutex_);
    return std::exchange(last_, {});
  }

  void expect_trace(std::string_view request, std::string_view phase) {
    const std::vector<TraceSpan> spans = take_spans();
    ASSERT_FALSE(spans.empty()) << request;
    EXPECT_EQ(spans.front().name, request);
    EXPECT_EQ(spans.front().parent_id, kCallersSpan.span_id);
    EXPECT_EQ(spans.back().trace_id, kCallersSpan.trace_id);
    EXPECT_NE(std::ranges::find(spans, phase, &TraceSpan::name), spans.end()) << request;
  }

  void expect_only_the_handle_is_traced(KeyValue& plain) {
    KeyValue traced = plain.traced(kCallersSpan);
    for (const bool explain : {false, true}) {
      ASSERT_TRUE(traced.put("k", "v", WriteOptions{.explain = explain}));
      expect_trace("write", "commit");
    }
    ASSERT_TRUE(traced.get("k"));
    expect_trace("get", "read");
    ASSERT_TRUE(traced.scan(ScanOptions{}));
    expect_trace("list", "read");
    ASSERT_TRUE(traced.ask(Txn{.then = {TxnOp::get("k")}}));
    expect_trace("txn", "queue");
    ASSERT_TRUE(plain.put("k", "v"));
    ASSERT_TRUE(traced.traced({}).put("k", "v"));
    EXPECT_TRUE(take_spans().empty());
  }

 private:
  std::mutex mutex_;
  std::vector<TraceSpan> last_;
};

TEST_F(TracedCalls, OfAStore) {
  TestCluster cluster = start();
  cluster.node(1).traced(kCallersSpan).stop();  // A handle does not stop its store.
  expect_only_the_handle_is_traced(cluster.node(1));
}

TEST_F(TracedCalls, OfAClient) {
  TestCluster cluster = start();
  Client client = Client::connect(cluster.client_endpoints()).value();
  expect_only_the_handle_is_traced(client);
}

TEST_F(TracedCalls, KeepABoundedNumberOfSteps) {
  TestCluster cluster = start(130);
  ASSERT_TRUE(cluster.node(1).traced(kCallersSpan).ask(UsageRequest{}));
  const std::vector<TraceSpan> spans = take_spans();
  EXPECT_EQ(std::ranges::count(spans, spans.at(0).id, &TraceSpan::parent_id), 128);
  EXPECT_EQ(spans.at(0).steps_omitted, 2U);
}

TEST_F(TracedCalls, AreAnsweredThoughTheProgramThrows) {
  const auto adjust = [](Options& o) {
    o.tracing = {[](const std::vector<TraceSpan>&) { throw std::runtime_error("full"); }, 1};
  };
  EXPECT_TRUE(TestCluster::start(1, adjust).value().node(1).put("k", "v"));
}

}  // namespace
}  // namespace cairn::kv
