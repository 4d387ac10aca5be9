#include "kv/command/types/invariant.h"

#include <gtest/gtest-spi.h>
#include <gtest/gtest.h>

#include "kv/engine/core/metadata_table.h"

namespace cairn::kv {
namespace {

TEST(Invariant, ItsCondition_IsEvaluatedOnlyWhileTheChecksAreOn) {
  int evaluations = 0;
  const auto counted = [&evaluations](bool holds) {
    ++evaluations;
    return holds;
  };
  {
    const ScopedInvariantHandler off(nullptr);
    CAIRN_INVARIANT(counted(false), "nobody hears of this");
  }
  EXPECT_EQ(evaluations, 0);
  CAIRN_INVARIANT(counted(true), "this holds");
  EXPECT_EQ(evaluations, 1);
}

TEST(Invariant, BrokenInTheLibrary_FailsTheTest) {
  MetadataTable table(1024, HashKey{1, 2});
  const MetadataTable::Name name = table.name_of(1, 1, "key");
  table.add(name);
  EXPECT_NONFATAL_FAILURE(table.add(name), "the metadata table has one entry for a key");
}

}  // namespace
}  // namespace cairn::kv
