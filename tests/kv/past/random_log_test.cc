// Random logs against a model that keeps every state whole. One engine applies them entry by entry;
// another has no caches, takes random batches, loses power and installs snapshots (hazards Z1, Z2
// and Z7). A failure prints its seed.
#include <algorithm>
#include <iterator>
#include <map>

#include "raft/random.h"
#include "tests/kv/past/past_fixture.h"

namespace cairn::kv::test {
namespace {

using Contents = std::map<std::string, std::string>;

class RandomLog : public PastTest, public testing::WithParamInterface<std::uint64_t> {
 protected:
  std::uint64_t below(std::uint64_t bound) { return random_.next() % bound; }

  std::string random_key(std::size_t least = 1) {
    std::string key;
    for (std::size_t size = least + below(3); key.size() < size;) key += "a/\0\xff"[below(4)];
    return key;
  }

  std::string random_value() {
    return std::string(below(below(50) == 0 ? 5000 : 40), 'v') + random_key();
  }

  Command random_command() {
    const std::uint64_t dice = below(100);
    if (dice < 3) return keep_history(std::chrono::seconds(below(4) * 3), 1024u << below(8));
    if (dice < 6) return expire_history();
    if (dice < 10) return remove_prefix(random_key(), 1000);
    Command batch;
    for (std::uint64_t n = 1 + below(4); n > 0; --n) {
      // The key "a" is put so often that its history needs index entries.
      const bool hot = below(3) == 0;
      const bool removes = below(hot ? 40 : 4) == 0;
      batch.operations.push_back({removes ? Operation::Kind::kRemove : Operation::Kind::kPut,
                                  hot ? "a" : random_key(), removes ? "" : random_value()});
    }
    return batch;
  }

  void run_with_model(const Command& command) {
    ASSERT_FALSE(run(command, below(3) == 0 ? below(400) : 0).error);
    Contents next = states_.empty() ? Contents() : states_.rbegin()->second;
    for (const Operation& o : command.operations) {
      if (o.kind == Operation::Kind::kPut) next[o.key] = o.value;
      if (o.kind == Operation::Kind::kRemove) next.erase(o.key);
    }
    if (command.kind == CommandKind::kRemovePrefix)
      std::erase_if(next, [&](const auto& item) { return item.first.starts_with(command.prefix); });
    states_[last_revision()] = std::move(next);
  }

  using Listed = std::vector<std::pair<std::string, std::string>>;
  static Listed list_in_pages(const EngineView& view, EngineView::Range range, std::size_t* count) {
    Listed listed;
    for (;;) {
      const auto page = view.scan(kGroup, range).value();
      *count += page.count;
      for (std::size_t i = 0; i < page.items.size(); ++i)
        listed.emplace_back(page.items[i].key, page.items[i].value);
      if (!page.more) return listed;
      (range.reverse ? range.end : range.start) = page.last_key + std::string(!range.reverse, '\0');
    }
  }

  void check_a_past_revision() {
    const auto view = engine_->view();
    const Revision oldest = std::max(view->oldest_revision(kGroup), states_.begin()->first);
    EXPECT_EQ(value_at("a", view->oldest_revision(kGroup) - 1), "<compacted>");
    auto state = states_.lower_bound(oldest);
    std::advance(state, below(static_cast<std::uint64_t>(std::distance(state, states_.end()))));
    const auto& [revision, contents] = *state;
    reads_of_the_past_ += contents != states_.rbegin()->second ? 1 : 0;
    const std::string key = below(3) == 0 ? "a" : random_key();
    EXPECT_EQ(value_at(key, revision), contents.contains(key) ? contents.at(key) : "<none>");
    const EngineView::Range range{.start = random_key(0),
                                  .end = below(2) == 0 ? "" : random_key(),
                                  .limit = below(5),
                                  .bytes_max = 100u << below(5),
                                  .reverse = below(2) == 0,
                                  .count_only = below(4) == 0,
                                  .revision = revision};
    Listed expected;
    for (const auto& item : contents)
      if (item.first >= range.start && (range.end.empty() || item.first < range.end))
        expected.emplace_back(item);
    if (range.reverse) std::reverse(expected.begin(), expected.end());
    std::size_t count = 0;
    EXPECT_EQ(list_in_pages(*view, range, &count), range.count_only ? Listed() : expected);
    EXPECT_EQ(count, expected.size());
  }

  void check_usage() {
    const std::string prefix = random_key(0);
    Usage expected;
    for (const auto& [key, value] : states_.rbegin()->second) {
      if (!key.starts_with(prefix)) continue;
      const std::string child = key.substr(0, key.find('/', prefix.size()) + 1);
      if (!child.empty() && (expected.children.empty() || expected.children.back().prefix != child))
        expected.children.push_back({child});
      for (PrefixUsage* sum :
           {&expected.total, child.empty() ? nullptr : &expected.children.back()})
        if (sum != nullptr)
          *sum = {sum->prefix, sum->keys + 1, sum->bytes + key.size() + value.size()};
    }
    EXPECT_EQ(usage_text(usage(prefix)), usage_text(expected));
  }

  /// Applies the log on another engine, and expects the same state.
  void replay_roughly() {
    wal::MemoryFileSystem disk;
    EngineOptions options = small_options();
    options.write_buffer_bytes = 4096;
    options.metadata_table_bytes = 0;
    std::unique_ptr<Engine> other;
    for (std::size_t applied = 0; applied < log_.size();) {
      if (!other || below(12) == 0) {
        other.reset();  // what was not flushed is lost
        other = Engine::open(disk, "other", kCluster, 2, options, nullptr, nullptr).value();
        ASSERT_TRUE(other->create_group(kGroup, three_voters(), kEpoch));
        applied = other->groups().at(0).applied;
      }
      std::vector<ApplyItem> batch;
      for (std::uint64_t n = 1 + below(30); n > 0 && applied < log_.size(); --n)
        batch.push_back({kGroup, log_[applied++]});
      ASSERT_TRUE(other->apply(batch));
      ASSERT_EQ(other->state_mark_at(kGroup, applied), hashes_.at(applied));
      if (below(12) != 0) continue;
      raft::SnapshotMeta meta;
      const auto chunks = chunks_of(*other, kGroup, 1000, &meta);
      ASSERT_FALSE(install_chunks(*other, meta, chunks));
    }
    EXPECT_EQ(other->digest(kGroup).value(), digest());
  }

  raft::Random random_{GetParam()};
  std::map<Revision, Contents> states_;
  std::map<raft::Index, std::optional<std::uint64_t>> hashes_;
  int reads_of_the_past_ = 0;
};

TEST_P(RandomLog, PastAndUsage_AreTheModels_OnEveryReplica) {
  for (int i = 0; i < 400 && !HasFailure(); ++i) {
    Command command = random_command();
    if (i < 20 && command.kind == CommandKind::kTable) continue;
    if (i == 21) command = keep_history(std::chrono::seconds(5));
    // Some seeds keep history at level 3 for a while, and some to the end.
    if (i == 20 || i == 22 + 150 * static_cast<int>(GetParam() % 4)) {
      run(raise_to(i == 20 ? kCoordinationLevel : kNewestLevel));
    } else {
      run_with_model(command);
    }
    hashes_[log_.size()] = engine_->state_mark_at(kGroup, log_.size());
    if (i > 20) check_a_past_revision();
    check_usage();
  }
  EXPECT_GT(reads_of_the_past_, 30);
  expect_sound_hash(*engine_);
  replay_roughly();
}

INSTANTIATE_TEST_SUITE_P(Seed, RandomLog, testing::Range<std::uint64_t>(0, 12));

}  // namespace
}  // namespace cairn::kv::test
