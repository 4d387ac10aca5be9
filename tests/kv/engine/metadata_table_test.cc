#include "kv/engine/core/metadata_table.h"

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/kv/engine/stream.h"

namespace cairn::kv::test {
namespace {

constexpr HashKey kSecret{0x0706050403020100, 0x0f0e0d0c0b0a0908};
constexpr std::size_t kPlaceBytes = 64;

/// A table whose keys are all of one generation.
class MetadataTableTest : public ::testing::Test {
 protected:
  void hold(std::size_t entries) { table_.emplace(entries * kPlaceBytes, kSecret); }
  MetadataTable::Name name(int key) const { return table_->name_of(1, 1, std::to_string(key)); }
  MetadataTable::Entry& add(int key) { return table_->add(name(key)); }
  MetadataTable::Entry* find(int key) { return table_->find(name(key)); }
  int count(int keys) {
    int found = 0;
    for (int key = 0; key < keys; ++key) found += find(key) != nullptr ? 1 : 0;
    return found;
  }

  std::optional<MetadataTable> table_;
};

TEST(KeyedHashTest, IsSipHash) {
  // `openssl mac -macopt hexkey:000102030405060708090a0b0c0d0e0f -macopt size:16 SIPHASH` of the
  // bytes 0, 1, 2, ... says this, lowest byte first.
  std::string bytes;
  for (char c = 0; c < 31; ++c) bytes.push_back(c);
  const auto hash = [&](std::size_t size) {
    return to_hex(keyed_hash(kSecret, 0x0706050403020100, 0x0f0e0d0c0b0a0908,
                             std::string_view(bytes).substr(16, size - 16)));
  };
  EXPECT_EQ(hash(16), "77052385bf1533fdbb54b067caa4e26e");
  EXPECT_EQ(hash(17), "4077e47ac466c05498b88d73e8063d47");
  EXPECT_EQ(hash(24), "ad32618a178a2a88d850bd78ae79b42d");
  EXPECT_EQ(hash(31), "353dc4524fde2317fcfa233218b03929");
}

TEST_F(MetadataTableTest, Name_IsOfGroupGenerationKeyAndSecret) {
  hold(10);
  const MetadataTable other(0, HashKey{1, 2});
  const MetadataTable::Name known = table_->name_of(1, 2, "k");
  EXPECT_EQ(known, table_->name_of(1, 2, "k"));
  EXPECT_NE(known, table_->name_of(2, 2, "k"));
  EXPECT_NE(known, table_->name_of(1, 3, "k"));
  EXPECT_NE(known, table_->name_of(1, 2, "kk"));
  EXPECT_NE(known, other.name_of(1, 2, "k"));
}

TEST_F(MetadataTableTest, GrowsByPlaces_AllAreFoundAtEachSize) {
  hold(10'000);
  for (int keys = 1; keys <= 2100; ++keys) {
    add(keys).version = static_cast<std::uint64_t>(keys);
    for (int key = keys; key > 0; key -= 1 + keys / 200) {
      const auto* const entry = find(key);
      ASSERT_NE(entry, nullptr) << key << " of " << keys;
      ASSERT_EQ(entry->version, static_cast<std::uint64_t>(key));
    }
  }
  EXPECT_EQ(table_->bytes(), 2100 * kPlaceBytes);
}

TEST_F(MetadataTableTest, Entries_StayWhereTheyAreUntilTheyAreWritten) {
  hold(0);
  std::vector<MetadataTable::Entry*> given;
  for (int key = 0; key < 5000; ++key) given.push_back(&add(key));
  for (int key = 0; key < 5000; ++key) ASSERT_EQ(find(key), given[static_cast<std::size_t>(key)]);
  table_->trim();
  EXPECT_EQ(count(5000), 0);
}

TEST_F(MetadataTableTest, Trim_Bounds_AndKeepsWhatIsUsed) {
  hold(100);
  add(-1);
  for (int key = 0; key < 1000; ++key) {
    add(key);
    ASSERT_NE(find(-1), nullptr);
    table_->trim();
    ASSERT_LE(table_->bytes(), 101 * kPlaceBytes);
  }
  EXPECT_EQ(find(0), nullptr);
  EXPECT_EQ(count(1000), 99);
}

TEST_F(MetadataTableTest, Trim_AllButTheLastWereUsed_DoesNotGoAllTheWayToIt) {
  constexpr int kKeys = 5000;
  hold(kKeys);
  for (int key = 0; key < kKeys; ++key) add(key);
  ASSERT_EQ(count(kKeys), kKeys);
  add(kKeys);
  table_->trim();
  EXPECT_NE(find(kKeys), nullptr);
  EXPECT_EQ(count(kKeys), kKeys - 1);
}

TEST_F(MetadataTableTest, Unwritten_UntilTheNextTrim) {
  hold(10);
  MetadataTable::Entry& changed = add(1);
  EXPECT_FALSE(table_->maybe_unwritten(changed));
  table_->set_unwritten(changed);
  EXPECT_TRUE(table_->maybe_unwritten(changed));
  EXPECT_FALSE(table_->maybe_unwritten(add(2)));
  table_->trim();
  EXPECT_FALSE(table_->maybe_unwritten(*find(1)));
}

TEST_F(MetadataTableTest, WithoutMemoryForAFilter_AnyKeyMayHaveBeenEvicted) {
  hold(0);
  EXPECT_FALSE(table_->may_have_evicted(name(2)));
  add(1).word = 1;
  table_->trim();
  EXPECT_TRUE(table_->may_have_evicted(name(2)));
}

TEST_F(MetadataTableTest, ForgottenKey_IsUnknown_AndOthersStay) {
  for (const int gone : {0, 1, 2}) {
    hold(3);
    for (int key = 0; key < 3; ++key) add(key);
    table_->forget(name(gone));
    table_->forget(name(gone));
    for (int key = 0; key < 3; ++key) EXPECT_EQ(find(key) != nullptr, key != gone);
    add(gone).version = 5;
    EXPECT_EQ(find(gone)->version, 5u);
    EXPECT_EQ(count(3), 3);
  }
}

TEST_F(MetadataTableTest, RandomUse_NeverTellsWhatWasNotWritten) {
  hold(150);
  std::map<int, std::uint64_t> truth;
  Random random(3);
  for (int i = 0; i < 20'000; ++i) {
    const int key = static_cast<int>(random.below(400));
    MetadataTable::Entry* entry = find(key);
    if (entry != nullptr) {
      ASSERT_EQ(entry->version, truth[key]) << "step " << i;
    } else {
      entry = &add(key);
      ASSERT_EQ(entry->version, 0u);
      ASSERT_FALSE(entry->present());
    }
    entry->version = truth[key] = random.next();
    if (random.one_in(7)) {
      table_->forget(name(key));
      ASSERT_EQ(find(key), nullptr) << "step " << i;
    }
    if (random.one_in(5)) table_->trim();
  }
}

}  // namespace
}  // namespace cairn::kv::test
