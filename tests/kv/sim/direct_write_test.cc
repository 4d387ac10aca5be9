// A direct write and a posted one differ only in who does the work, and when.
#include <sstream>

#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

enum class WriteWay { kPosted, kDirect };

/// Makes the seed's writes at a lone node, and notes all that they leave behind.
class Transcript final : public Observer {
 public:
  Transcript(std::uint64_t seed, Storage storage, WriteWay way)
      : story_(options(seed, storage, way)) {
    story_.world.observe(this);
    EXPECT_TRUE(story_.up());
    raft::Random random(seed);
    // Revisions come from the clock, and a posted write gets its revision one task later. A node's
    // date lags by what its last look at the clock rounded off, so each write ends a millisecond.
    const Time first = seconds{10} + Time(960) + (way == WriteWay::kDirect ? kTask : Time(0));
    for (int i = 0; i < kWrites; ++i) {
      story_.world.run_for(first + i * Time(7'000) - story_.world.now());
      write(random, i);
    }
    StateBuckets hash = story_.world.node(1).engine()->state_buckets(1, &hashed_at_);
    lines.push_back(testing::PrintToString(hash) + " " + story_.world.digest(1));
    story_.world.dismiss(this);
  }

  static constexpr int kWrites = 150;
  std::vector<std::string> lines;
  int answered_in_one_task = 0;

 private:
  static WorldOptions options(std::uint64_t seed, Storage storage, WriteWay way) {
    WorldOptions world = Story::options(seed, 1, [storage](Options& options) {
      options.storage = storage;
      options.caller_syncs = storage == Storage::kDurable;
    });
    world.posts_every = way == WriteWay::kDirect ? 0 : 1;
    world.wall_offset_ms_max = 0;
    world.home = world.log = world.apply = world.read = {kTask, kTask, 0, kTask};
    return world;
  }

  void on_committed(const EntriesCommitted& committed) override {
    for (const raft::Entry& entry : committed.entries)
      lines.push_back("entry " + std::to_string(entry.index) + " " +
                      (entry.data ? *entry.data : ""));
  }

  void write(raft::Random& random, int number) {
    const auto any_key = [&random] { return "key" + std::to_string(random.between(0, 7)); };
    const std::string key = any_key(), other = any_key() + "/other";
    const std::string value = std::to_string(number * 1'000 + random.between(0, 999));
    WriteOptions options;
    if (random.between(0, 3) == 0) options.idempotency_key = key;
    World& world = story_.world;
    switch (random.between(0, 5)) {
      case 0:
        options.if_absent = true;
        return note(world.put(1, key, value, options));
      case 1:
        options.ttl = std::chrono::hours{1};
        return note(world.put(1, key, value, options));
      case 2:
        options.return_previous = true;
        return note(world.remove(1, key, options));
      case 3:
        return note(world.write(1, WriteBatch().put(key, value).remove(other), options));
      case 4:
        return note(world.request(1, Txn{.conditions = {Compare::exists(key)},
                                         .then = {TxnOp::add(key, 1), TxnOp::put(other, value)},
                                         .otherwise = {TxnOp::remove(other)}}));
      default:
        return note(world.put(1, key, value, options));
    }
  }

  template <class T>
  void note(const CallPtr<T>& call) {
    const Result<T> result = story_.finish(call);
    answered_in_one_task += call->answered - call->invoked <= 2 * kTask ? 1 : 0;
    if (!result) return lines.push_back(result.error().message());
    std::ostringstream line;
    line << "answer " << result->revision << " " << result->replayed;
    if constexpr (requires { result->version; }) line << " " << result->version;
    if constexpr (requires { result->deleted; }) line << " " << result->deleted;
    if constexpr (requires { result->succeeded; }) line << " " << result->succeeded;
    if constexpr (requires { result->previous; })
      line << " " << (result->previous ? result->previous->value : "-");
    lines.push_back(line.str());
  }

  static constexpr Time kTask{10};
  Story story_;
  raft::Index hashed_at_ = 0;
};

TEST(DirectWrite, GivesTheAnswersLogEntriesAndStateHashOfAPostedOne) {
  for (const std::uint64_t seed : seeds(4)) {
    const Storage storage = seed % 2 == 0 ? Storage::kDurable : Storage::kBackgroundSync;
    const Transcript direct(seed, storage, WriteWay::kDirect);
    const Transcript posted(seed, storage, WriteWay::kPosted);
    EXPECT_GE(direct.answered_in_one_task, Transcript::kWrites * 9 / 10);
    EXPECT_EQ(posted.answered_in_one_task, 0);
    ASSERT_GT(direct.lines.size(), 2U * Transcript::kWrites);
    ASSERT_EQ(direct.lines.size(), posted.lines.size());
    for (std::size_t i = 0; i < direct.lines.size(); ++i)
      ASSERT_EQ(direct.lines[i], posted.lines[i]) << "line " << i;
  }
}

/// Makes a write at an idle lone node, and says whether the call has returned its result.
template <class T, class Write>
bool returns_its_result(Story& story, Write write) {
  story.world.run_for(Time(50'000));
  bool has_returned = false;
  int callbacks = 0;
  const auto call = story.world.call<bool>(1, [&](Node& node, const Callback<bool>& done) {
    const auto answered = [done](const Result<T>& result) { done(result.has_value()); };
    const Direct<T> result = write(node, Later<T>([&] { return ++callbacks, answered; }));
    has_returned = result.has_value();
    if (result) answered(*result);
  });
  EXPECT_TRUE(story.finish(call).value());
  EXPECT_EQ(callbacks, has_returned ? 0 : 1);
  return has_returned;
}

TEST(DirectWrite, ReturnsItsResult_AndTakesACallbackOnlyToWaitForASync) {
  for (const Storage storage : {Storage::kBackgroundSync, Storage::kDurable}) {
    for (const std::uint32_t partitions : {1, 4}) {
      Story story(Story::options(1, 1, [=](Options& options) {
        options.storage = storage;
        options.partitions = partitions;
      }));
      ASSERT_TRUE(story.up());
      story.world.run_for(seconds{10});
      ASSERT_TRUE(story.finish(story.world.put(1, "k", "the first write after a pause is synced")));
      const auto put = [](Node& node, const auto& later) {
        return node.put_directly("{a}1", "1", {}, later, {});
      };
      const auto remove = [](Node& node, const auto& later) {
        return node.remove_directly("{a}1", {}, later, {});
      };
      const auto batch = [](Node& node, const auto& later) {
        return node.write_directly(std::move(WriteBatch().put("{a}1", "1").remove("{a}2")), {},
                                   later, {});
      };
      const auto commit = [](Node& node, const auto& later) {
        return node.request_directly(Txn{.then = {TxnOp::add("{a}1", 1)}}, later, {});
      };
      const bool waits = storage == Storage::kDurable;
      EXPECT_NE(returns_its_result<PutResult>(story, put), waits) << partitions;
      EXPECT_NE(returns_its_result<RemoveResult>(story, remove), waits) << partitions;
      EXPECT_NE(returns_its_result<BatchResult>(story, batch), waits) << partitions;
      EXPECT_NE(returns_its_result<Reply>(story, commit), waits) << partitions;
    }
  }
}

TEST(DirectWrite, ReturnsItsResult_AlsoWhileTheWriteBufferIsNearlyFull) {
  constexpr std::uint64_t kMemory = 32U << 20, kBuffer = kMemory / 8;
  Story story(Story::options(1, 1, [](Options& options) {
    options.storage = Storage::kBackgroundSync;
    options.memory_bytes = kMemory;
  }));
  ASSERT_TRUE(story.up());
  int nearly_full = 0, returned = 0;
  for (int i = 0; i < 900; ++i) {
    bool is_nearly_full = false;
    const auto put = [&](Node& node, const auto& later) {
      is_nearly_full = node.engine()->metrics().buffered_bytes >= kBuffer / 4 * 3;
      return node.put_directly(std::to_string(i), std::string(15'000, 'v'), {}, later, {});
    };
    const bool has_returned = returns_its_result<PutResult>(story, put);
    nearly_full += is_nearly_full ? 1 : 0;
    returned += is_nearly_full && has_returned ? 1 : 0;
  }
  // A put that begins a segment of the log waits for a sync.
  EXPECT_GT(returned, nearly_full / 2) << "of " << nearly_full;
}

}  // namespace
}  // namespace cairn::kv::sim
