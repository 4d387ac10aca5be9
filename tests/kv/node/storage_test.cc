// The directory, the storage and the disk watch, without a node around them.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "kv/node/hosting/disk/disk_monitor.h"
#include "kv/node/hosting/disk/node_directory.h"
#include "kv/node/hosting/disk/recovery.h"
#include "tests/kv/node/bench.h"

namespace cairn::kv {
namespace {

class NodeDirectoryTest : public test::Bench {
 protected:
  void SetUp() override {
    ASSERT_TRUE(directory.lock());
    ASSERT_TRUE(directory.open_identity());
  }

  NodeDirectory directory{life, runtime};
};

TEST_F(NodeDirectoryTest, HasOneOwnerAtATime) {
  NodeDirectory second(life, runtime);
  EXPECT_EQ(second.lock().error().code, Errc::kLocked);
  directory.unlock();
  EXPECT_TRUE(second.lock());
}

TEST_F(NodeDirectoryTest, ChangesBuildOnEachOtherAndCountOnceDurable) {
  test::Told<void> told;
  for (const NodeNumber peer : {2u, 3u})
    directory.change_identity(
        [peer](Identity& identity) {
          return identity.record_peer(peer, {7, 1, 3});
        },
        told.callback());
  EXPECT_TRUE(directory.identity().peers().empty());
  pass();
  EXPECT_EQ(told.times, 2);
  EXPECT_EQ(directory.identity().peers().size(), 2u);
}

TEST_F(NodeDirectoryTest, AChangeThatCannotBeWrittenFencesTheNode) {
  test::Told<void> told;
  directory.change_identity([](Identity&) { return Error(Errc::kIo); }, told.callback());
  pass();
  EXPECT_EQ(told.code(), Errc::kIo);
  EXPECT_TRUE(life.withdrawn());
}

class NodeStorageTest : public test::Bench {
 protected:
  void SetUp() override {
    ASSERT_TRUE(machine.files.create_directories("data"));
    storage.connect({[](const std::vector<ApplyResult>&) {}, [this] { events += "earlier "; },
                     [] {}, [this](const std::string&) { events += "damaged "; }});
    ASSERT_TRUE(storage.open_log(7));
    ASSERT_TRUE(storage.open_engine(7, kNewestLevel));
    life.begin_running();
  }

  std::string events;
  DiskGuard disk{machine.options.segment_bytes};
  const PartitionMap map = PartitionMap::founding(1, {});
  NodeStorage storage{life, runtime, map, disk};
};

TEST_F(NodeStorageTest, EarlierWritersCommitFirst) {
  storage.wal().set_hard_state(1, {3, 1, 0});
  storage.commit_log([this] { events += "durable "; });
  pass(100);
  EXPECT_EQ(events, "earlier durable ");
}

TEST_F(NodeStorageTest, EachKindOfFailedReadHasItsConsequence) {
  storage.log_read_failed(make_error_code(boost::system::errc::no_space_on_device));
  storage.log_read_failed(wal::WalError::kCorrupt);
  EXPECT_EQ(events, "damaged ");
  EXPECT_TRUE(life.works());
  storage.log_read_failed(make_error_code(boost::system::errc::io_error));
  EXPECT_FALSE(life.works());
}

TEST_F(NodeStorageTest, AMeasuredFullDiskStopsSnapshots) {
  DiskMonitor watch(life, runtime, disk, storage);
  machine.space.free = 1000;
  EXPECT_TRUE(storage.has_room(1, 5000));
  watch.look();
  pass();
  EXPECT_TRUE(disk.low());
  EXPECT_FALSE(storage.has_room(1, 5000));
}

TEST_F(NodeStorageTest, OnlyASnapshotMayPutTheEngineAheadOfTheLog) {
  EngineGroup state;
  state.group = 1;
  state.config.voters = {1};
  state.applied = 50;
  state.applied_term = 4;
  Revision newest = 0;
  EXPECT_EQ(restore_group(storage.wal(), state, nullptr, map, newest).error().code, Errc::kCorrupt);
  state.installed_index = 50;
  const auto restored = restore_group(storage.wal(), state, nullptr, map, newest);
  ASSERT_TRUE(restored);
  EXPECT_EQ(restored->start_index, 50u);
  EXPECT_EQ(restored->hard_state.term, 4u);
}

}  // namespace
}  // namespace cairn::kv
