// The log's thread and the background thread use the same directory at the same time.
#include "wal/segment_store.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "tests/kv/store/hanging_disk.h"
#include "tests/wal/page_cache.h"
#include "wal/manual_executor.h"
#include "wal/memory_file_system.h"

namespace cairn::wal::test {
namespace {

TEST(Spares, NextSpareIsMade_WhileTheSpareOfTheLastRunIsWritten_AndTakesAnotherName) {
  WalOptions options;
  options.segment_bytes = 4096;
  options.spare_segments = 1;
  for (int number = 1; number <= 4; ++number) {
    SCOPED_TRACE(number);
    MemoryFileSystem left;
    const std::string spare = "log/spare-" + std::to_string(number);
    left.load({.directories = {"log"}, .files = {{spare, std::string(4096, '\0')}}});
    SegmentStore store(left, "log", options);
    ASSERT_TRUE(store.tidy());
    SegmentHeader header;
    header.sequence = 1;
    header.file_bytes = 4096;
    const WriteOutcome outcome = store.bear(header, [&store](File& file) {
      while (store.prepare_spare_step()) continue;  // Another thread does this in the meantime.
      return file.write_at(0, std::string_view("acknowledged"));
    });
    ASSERT_EQ(outcome.kind, WriteOutcome::Kind::kDurable);
    EXPECT_TRUE(left.read_file("log/" + segment_name(1)).starts_with("acknowledged"));
    EXPECT_EQ(left.image().files.size(), 2u) << "there is no new spare";
  }
}

TEST(Appends, ToASegmentThatHasLeftTheCache_ReadOnlyThePageWithRecords) {
  kv::HangingDisk files;
  PageCache cache;
  files.before_write = [&cache](const std::string& path, std::uint64_t from, std::uint64_t to) {
    if (!path.ends_with(kReachedName)) cache.write(from, to);
  };
  WalOptions options;
  options.cluster_id = options.node_id = 1;
  options.segment_bytes = 4u << 20;
  options.spare_segments = 0;
  ManualExecutor home, disk;
  std::uint64_t index = 0;
  for (int life = 0; life < 2; ++life) {  // The second also fills the segment ahead with zeros.
    const auto log = Wal::open(files, "log", options, home, disk, nullptr).value();
    cache = {};
    for (std::size_t bytes = 0; bytes < 9000; bytes += 31) {
      log->append(1, ++index, 1, 1, std::string(bytes, 'x'));
      log->commit([](const Result<void>& done) { EXPECT_TRUE(done); });
      run_until_idle(home, disk);
    }
    EXPECT_EQ(cache.reads, 1);
  }
}

}  // namespace
}  // namespace cairn::wal::test
