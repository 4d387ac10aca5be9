// What an embedding program sees and does of an operator's work: status, draining, the log's level.
#include <gmock/gmock.h>

#include <mutex>

#include "tests/kv/store/support.h"

namespace cairn::kv {
namespace {

using ::testing::HasSubstr;

/// Written before levels, events and nodes were there: a switch without a default, and positions.
const char* old_name(const LogLine& line) {
  switch (line.level) {
    case LogLine::Level::kInfo:
      return "i";
    case LogLine::Level::kWarning:
      return "w";
    case LogLine::Level::kError:
      return "e";
  }
  return "?";
}

class StoreOperate : public StoreFixture {};

TEST_F(StoreOperate, LogLevel_DecidesWhatTheProgramGets) {
  struct Lines {  // the store logs until it is gone, after this function's own variables
    std::mutex mutex;
    std::vector<std::string> all;
  };
  const auto lines = std::make_shared<Lines>();
  Options loud = options();
  loud.log = [lines](const LogLine& line) {
    const std::lock_guard lock(lines->mutex);
    lines->all.push_back(old_name(line) + std::string(" ") + line.text);
  };
  open(loud);
  const auto taken = [&] {
    (void)store().status();  // comes after what the loop had to do
    const std::lock_guard lock(lines->mutex);
    return std::exchange(lines->all, {});
  };
  const std::vector<std::string> first = taken();
  ASSERT_FALSE(first.empty());
  EXPECT_THAT(first[0], HasSubstr("i node 1: started: version "));
  EXPECT_THAT(first[0], HasSubstr(directory()));
  EXPECT_EQ(store().log_level(), LogLine::Level::kInfo);
  store().set_log_level(LogLine::Level::kError);
  store().drain(true);
  EXPECT_TRUE(taken().empty());
  store().set_log_level(LogLine::kDebug);
  store().drain(false);
  EXPECT_EQ(taken().size(), 1u);
  EXPECT_STREQ(old_name({LogLine::Level::kWarning, "two fields are enough"}), "w");
}

TEST_F(StoreOperate, Status_OfAStoreAlone) {
  const NodeStatus status = open().status();
  EXPECT_EQ(status.node, 1u);
  EXPECT_TRUE(status.not_ready.empty());
  EXPECT_FALSE(status.version.empty());
  ASSERT_EQ(status.leads.size(), 2u);
  EXPECT_TRUE(status.leads[0].metadata);
  EXPECT_EQ(status.leads[1].failures_tolerated, 0);
  EXPECT_TRUE(status.peers.empty());
  store().stop();
  EXPECT_FALSE(store().status().not_ready.empty());
}

TEST_F(StoreOperate, Compact_GivesTheSpaceOfDeletedValuesBack) {
  Options uncompressed = options();
  uncompressed.compress = false;
  uncompressed.scrub_bytes_per_second = 0;  // Its snapshot would keep deleted values.
  open(uncompressed);
  put("kept", "v");
  // The store may collect the dead value files by itself before it is asked, but not every time.
  CompactResult result;
  for (int round = 0; round < 20 && result.bytes_before < 2'000'000u; ++round) {
    for (int i = 0; i < 20; ++i) put("gone/" + std::to_string(i), std::string(100'000, 'v'));
    ASSERT_GT(store().compact().value().bytes_after, 2'000'000u);
    ASSERT_TRUE(store().remove_prefix("gone/"));
    result = store().compact().value();
    ASSERT_LT(result.bytes_after, 10'000u);
  }
  EXPECT_GT(result.bytes_before, 2'000'000u);
  EXPECT_LT(result.bytes_before, 10'000'000u);
  open();
  EXPECT_EQ(get("kept"), "v");
  EXPECT_EQ(get("gone/7"), "-");
}

TEST_F(StoreOperate, Compact_ManyCallersAndAStop_AllAreAnswered) {
  open();
  std::vector<Promised<CompactResult>> early(3), late(3);
  for (auto& call : early) store().async_compact(call.callback());
  for (auto& call : early) EXPECT_TRUE(call.get());
  for (auto& call : late) store().async_compact(call.callback());
  store().stop();
  for (auto& call : late) {
    const auto result = call.get();
    EXPECT_TRUE(result || result.error().code == Errc::kShuttingDown);
  }
  EXPECT_EQ(store().compact().error().code, Errc::kShuttingDown);
}

}  // namespace
}  // namespace cairn::kv
