// A backup goes on while the replicas that it reads move to other nodes.
#include "tests/kv/offline/disk_tools.h"
#include "tests/kv/resharding/resharding.h"

namespace cairn::kv::sim {
namespace {

using Piece = std::optional<std::string>;

/// Node 3 is added, and `pause` after that a backup begins. Its reader waits until the replicas
/// have moved, once it has got `pieces_before` pieces.
void back_up_while_replicas_move(std::uint32_t partitions, Time pause, int pieces_before) {
  SCOPED_TRACE(std::to_string(partitions) + " partitions, " + std::to_string(pause.count()));
  ReshardStory s(1, partitions, 2, [](Options& options) { options.replicas = 1; });
  s.put_many(1, 0, 30);
  const std::uint64_t epoch = s.world.node(1).cluster().epoch;
  ASSERT_TRUE(s.world.start(s.world.add_node()) && s.change(1, adding(3)));
  s.world.run_for(pause);
  const auto handle = s.finish(s.world.call<std::uint64_t>(
      1, [](Node& node, Callback<std::uint64_t> done) { node.backup(std::move(done)); }));
  std::string bytes;
  for (int pieces = 0;; ++pieces) {
    if (pieces == pieces_before && s.settled(epoch + 1)) s.world.run_for(seconds{3});
    const auto piece = s.finish(s.world.call<Piece>(1, [&](Node& node, Callback<Piece> done) {
      node.backup_next(handle.value(), std::move(done));
    }));
    ASSERT_TRUE(piece) << piece.error().message();
    if (!*piece) break;
    bytes += **piece;
  }
  ASSERT_TRUE(
      s.world.disk(1).open("b", wal::OpenMode::kCreateTruncate).value()->write_at(0, bytes));
  EXPECT_EQ(BackupFile::open(s.world.disk(1), "b").value().check(nullptr).value().items, 30U);
}

TEST(BackupOfMovingReplicas, ReplicasRetireAtAnyMoment_ItHasEveryKey) {
  for (int ms = 0; ms < 1000; ms += 100)
    back_up_while_replicas_move(9, milliseconds{ms}, 1 + ms / 100 % 3);
}

}  // namespace
}  // namespace cairn::kv::sim
