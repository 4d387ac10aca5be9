#include "kv/cluster/identity/identity.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <string>

#include "kv/cluster/identity/last_policy.h"
#include "tests/kv/cluster/identity/directory.h"

namespace cairn::kv {
namespace {

TEST_F(Identity_Directory, FirstStart_DrawsAnIncarnation) {
  const Identity me = started();
  EXPECT_NE(me.incarnation(), 0u);
  EXPECT_EQ(me.boot(), 1u);
  EXPECT_NE(me.nonce(), 0u);
  EXPECT_EQ(me.boots(), (std::vector<net::BootNonce>{{me.boot(), me.nonce()}}));
  EXPECT_FALSE(me.founded());
}

TEST_F(Identity_Directory, EachStart_IsANewBootOfTheSameIncarnation) {
  const Identity first = started();
  cut_power();
  const Identity second = started();
  EXPECT_EQ(second.incarnation(), first.incarnation());
  EXPECT_EQ(second.boot(), 2u);
  EXPECT_NE(second.nonce(), first.nonce());
  EXPECT_EQ(second.boots().front(), first.boots().front());
}

TEST_F(Identity_Directory, TheLastThousandBoots_AreKept) {
  for (int i = 0; i < 1'003; ++i) ASSERT_TRUE(start().has_value());
  const Identity me = started();
  EXPECT_EQ(me.boot(), 1'004u);
  ASSERT_EQ(me.boots().size(), kBootsKept);
  EXPECT_EQ(me.boots().front().boot, 5u);
  EXPECT_EQ(me.boots().back().boot, 1'004u);
}

TEST_F(Identity_Directory, RandomZero_IsNotTakenForNone) {
  const Identity me = Identity::open(disk_, kDir, kNode, [] { return 0; }).value();
  EXPECT_NE(me.incarnation(), 0u);
  EXPECT_NE(me.nonce(), 0u);
}

TEST_F(Identity_Directory, Founding_OutlivesAPowerCut) {
  Identity me = started();
  const auto record = record_with(me.incarnation());
  ASSERT_TRUE(me.record_founding(record).has_value());
  EXPECT_TRUE(me.founded());
  cut_power();
  EXPECT_EQ(started().founding(), record);
  disk_.flip_bit(kDir + "/identity", 40, 1);
  EXPECT_EQ(founding_of(Identity::remains(disk_, kDir).record), record) << "it is there twice";
}

TEST_F(Identity_Directory, LevelThatThisVersionLacks_StopsItBeforeItChangesAnything) {
  ASSERT_TRUE(started().record_level(kNewestLevel).has_value());
  cut_power();
  Identity me = started();
  EXPECT_FALSE(me.lacks_level(kNewestLevel));
  ASSERT_TRUE(me.record_level(kNewestLevel + 1).has_value());
  const auto before = disk_.image().files;
  EXPECT_EQ(start_error(), Errc::kNewerFormat);
  EXPECT_EQ(disk_.image().files, before);
}

TEST_F(Identity_Directory, Founding_HappensOnce) {
  Identity me = started();
  const auto record = record_with(me.incarnation());
  ASSERT_TRUE(me.record_founding(record).has_value());
  EXPECT_TRUE(me.record_founding(record).has_value());
  EXPECT_EQ(me.record_founding(record_with(77)).error().code, Errc::kForeign);
  auto untrue = record;
  ++untrue.cluster_id;
  EXPECT_EQ(me.record_founding(untrue).error().code, Errc::kBadRequest);
}

TEST_F(Identity_Directory, Peers_OutliveAPowerCut) {
  Identity me = started();
  ASSERT_TRUE(me.record_peer(2, {22, 5, 55}).has_value());
  ASSERT_TRUE(me.record_peer(3, {33, 1, 11}).has_value());
  ASSERT_TRUE(me.record_peer(2, {22, 6, 66}).has_value());
  cut_power();
  const std::map<std::uint64_t, PeerTriple> expected = {{2, {22, 6, 66}}, {3, {33, 1, 11}}};
  EXPECT_EQ(started().peers(), expected);
}

TEST_F(Identity_Directory, KnownPeer_CostsNoWrite) {
  Identity me = started();
  ASSERT_TRUE(me.record_peer(2, {22, 5, 55}).has_value());
  const auto before = disk_.changes();
  ASSERT_TRUE(me.record_peer(2, {22, 5, 55}).has_value());
  EXPECT_EQ(disk_.changes(), before);
}

TEST_F(Identity_Directory, OtherNodesDirectory_IsForeign) {
  (void)started();
  EXPECT_EQ(start_error(2), Errc::kForeign);
  EXPECT_EQ(started().boot(), 2u) << "the refused start left no trace";
}

TEST_F(Identity_Directory, EveryBitFlipped_IsSeen) {
  Identity me = started();
  ASSERT_TRUE(me.record_founding(record_with(me.incarnation())).has_value());
  ASSERT_TRUE(me.record_peer(2, {22, 5, 55}).has_value());
  const auto whole = disk_.image();
  for (const std::string file : {"identity", "peers"}) {
    const std::string path = kDir + "/" + file;
    const std::size_t size = disk_.read_file(path).size();
    for (std::size_t at = 0; at < size; ++at) {
      disk_.load(whole);
      disk_.flip_bit(path, at, at % 8);
      const auto result = start();
      ASSERT_FALSE(result.has_value()) << file << " byte " << at;
      EXPECT_EQ(result.error().code, Errc::kCorrupt);
      EXPECT_EQ(result.error().detail.rfind(file + ":", 0), 0u) << result.error().detail;
    }
    for (std::size_t cut = 0; cut < size; ++cut) {
      disk_.load(whole);
      disk_.resize_file(path, cut);
      EXPECT_EQ(start_error(), Errc::kCorrupt) << file << " cut at " << cut;
    }
    disk_.load(whole);
    disk_.resize_file(path, 3u << 20);
    EXPECT_EQ(start_error(), Errc::kCorrupt);
  }
}

TEST_F(Identity_Directory, NewerFormat_IsSaidSo) {
  (void)started();
  // As version 4 would have sealed it: magic, kind 1, version 4, no payload.
  std::string bytes("cairn-id\x01\0\x04\0\0\0\0\0\0\0\0\0\0\0\0\0", 24);
  const std::uint64_t seal = hash_bytes({}, {.id = kHashXxh3, .seed = hash_bytes(bytes, {})});
  for (int i = 0; i < 8; ++i) bytes.push_back(static_cast<char>(seal >> (8 * i)));
  disk_.overwrite(kDir + "/identity", 0, bytes);
  disk_.resize_file(kDir + "/identity", bytes.size());
  EXPECT_EQ(start_error(), Errc::kNewerFormat);
}

// These bytes lie in directories: they may never change under their version.
const char kVersion1[] =
    "cairn-id"
    "\x01\0\x01\0\0\0\0\0"              // kind, version, zero
    "\x28\0\0\0\0\0\0\0"                // payload bytes
    "\x35\xB0\xF0\xD9\x19\xC8\xA3\xBD"  // checksum
    "\x01\0\0\0\0\0\0\0"                // node
    "\xE8\x03\0\0\0\0\0\0"              // incarnation
    "\x01\0\0\0"                        // boots
    "\x01\0\0\0\0\0\0\0\xD0\x07\0\0\0\0\0\0"
    "\0\0\0\0";  // bytes of the founding record

TEST_F(Identity_Directory, Version1_IsStillRead) {
  (void)started();
  const std::string old(kVersion1, sizeof kVersion1 - 1);
  disk_.overwrite(kDir + "/identity", 0, old);
  disk_.resize_file(kDir + "/identity", old.size());
  const Identity me = started();
  EXPECT_EQ(me.incarnation(), 1'000u);
  EXPECT_EQ(me.boot(), 2u);
  EXPECT_FALSE(me.has_log()) << "nobody noted it then";
}

TEST_F(Identity_Directory, Version2_IsThis) {
  (void)started();
  const char expected[] =
      "cairn-id"
      "\x01\0\x02\0\0\0\0\0"
      "\x29\0\0\0\0\0\0\0"
      "\x36\x8E\x36\x5E\x9C\xC8\x09\x11"
      "\x01\0\0\0\0\0\0\0"
      "\xE8\x03\0\0\0\0\0\0"
      "\x01\0\0\0"
      "\x01\0\0\0\0\0\0\0\xD0\x07\0\0\0\0\0\0"
      "\0\0\0\0"
      "\0";  // whether it has a log
  EXPECT_EQ(disk_.read_file(kDir + "/identity"), std::string(expected, sizeof expected - 1));
}

TEST_F(Identity_Directory, HavingALog_IsKeptByAllThatIsWrittenLater) {
  Identity me = started();
  ASSERT_TRUE(me.record_founding(record_with(me.incarnation())).has_value());
  EXPECT_FALSE(me.has_log());
  ASSERT_TRUE(me.record_log().has_value());
  cut_power();
  EXPECT_TRUE(started().has_log());
  EXPECT_TRUE(started().has_log());
}

TEST_F(Identity_Directory, LostIdentityBesidePeers_IsCorrupt) {
  Identity me = started();
  ASSERT_TRUE(me.record_peer(2, {22, 5, 55}).has_value());
  ASSERT_TRUE(disk_.remove(kDir + "/identity").has_value());
  EXPECT_EQ(start_error(), Errc::kCorrupt);
}

TEST_F(Identity_Directory, PeersOfAnotherIncarnation_AreCorrupt) {
  Identity me = started();
  ASSERT_TRUE(me.record_peer(2, {22, 5, 55}).has_value());
  const std::string peers = disk_.read_file(kDir + "/peers");
  disk_.load({});
  (void)started();
  ASSERT_TRUE(disk_.open(kDir + "/peers", wal::OpenMode::kCreate).has_value());
  disk_.overwrite(kDir + "/peers", 0, peers);
  EXPECT_EQ(start_error(), Errc::kCorrupt);
}

TEST_F(Identity_Directory, FullDisk_HealsByItself) {
  Identity me = started();
  disk_.set_capacity(disk_.used_bytes() + 10);
  EXPECT_EQ(me.record_peer(2, {22, 5, 55}).error().code, Errc::kDiskFull);
  EXPECT_TRUE(me.peers().empty());
  disk_.set_capacity(0);
  EXPECT_TRUE(me.record_peer(2, {22, 5, 55}).has_value());
}

TEST_F(Identity_Directory, FailedSync_IsNeverTriedAgain) {
  Identity me = started();
  disk_.fail(wal::MemoryFileSystem::Call::kSync, 1, EIO);
  EXPECT_EQ(me.record_peer(2, {22, 5, 55}).error().code, Errc::kIo);
  const auto before = disk_.changes();
  EXPECT_EQ(me.record_peer(2, {22, 5, 55}).error().code, Errc::kIo);
  EXPECT_EQ(disk_.changes(), before);
}

/// What this directory has promised to somebody: none of it may be gone after a crash.
struct Promised {
  std::optional<std::uint64_t> incarnation;
  std::vector<net::BootNonce> boots;
  net::FoundingRecord founding;
  std::map<std::uint64_t, PeerTriple> peers;

  void note(const Identity& me) {
    incarnation = me.incarnation();
    if (boots.empty() || boots.back() != me.boots().back()) boots.push_back(me.boots().back());
    founding = me.founding();
    peers = me.peers();
  }
  void expect_kept(const Identity& me) const {
    if (incarnation) {
      EXPECT_EQ(me.incarnation(), *incarnation);
    }
    for (const net::BootNonce& boot : boots) {
      EXPECT_GT(me.boot(), boot.boot);
      EXPECT_EQ(std::count(me.boots().begin(), me.boots().end(), boot), 1) << boot.boot;
    }
    if (founding.cluster_id != 0) {
      EXPECT_EQ(me.founding(), founding);
    }
    for (const auto& [node, triple] : peers) {
      const auto kept = me.peers().find(node);
      ASSERT_NE(kept, me.peers().end());
      EXPECT_GE(kept->second.boot, triple.boot);
    }
  }
};

class Identity_Crash : public Identity_Directory {
 protected:
  /// A life of two starts, ended by the first failure.
  void live(Promised& promised) {
    for (std::uint64_t peer_boot : {1, 3}) {
      auto me = start();
      if (!me) return;
      promised.note(*me);
      if (!me->record_peer(2, {22, peer_boot, 100})) return;
      promised.note(*me);
      if (!me->record_founding(record_with(me->incarnation()))) return;
      promised.note(*me);
      if (!me->record_peer(2, {22, peer_boot + 1, 200})) return;
      promised.note(*me);
    }
    survived_ = true;
  }

  void crash_and_look(std::uint64_t kth, wal::MemoryFileSystem::Crash mode, std::uint64_t seed) {
    SCOPED_TRACE("change " + std::to_string(kth) + " mode " +
                 std::to_string(static_cast<int>(mode)) + " seed " + std::to_string(seed));
    disk_.load({});
    disk_.fail_changes(kth, EIO);
    Promised promised;
    live(promised);
    disk_.clear_faults();
    disk_.crash(mode, seed);
    const auto after = start();
    ASSERT_TRUE(after.has_value()) << after.error().message();
    promised.expect_kept(*after);
  }

  bool survived_ = false;
};

TEST_F(Identity_Crash, AtEveryChangeOfTheDisk_NothingPromisedIsLost) {
  using Crash = wal::MemoryFileSystem::Crash;
  std::uint64_t kth = 1;
  for (; !survived_; ++kth) {
    ASSERT_LT(kth, 200u);
    crash_and_look(kth, Crash::kLoseUnsynced, 0);
    crash_and_look(kth, Crash::kKeepAll, 0);
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
      crash_and_look(kth, Crash::kRandom, seed);
      crash_and_look(kth, Crash::kRandomTorn, seed);
    }
    if (HasFailure()) return;
  }
  EXPECT_GT(kth, 30u) << "the life has that many changes";
}

TEST_F(Identity_Directory, ClusterRecord_IsKept_OnlyNewerOnes) {
  Identity me = started();
  const auto founding = record_with(me.incarnation());
  ClusterRecord record = first_cluster_record(founding);
  record.epoch = 4;
  EXPECT_EQ(me.record_cluster(record, 0).error().code, Errc::kForeign) << "not founded yet";
  ASSERT_TRUE(me.record_founding(founding));
  ASSERT_TRUE(me.record_cluster(record, 3));
  cut_power();
  Identity again = started();
  EXPECT_EQ(again.cluster(), record);
  EXPECT_EQ(again.generation(), 3u);
  ClusterRecord older = record;
  older.epoch = 3;
  ASSERT_TRUE(again.record_cluster(older, 0));
  EXPECT_EQ(again.cluster().epoch, 4u);
  ClusterRecord foreign = record;
  foreign.epoch = 9;
  foreign.cluster_id += 1;
  EXPECT_EQ(again.record_cluster(foreign, 0).error().code, Errc::kForeign);
}

TEST_F(Identity_Directory, Join_CutAtEachChange_IsWholeOrNotAtAll) {
  for (std::uint64_t kth = 1; kth < 60; ++kth) {
    disk_.load({});
    Identity me = started();
    const auto founding = record_with(12'345);  // another incarnation's: this one comes back
    ClusterRecord record = first_cluster_record(founding);
    record.epoch = 5;
    disk_.fail_changes(kth, EIO);
    const bool done = me.record_joining(founding, record, 5).has_value();
    cut_power(kth);
    disk_.clear_faults();
    const Identity again = started();
    EXPECT_EQ(again.founded(), again.cluster().epoch == 5) << kth;
    if (done) {
      EXPECT_TRUE(again.founded());
      break;
    }
  }
}

TEST_F(Identity_Directory, PeersClusterAndAccess_KeepTheirBytes) {
  Identity me = started();
  ASSERT_TRUE(me.record_founding(record_with(me.incarnation())));
  ASSERT_TRUE(me.record_peer(2, {22, 5, 55}));
  EXPECT_EQ(payload_hex("peers"),
            "e80300000000000001000000"
            "0200000000000000160000000000000005000000000000003700000000000000");
  ClusterRecord record = first_cluster_record(me.founding());
  record.epoch = 4;
  ASSERT_TRUE(me.record_cluster(record, 3));
  EXPECT_EQ(payload_hex("cluster").substr(0, 24), "e80300000000000003000000");
  EXPECT_EQ(payload_hex("cluster").substr(32), encode_hex(encode_cluster_record(record)));
  ASSERT_TRUE(write_last_policy(disk_, kDir, {7, "p"}));
  EXPECT_EQ(payload_hex("access"), "07000000000000000100000070");
}

}  // namespace
}  // namespace cairn::kv
