// What a group remembers of finished transactions across partitions.
#include "kv/engine/core/undecided.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

namespace cairn::kv::test {
namespace {

TEST(UndecidedTxns, LargeOnesAreFreed_OnceReadersHaveANewerState) {
  const std::string key(1u << 20, 'k');  // It stands for many keys.
  const KeySet keys(std::vector{range_of_key(key)});
  UndecidedTxns undecided;
  const auto commit = [&](Revision prepared, Revision published) {
    const auto txn = std::make_shared<const PreparedTxn>(
        PreparedTxn{.prepared = prepared, .locks = {keys, keys}});
    undecided.add(txn);
    undecided.finish(prepared, prepared + 5, published);
    undecided.reached(prepared + 5);
    return std::weak_ptr(txn);
  };
  const auto first = commit(10, 12);
  commit(20, 12);
  EXPECT_EQ(undecided.writer_of(key, 12).value().prepared, 10u);
  EXPECT_FALSE(undecided.writer_of("another key", 12));
  commit(30, 25);
  EXPECT_TRUE(first.expired());
  EXPECT_EQ(undecided.writer_of(key, 12).value().prepared, PendingWriter::kUnknown);
  EXPECT_FALSE(undecided.writer_of(key, 25));
}

}  // namespace
}  // namespace cairn::kv::test
