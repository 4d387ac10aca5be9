// What a group remembers of finished transactions across partitions.
#include "kv/engine/core/undecided.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

namespace cairn::kv::test {
namespace {

TEST(UndecidedTxns, ALargeOneIsFreedWhenItFinishes_AndOlderReadersStillWaitForIt) {
  const std::string key(4000, 'k');
  const KeySet keys(std::vector{range_of_key(key)});
  const auto txn =
      std::make_shared<const PreparedTxn>(PreparedTxn{.prepared = 10, .locks = {keys, keys}});
  UndecidedTxns undecided;
  undecided.add(txn);
  undecided.finish(10, 20);
  undecided.reached(20);
  EXPECT_EQ(txn.use_count(), 1);
  EXPECT_EQ(undecided.writer_of(key, 15).value_or(PendingWriter()).prepared, 10u);
  EXPECT_FALSE(undecided.writer_of(key, 9));
  EXPECT_FALSE(undecided.writer_of(key, 20));
}

}  // namespace
}  // namespace cairn::kv::test
