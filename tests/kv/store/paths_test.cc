// What a store does when its paths lead elsewhere than to a plain file or to its own directory.
#include <sys/stat.h>

#include <atomic>
#include <fstream>
#include <map>
#include <sstream>

#include "cairn/kv/backup_schedule.h"
#include "cairn/kv/restore.h"
#include "tests/kv/store/support.h"

namespace cairn::kv {
namespace {

namespace fs = std::filesystem;

std::string bytes_of(const fs::path& file) {
  std::ostringstream bytes;
  bytes << std::ifstream(file).rdbuf();
  return bytes.str();
}

std::map<std::string, std::string> files_below(const std::string& dir) {
  std::map<std::string, std::string> files;
  for (const auto& entry : fs::recursive_directory_iterator(dir))
    if (entry.is_regular_file()) files[fs::relative(entry, dir)] = bytes_of(entry);
  return files;
}

class StorePaths : public StoreFixture {
 protected:
  /// Makes the open store flush, compact, add segments, value files and event files, and close.
  void expect_that_it_spares(const std::function<void()>& put_next_in_its_place) {
    Store::open(options("next")).value().put("new", "v").value();
    const auto before = files_below(directory("next"));
    open().put("old", "v").value();
    put_next_in_its_place();
    // These fail once the store has noticed that its directory is gone.
    for (int i = 0; i < 20; ++i) (void)store().put(std::to_string(i), std::string(200'000, 'v'));
    (void)store().compact();
    close();
    EXPECT_TRUE(files_below(directory()) == before);
  }
};

TEST_F(StorePaths, ARenamedStore_WritesIntoItsOwnDirectory) {
  expect_that_it_spares([&] {
    fs::rename(directory(), directory("first"));
    fs::rename(directory("next"), directory());
  });
  open(options("first"));
  EXPECT_EQ(get("old"), "v");
}

TEST_F(StorePaths, ARelinkedStore_WritesIntoItsOwnDirectory) {
  fs::create_directory(directory("first"));
  fs::create_directory_symlink("first", directory());
  expect_that_it_spares([&] {
    fs::remove(directory());
    fs::create_directory_symlink("next", directory());
  });
}

TEST_F(StorePaths, ARemovedStore_WritesNowhere) {
  expect_that_it_spares([&] {
    for (std::error_code raced; fs::exists(directory());) fs::remove_all(directory(), raced);
    fs::rename(directory("next"), directory());
  });
}

TEST_F(StorePaths, ALinkThatIsRepointedUnderLoad_GetsNoFile) {
  fs::create_directory(directory("first"));
  fs::create_directory_symlink("first", directory());
  fs::create_directory(directory("next"));
  fs::create_directory_symlink("next", directory("link"));
  open();
  std::atomic<int> compactions = 0;
  const auto load = std::async(std::launch::async, [&] {
    for (; compactions < 6; ++compactions, compactions.notify_all()) {
      for (int i = 0; i < 20; ++i) (void)store().put(std::to_string(i), std::string(50'000, 'v'));
      (void)store().compact();
    }
  });
  compactions.wait(0);
  fs::rename(directory("link"), directory());
  load.wait();
  close();
  EXPECT_TRUE(fs::is_empty(directory("next")));
}

TEST_F(StorePaths, BackupsAndTheAuditLogInsideTheDirectory_MoveWithIt) {
  fs::create_directory(directory());
  Options audited = options();
  audited.audit.log = directory("store/audit.log");
  open(audited);
  {
    BackupSchedule schedule(store(), {.dir = directory("store/b"), .changes_every = seconds{100}});
    schedule.flush(seconds{60}).value();
    put("a", "1");
    fs::rename(directory(), directory("first"));
    fs::create_directory(directory());
    store().reload_files();
    (void)schedule.flush(seconds{2});  // It fails once the store has noticed.
    (void)schedule.set_plan({.dir = directory("store/c"), .stop_timeout = seconds{0}});
  }
  close();
  EXPECT_FALSE(fs::exists(directory("store/audit.log")));
  EXPECT_FALSE(fs::exists(directory("store/b")) || fs::exists(directory("store/c")));
}

TEST_F(StorePaths, BackupToFile_FollowsALink_AndRefusesOneThatLeadsNowhere) {
  open().put("a", "1").value();
  fs::create_symlink("target", directory("link"));
  EXPECT_FALSE(store().backup_to_file(directory("link")));
  std::ofstream(directory("target")) << "yesterday";
  store().backup_to_file(directory("link")).value();
  EXPECT_TRUE(fs::is_symlink(directory("link")));
  EXPECT_EQ(verify_backup(directory("target")).value().items, 1U);
}

TEST_F(StorePaths, BackupToFile_StreamsIntoAPipe_AndOutlivesItsReader) {
  const std::string pipe = directory("pipe");
  open().put("a", std::string(500'000, 'v')).value();
  ASSERT_EQ(::mkfifo(pipe.c_str(), 0600), 0);
  auto read = std::async(std::launch::async, bytes_of, pipe);
  store().backup_to_file(pipe).value();
  ASSERT_TRUE(fs::is_fifo(pipe));
  std::ofstream(directory("copy")) << read.get();
  EXPECT_EQ(verify_backup(directory("copy")).value().items, 1U);

  [[maybe_unused]] const auto leaves = std::async(std::launch::async, [&] { std::ifstream{pipe}; });
  EXPECT_EQ(store().backup_to_file(pipe).error().code, Errc::kIo);
}

}  // namespace
}  // namespace cairn::kv
