// A toy table is added to the schema, and nothing else. Restarts, snapshots, hashes, sessions and
// feature levels must then work for it.
#include <gmock/gmock.h>

#include <map>
#include <stdexcept>

#include "kv/command/util/bytes.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/schema.h"
#include "kv/engine/open.h"
#include "kv/engine/snapshot/snapshot_chunk.h"
#include "tests/kv/engine/fixture.h"

namespace cairn::kv::test {
namespace {

constexpr Space kGuestSpace{200};
constexpr std::uint64_t kStayMs = 1000;

/// Guests check in by name and leave a second later. The answer's version is the number present.
class Guests final : public Table {
 public:
  explicit Guests(Group& group) : hash_(group.hash), prefix_(group.prefix(kGuestSpace)) {}

  EngineResult<void> load(const Database& database, std::uint32_t /*count*/) override {
    Cursor cursor(database, prefix_, nullptr, false);
    for (; cursor.valid(); cursor.next()) departures_.emplace(cursor.key(), cursor.value());
    return cursor.status();
  }

  EngineResult<Answer> apply(Applying& entry) override {
    if (!entry.is_for(kGuestSpace)) return entry.pass_on();
    const std::string& name = entry.command.record;
    std::string departure;
    append_le(departure, entry.now_ms + kStayMs);
    if (!departures_.emplace(name, departure).second) return refused_with(Errc::kRevisionMismatch);
    hash_whole_record({kGuestSpace, name, departure}, hash_);
    entry.changes.put_record(prefix_ + name, departure);
    Answer answer = entry.applied();
    answer.version = count();
    return answer;
  }

  void expire(Applying& entry) override {
    if (departures_.empty()) return;
    const auto& [name, departure] = *departures_.begin();
    if (ByteReader(departure).le<std::uint64_t>() > entry.now_ms) return;
    hash_whole_record({kGuestSpace, name, departure}, hash_);
    entry.changes.remove_record(prefix_ + name);
    departures_.erase(departures_.begin());
  }

  std::uint32_t count() const override { return static_cast<std::uint32_t>(departures_.size()); }

 private:
  StateHash& hash_;
  const std::string prefix_;
  std::map<std::string, std::string> departures_;
};

TableType guests_table() {
  return {.first_space = kGuestSpace,
          .last_space = kGuestSpace,
          .since = kNewestLevel,
          .make = make_table<Guests>,
          .accepts = [](const TableRecord& record) { return record.value.size() == 8; },
          .hash = hash_whole_record};
}

const Schema& schema_with_guests() {
  static const Schema schema = [] {
    std::vector<TableType> tables = Schema::standard().tables();
    tables.push_back(guests_table());
    return Schema(std::move(tables));
  }();
  return schema;
}

Command check_in(std::string name) {
  Command command;
  command.kind = CommandKind::kTable;
  command.table = static_cast<std::uint8_t>(kGuestSpace);
  command.level = kNewestLevel;
  command.record = std::move(name);
  return command;
}

class ToyTableTest : public EngineTest {
 protected:
  ToyTableTest() { open_at("data/engine"); }

  void open_at(const std::string& directory, const Schema& schema = schema_with_guests()) {
    close();
    engine_ = open_engine(disk_, directory, kCluster, kNode, small_options(), {}, nullptr, nullptr,
                          &schema)
                  .value();
    ASSERT_TRUE(engine_->create_group(kGroup, three_voters(), kEpoch));
  }

  /// Returns the rolling hash, which must be what the records add up to.
  StateBuckets checked_hash() {
    const auto view = engine_->state_view(kGroup).value();
    StateView::Count counted;
    EXPECT_TRUE(view->count(counted, 1u << 20));
    EXPECT_EQ(counted.buckets, view->buckets());
    return view->buckets();
  }
};

TEST_F(ToyTableTest, ItsCommands_WaitForItsLevel) {
  EXPECT_EQ(run(check_in("ada")).error, Errc::kUpgradePending);
  EXPECT_EQ(run_in_batch_with({raise_level(), check_in("ada")}).version, 1u);
  Command astray = check_in("bob");
  ++astray.table;
  EXPECT_EQ(run(astray).error, Errc::kBadRequest);
}

TEST_F(ToyTableTest, Records_AreHashed_SurviveARestart_AndExpire) {
  run_batch({raise_level(), put("k", "v")});
  const StateBuckets without = checked_hash();
  run(check_in("ada"));
  EXPECT_NE(checked_hash(), without);
  ASSERT_TRUE(flush());
  open_at("data/engine");
  EXPECT_EQ(run(check_in("ada")).error, Errc::kRevisionMismatch);
  run(remove("absent"), kStayMs);
  EXPECT_EQ(checked_hash(), without);
}

TEST_F(ToyTableTest, SessionsAndIdempotencyKeys_ServeItsCommands) {
  run_batch({raise_level(), open_session(7)});
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(run(with_session(check_in("ada"), 7, 1)).version, 1u);
    EXPECT_EQ(run(with_key(check_in("bob"), "once")).version, 2u);
  }
  EXPECT_EQ(run(with_key(check_in("eve"), "once")).error, Errc::kIdempotencyMismatch);
}

TEST_F(ToyTableTest, Snapshot_CarriesIt_ToAnEngineThatKnowsIt) {
  run_batch({raise_level(), put("k", "v"), check_in("ada"), check_in("bob")});
  const StateBuckets hash = checked_hash();
  const std::string sent = digest();
  raft::SnapshotMeta meta;
  const auto chunks = chunks_of(*engine_, kGroup, 64, &meta);
  open_at("data/stranger", Schema::standard());
  EXPECT_EQ(install_chunks(*engine_, meta, chunks), EngineError::kBadChunk);
  open_at("data/follower");
  ASSERT_FALSE(install_chunks(*engine_, meta, chunks));
  EXPECT_EQ(digest(), sent);
  EXPECT_EQ(checked_hash(), hash);
  EXPECT_EQ(run(check_in("eve")).version, 3u);
}

TEST(SchemaTest, RecordsBelowTheirLevel_OrMalformed_AreRefused) {
  const std::string key = static_cast<char>(kGuestSpace) + std::string("ada");
  EXPECT_TRUE(schema_with_guests().accepts(kNewestLevel, key, "8 bytes."));
  EXPECT_FALSE(schema_with_guests().accepts(kFirstLevel, key, "8 bytes."));
  EXPECT_FALSE(schema_with_guests().accepts(kNewestLevel, key, "short"));
}

TEST(SchemaTest, TablesThatOverlap_OrAreIncomplete_AreRefused) {
  std::vector<TableType> tables{guests_table(), guests_table()};
  EXPECT_THROW(Schema{tables}, std::logic_error);
  tables.pop_back();
  tables.front().hash = nullptr;
  EXPECT_THROW(Schema{tables}, std::logic_error);
}

}  // namespace
}  // namespace cairn::kv::test
