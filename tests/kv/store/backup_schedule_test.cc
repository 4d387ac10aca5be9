// An embedded store backs itself up continuously, and a program restores the folder.
#include "cairn/kv/backup_schedule.h"

#include <condition_variable>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <stdexcept>

#include "cairn/kv/restore.h"
#include "kv/offline/backups/change_file.h"
#include "tests/kv/store/support.h"
#include "wal/posix_file_system.h"

namespace cairn::kv {
namespace {

class BackupScheduleTest : public StoreFixture {
 protected:
  ~BackupScheduleTest() override {
    schedule_.reset();
    close();
  }

  void open_with_log(Storage storage = Storage::kDurable) {
    Options logged = options();
    logged.storage = storage;
    logged.log = [this](const LogLine& line) { change([&] { log_ += line.text + "\n"; }); };
    open(logged);
  }
  void start(std::uint64_t unshipped_bytes_max = 1u << 30) {
    schedule_.emplace(store(), BackupPlan{.dir = directory("b"),
                                          .changes_every = milliseconds{20},
                                          .ship = std::bind_front(&BackupScheduleTest::ship, this),
                                          .unshipped_bytes_max = unshipped_bytes_max});
    await_line("is written and verified, and shipped");
  }
  /// Only a flush or a stop closes its change files.
  BackupPlan unhurried_plan() {
    return {.dir = directory("b"),
            .changes_every = seconds{500},
            .ship = std::bind_front(&BackupScheduleTest::ship, this),
            .stop_timeout = seconds{60}};
  }
  Result<void> ship(const std::string& path, const std::stop_token& stop) {
    std::unique_lock lock(mutex_);
    if (!changed_.wait(lock, stop, [this] { return !hangs_; })) return Error(Errc::kCancelled);
    if (std::exchange(throws_, false)) throw std::runtime_error("no route");
    if (const auto named = parse_change_file_name(path.substr(path.rfind('/') + 1)))
      shipped_ = named->upto;
    changed_.notify_all();
    return {};
  }
  void change(const std::function<void()>& edit) {
    const std::lock_guard lock(mutex_);
    edit();
    changed_.notify_all();
  }
  void await(const std::function<bool()>& holds) {
    std::unique_lock lock(mutex_);
    ASSERT_TRUE(changed_.wait_for(lock, seconds{60}, holds)) << log_;
  }
  void await_line(const std::string& words) {
    await([&] { return log_.find(words) != std::string::npos; });
  }
  Revision put_shipped(const std::string& key, const WriteOptions& how = {}) {
    const Revision revision = store().put(key, "1", how).value().revision;
    await([&] { return shipped_ >= revision; });
    return revision;
  }
  /// Restores the folder, and opens the result as store().
  Result<Restored> restore_as(const std::string& name, RestoreOptions how = {}) {
    schedule_.reset();
    how.backup = directory("b");
    how.data_dir = directory(name);
    Result<Restored> restored = restore(how);
    if (restored) open(options(name));
    return restored;
  }
  Item item(const std::string& key) { return store().get(key).value().value(); }

  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::string log_;
  Revision shipped_ = 0;
  bool hangs_ = false, throws_ = false;
  std::optional<BackupSchedule> schedule_;
};

TEST_F(BackupScheduleTest, TheNextProcessShipsWhatWasLeft_AndOverlappingFilesDoNoHarm) {
  open_with_log(Storage::kBackgroundSync);
  put("before", "0");
  start();
  const Revision first = put_shipped("a");
  schedule_.reset();
  store().remove("before").value();
  open_with_log(Storage::kBackgroundSync);
  start();
  const Revision last = put_shipped("a");
  schedule_.reset();

  // Another writer's file has the changes of all these files, but for the last.
  wal::PosixFileSystem files;
  ChangeFileWriter other(files.open(directory("b/x.changes"), wal::OpenMode::kCreate).value());
  ChangeHeader header;
  const std::vector<std::string> names = files.list(directory("b")).value();
  for (const std::string& name : names) {
    if (!parse_change_file_name(name)) continue;
    header = read_change_file(files, directory("b/" + name), [&](const SavedChange& saved) {
               if (saved.change.revision < last) other.add(saved).value();
             }).value();
  }
  other.finish({header.cluster, first - 1, last - 1, header.date_ms}).value();

  const BackupFolderReport report = verify_backup_folder(directory("b")).value();
  EXPECT_TRUE(report.holes.empty() && report.damaged.empty());
  EXPECT_GE(restore_as("newest").value().reached, last);
  EXPECT_EQ(item("a").version, 2u);
  EXPECT_EQ(get("before"), "-");
  EXPECT_EQ(restore_as("earlier", {.at = first}).value().changes, 1u);
  EXPECT_EQ(item("a").mod_revision, first);
  EXPECT_EQ(get("before"), "0");
}

TEST_F(BackupScheduleTest, KeysOfALaterLeaseGetATtl_AndLocksStayTakenUnlessEnded) {
  open_with_log();
  const LeaseId known = store().grant_lease(seconds{600}).value().id;
  const Lock held = store().lock("job", {.ttl = seconds{600}}).value();
  start();
  put_shipped("known", {.lease = known});
  const Revision middle =
      put_shipped("later", {.lease = store().grant_lease(seconds{900}).value().id});
  put_shipped("long", {.lease = store().grant_lease(std::chrono::days{40}).value().id});

  restore_as("newest").value();
  EXPECT_GT(item("long").ttl, std::chrono::days{39});
  restore_as("longer", {.leased_ttl = std::chrono::days{400}}).value();
  EXPECT_GT(item("later").ttl, std::chrono::days{399});
  EXPECT_EQ(restore_as("middle", {.at = middle}).value().losses.of_later_leases, 1u);
  EXPECT_EQ(item("known").lease, known);
  EXPECT_GT(item("later").ttl, seconds{800});
  EXPECT_FALSE(store().lock("job", {.wait = seconds{0}}));
  restore_as("permanent", {.end_locks = true, .leased_ttl = seconds{0}}).value();
  EXPECT_TRUE(store().lock("job", {.wait = seconds{0}}));
  EXPECT_EQ(item("long").ttl.count(), 0);
  EXPECT_EQ(restore_as("skipped", {.skip_leased = true}).value().items, 1u);
}

TEST_F(BackupScheduleTest, ClaimAndLongTtl_AreRestored_AndOnlyTheLatterNeedsVersion3) {
  open_with_log();
  put("{q}/jobs/a", "1");
  put("{q}/jobs/b", "2");
  start();
  const Txn take{.then = {TxnOp::claim("{q}/jobs/", "{q}/claims/", {.ttl = seconds{600}})}};
  const Revision receipt = store().txn(take).value().revision;
  put_shipped("short", {.ttl = std::chrono::days{30}});
  const auto newest_version = [this] {
    char newest = 0;
    for (const auto& file : std::filesystem::directory_iterator(directory("b")))
      if (parse_change_file_name(file.path().filename().string()))
        newest = std::max(newest, static_cast<char>(std::ifstream(file.path()).seekg(8).get()));
    return newest;
  };
  EXPECT_EQ(newest_version(), 2);
  put_shipped("long", {.ttl = std::chrono::days{90}});
  EXPECT_EQ(newest_version(), 3);

  restore_as("newest").value();
  EXPECT_GT(item("long").ttl, std::chrono::days{89});
  EXPECT_EQ(item("{q}/claims/a").create_revision, receipt);
  EXPECT_EQ(store().txn(take).value().results[0].items.at(0).key, "{q}/jobs/b");
}

TEST_F(BackupScheduleTest, ShipHangsAndThrows_WritesGoOn_AndTheFilesStayWithinTheirBound) {
  open_with_log();
  start(100'000);
  change([this] { hangs_ = throws_ = true; });
  for (int i = 0; i < 60; ++i) put(std::to_string(i), std::string(100'000, 'v'));
  await_line("wait to be shipped");
  std::uintmax_t bytes = 0;
  for (const auto& file : std::filesystem::directory_iterator(directory("b")))
    bytes += file.file_size();
  EXPECT_LT(bytes, 2'000'000u);
  EXPECT_GT(store().status().backup_lag.count(), 0);
  change([this] { hangs_ = false; });
  await_line("no route");
  put_shipped("last");
  EXPECT_EQ(restore_as("new").value().items, 61u);
}

TEST_F(BackupScheduleTest, EachRunOfAShortProgramIsBackedUp) {
  for (int run = 0; run < 5; ++run) {
    open_with_log();
    const BackupSchedule schedule(store(), unhurried_plan());
    put(std::to_string(run), "1");
  }
  EXPECT_EQ(verify_backup_folder(directory("b")).value().backups, 1u);
  EXPECT_EQ(restore_as("new").value().items, 5u);
}

TEST_F(BackupScheduleTest, AFlushShipsAllThatIsAcknowledged_OrSaysWhatIsLeft) {
  open_with_log();
  BackupSchedule& schedule = schedule_.emplace(store(), unhurried_plan());
  ASSERT_TRUE(schedule.flush(seconds{60}));
  change([this] { hangs_ = true; });
  const Revision written = store().put("a", "1").value().revision;
  EXPECT_EQ(schedule.flush(milliseconds{100}).error().code, Errc::kTimeout);
  change([this] { hangs_ = false; });
  ASSERT_TRUE(schedule.flush(seconds{60}));
  EXPECT_EQ(store().status().backup_lag.count(), 0);
  const Revision abandoned = store().put("b", "1").value().revision;
  schedule.request_stop();
  EXPECT_EQ(schedule.flush(seconds{60}).error().code, Errc::kShuttingDown);
  schedule_.reset();
  EXPECT_TRUE(written <= shipped_ && shipped_ < abandoned);
}

TEST_F(BackupScheduleTest, AStoppedStoreIsNotFlushed) {
  open_with_log();
  BackupSchedule schedule(store(), unhurried_plan());
  ASSERT_TRUE(schedule.flush(seconds{60}));
  store().stop();
  EXPECT_EQ(schedule.flush(seconds{60}).error().code, Errc::kShuttingDown);
}

TEST_F(BackupScheduleTest, AnAbandonedBackupPrunesNothing) {
  open_with_log();
  int offered = 0;
  const auto hangs_at_third = [&](const std::string& path, const std::stop_token& stop) {
    change([&] { hangs_ = ++offered >= 3; });
    return ship(path, stop);
  };
  for (const int offers : {3, 4}) {
    const BackupSchedule schedule(store(), {.dir = directory("b"),
                                            .every = seconds{1},
                                            .keep = 2,
                                            .ship = hangs_at_third,
                                            .stop_timeout = milliseconds{50}});
    await([&] { return offered == offers; });
  }
  await_line("the full backup that is due is not shipped");
  EXPECT_GE(verify_backup_folder(directory("b")).value().backups, 3u);
}

TEST_F(BackupScheduleTest, APlanThatCannotWork_IsRefusedAtOnce) {
  open_with_log();
  std::ofstream(directory("file")) << "in the way";
  EXPECT_THROW(BackupSchedule(store(), {.changes_every = seconds{1}}), Exception);
  EXPECT_THROW(BackupSchedule(store(), {.dir = directory("file/b")}), Exception);
  EXPECT_EQ(BackupSchedule::start(store(), {.dir = directory("file/b")}).error().code, Errc::kIo);
  const auto schedule = BackupSchedule::start(store(), {}).value();
  EXPECT_EQ(schedule->set_plan({.dir = "b", .keep = 0}).error().code, Errc::kConfiguration);
  EXPECT_EQ(schedule->set_plan({.dir = directory("file/b")}).error().code, Errc::kIo);
}

TEST_F(BackupScheduleTest, ADirectoryThatIsAway_ShowsInTheStatusAndInFlush_UntilItComes) {
  open_with_log();
  std::ofstream(directory("volume")) << "in the way";
  BackupSchedule schedule(store(), {.dir = directory("volume/b"), .awaits_dir = true});
  await_line("no backup can be written");
  EXPECT_EQ(schedule.flush(seconds{60}).error().code, Errc::kIo);
  EXPECT_TRUE(std::ranges::any_of(store().status().warnings, [](const NodeWarning& warning) {
    return warning.text.find("cannot create") != std::string::npos;
  }));
  std::filesystem::remove(directory("volume"));
  await_line("is written and verified");
}

TEST_F(BackupScheduleTest, ACopyOfTheStore_SparesTheOriginalsNewerFiles_AndPrunesItsOwn) {
  namespace fs = std::filesystem;
  std::string newest;
  const auto back_up = [&](const std::string& name) {
    open(options(name));
    BackupSchedule schedule(store(), {.dir = directory("b"), .every = seconds{1}, .keep = 1});
    while (store().status().backup.file <= newest) schedule.flush(seconds{60}).value();
    schedule.flush(seconds{60}).value();
    return newest = store().status().backup.file;
  };
  const std::string shared = back_up("store");
  close();
  fs::copy(directory(), directory("copy"), fs::copy_options::recursive);
  const std::string of_original = back_up("store");
  const std::string first = back_up("copy");
  const std::string second = back_up("copy");
  EXPECT_TRUE(fs::exists(of_original) && fs::exists(second));
  EXPECT_FALSE(fs::exists(shared) || fs::exists(first));
}

}  // namespace
}  // namespace cairn::kv
