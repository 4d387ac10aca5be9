// Data set aside, and what the next life of the directory knows of the last.
#include "kv/cluster/identity/quarantine.h"

#include <cerrno>

#include "tests/kv/cluster/identity/directory.h"

namespace cairn::kv {
namespace {

class Quarantine_Directory : public Identity_Directory {};

/// The life of a directory that belonged to a cluster.
FormerLife life_of(const Identity& me) {
  FormerLife life;
  life.founding = me.founding();
  life.record = first_cluster_record(me.founding());
  life.why = "wal/wal-1 at 4096: bad record";
  life.wall_ms = 1'700'000'000'000;
  return life;
}

TEST_F(Quarantine_Directory, SetAside_MovesAllOfIt_AndANewLifeRemembersItsCluster) {
  Identity me = started();
  ASSERT_TRUE(me.record_founding(record_with(me.incarnation())));
  ASSERT_TRUE(disk_.create_directories(kDir + "/wal"));
  ASSERT_TRUE(disk_.open(kDir + "/recovered-batches", wal::OpenMode::kCreate));
  EXPECT_EQ(set_aside_if_marked(disk_, kDir).value(), "") << "nobody asked for it";
  EXPECT_FALSE(read_former_life(disk_, kDir)->has_value());
  ASSERT_TRUE(mark_for_setting_aside(disk_, kDir, life_of(me)));
  EXPECT_TRUE(is_marked_for_setting_aside(disk_, kDir).value());
  EXPECT_EQ(set_aside_if_marked(disk_, kDir).value(), kDir + "/quarantine/1");
  EXPECT_FALSE(is_marked_for_setting_aside(disk_, kDir).value());
  EXPECT_TRUE(disk_.exists(kDir + "/quarantine/1/wal").value());
  EXPECT_FALSE(disk_.exists(kDir + "/recovered-batches").value()) << "it counts the old log";
  const auto note = disk_.image().files.at(kDir + "/quarantine/1/note");
  EXPECT_NE(note.find("wal/wal-1 at 4096: bad record"), std::string::npos) << note;
  EXPECT_NE(note.find("2023-11-14T22:13:20Z"), std::string::npos) << note;
  const Identity fresh = started();
  EXPECT_NE(fresh.incarnation(), me.incarnation());
  EXPECT_FALSE(fresh.founded());
  const auto former = read_former_life(disk_, kDir);
  ASSERT_TRUE(former && former->has_value());
  EXPECT_EQ((*former)->founding, me.founding());
  EXPECT_EQ((*former)->record, first_cluster_record(me.founding()));
  EXPECT_EQ((*former)->folder, 1u);
}

TEST_F(Quarantine_Directory, SetAside_KeepsTheNewestFolders) {
  Identity me = started();
  ASSERT_TRUE(me.record_founding(record_with(me.incarnation())));
  for (std::uint64_t life = 1; life <= kQuarantinesKept + 2; ++life) {
    ASSERT_TRUE(disk_.create_directories(kDir + "/wal"));
    ASSERT_TRUE(disk_.open(kDir + "/wal/segment", wal::OpenMode::kCreate));
    ASSERT_TRUE(mark_for_setting_aside(disk_, kDir, life_of(me)));
    const std::string folder = kDir + "/quarantine/" + std::to_string(life);
    EXPECT_EQ(set_aside_if_marked(disk_, kDir).value(), folder);
    EXPECT_TRUE(disk_.exists(folder + "/wal/segment").value());
  }
  EXPECT_EQ(quarantines(disk_, kDir), kQuarantinesKept);
  EXPECT_FALSE(disk_.exists(kDir + "/quarantine/2").value());
  EXPECT_TRUE(disk_.exists(kDir + "/quarantine/3/wal/segment").value());
}

TEST_F(Quarantine_Directory, SetAside_OnAFullDisk_MovesAllTheSame_AndTheNewLifeBeginsWithSpace) {
  Identity me = started();
  ASSERT_TRUE(me.record_founding(record_with(me.incarnation())));
  ASSERT_TRUE(disk_.create_directories(kDir + "/wal"));
  ASSERT_TRUE(mark_for_setting_aside(disk_, kDir, life_of(me)));
  disk_.set_capacity(disk_.used_bytes());
  EXPECT_EQ(set_aside_if_marked(disk_, kDir).value(), kDir + "/quarantine/1");
  EXPECT_FALSE(is_marked_for_setting_aside(disk_, kDir).value());
  disk_.set_capacity(disk_.used_bytes());  // nor is there what the mark took
  const auto refused = start();
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::kDiskFull);
  disk_.set_capacity(0);
  const Identity fresh = started();
  EXPECT_NE(fresh.incarnation(), me.incarnation());
  EXPECT_FALSE(fresh.founded());
  EXPECT_TRUE(read_former_life(disk_, kDir)->has_value());
}

TEST_F(Quarantine_Directory, SetAside_CutAtEachChange_EndsInANewLifeThatMustNotFound) {
  for (std::uint64_t kth = 1; kth < 60; ++kth) {
    disk_.load({});
    Identity me = started();
    ASSERT_TRUE(me.record_founding(record_with(me.incarnation())));
    disk_.fail_changes(kth, EIO);
    const bool marked = mark_for_setting_aside(disk_, kDir, life_of(me)).has_value();
    const bool done = marked && set_aside_if_marked(disk_, kDir).has_value();
    cut_power(kth);
    disk_.clear_faults();
    ASSERT_TRUE(set_aside_if_marked(disk_, kDir)) << "goes on after the crash, " << kth;
    const Identity after = started();
    EXPECT_EQ(after.incarnation() == me.incarnation(), after.founded()) << kth;
    if (marked) {
      EXPECT_FALSE(after.founded()) << kth;
    }
    if (!after.founded()) {
      EXPECT_TRUE(read_former_life(disk_, kDir)->has_value()) << kth;
    }
    if (done) break;
  }
}

/// A life that was in the cluster with nodes 2 and 3, and had a log.
class Quarantine_Damaged : public Quarantine_Directory {
 protected:
  void SetUp() override {
    Identity me = started();
    was_ = record_with(me.incarnation());
    ASSERT_TRUE(me.record_founding(was_));
    ASSERT_TRUE(me.record_peer(2, {22, 5, 55}));
    changed_ = first_cluster_record(was_);
    changed_.epoch = 4;
    ASSERT_TRUE(me.record_cluster(changed_, 0));
    ASSERT_TRUE(disk_.create_directories(kDir + "/wal"));
  }
  void damage(const std::string& file) { disk_.flip_bit(kDir + "/" + file, 40, 1); }

  net::FoundingRecord was_;
  ClusterRecord changed_;
};

TEST_F(Quarantine_Damaged, IdentityUnreadable_TheOthersAreKnownFromTheRecord) {
  damage("identity");
  const Identity::Remains left = Identity::remains(disk_, kDir);
  EXPECT_EQ(left.founding.cluster_id, 0u);
  EXPECT_EQ(left.record, changed_);
  EXPECT_TRUE(left.has_data);
}

TEST_F(Quarantine_Damaged, RecordUnreadable_TheFoundersAreKnown) {
  damage("cluster");
  damage("peers");
  const Identity::Remains left = Identity::remains(disk_, kDir);
  EXPECT_EQ(left.founding, was_);
  EXPECT_EQ(left.record.epoch, 0u);
}

TEST_F(Quarantine_Damaged, NothingReadable_TheNewLifeStillKnowsThatThereWasOne) {
  damage("identity");
  damage("cluster");
  const Identity::Remains left = Identity::remains(disk_, kDir);
  ASSERT_TRUE(mark_for_setting_aside(disk_, kDir, {left.founding, left.record, "identity: bad"}));
  ASSERT_EQ(set_aside_if_marked(disk_, kDir).value(), kDir + "/quarantine/1");
  EXPECT_FALSE(started().founded());
  const auto former = read_former_life(disk_, kDir);
  ASSERT_TRUE(former && former->has_value());
  EXPECT_EQ((*former)->why, "identity: bad");
  EXPECT_EQ((*former)->founding.cluster_id, 0u);
  damage("former");
  const auto unread = read_former_life(disk_, kDir);
  ASSERT_TRUE(unread && unread->has_value()) << "else it would found a cluster";
  EXPECT_EQ((*unread)->why.rfind("former:", 0), 0u);
}

TEST_F(Quarantine_Damaged, MarkUnreadable_IsAMarkAllTheSame) {
  for (const bool memory_too : {false, true}) {
    SetUp();
    ASSERT_TRUE(mark_for_setting_aside(disk_, kDir, {was_, changed_, "rot"}));
    damage("set-aside");
    if (memory_too) damage("former");
    EXPECT_EQ(set_aside_if_marked(disk_, kDir).value(),
              kDir + "/quarantine/" + (memory_too ? "2" : "1"));
    EXPECT_FALSE(disk_.exists(kDir + "/identity").value());
    EXPECT_FALSE(is_marked_for_setting_aside(disk_, kDir).value());
  }
}

TEST_F(Quarantine_Directory, NeverFounded_HasNothingToLose) {
  (void)started();
  disk_.flip_bit(kDir + "/identity", 40, 1);
  EXPECT_FALSE(Identity::remains(disk_, kDir).has_data);
  ASSERT_TRUE(set_identity_aside(disk_, kDir, "identity: bad", 0));
  EXPECT_EQ(started().boot(), 1u);
  EXPECT_FALSE(read_former_life(disk_, kDir)->has_value()) << "it may found a cluster";
}

TEST_F(Quarantine_Directory, Mark_KeepsItsBytes) {
  const auto founding = record_with(started().incarnation());
  ASSERT_TRUE(mark_for_setting_aside(disk_, kDir, {founding, {}, "w", 7, 0}));
  EXPECT_EQ(payload_hex("set-aside"), "0100000000000000070000000000000001000000775f000000" +
                                          encode_hex(encode_founding_record(founding)) +
                                          "00000000");
}

}  // namespace
}  // namespace cairn::kv
