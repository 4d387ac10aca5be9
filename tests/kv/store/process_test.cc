// A store in somebody else's program: its signals, its children, its descriptors, its disk and its
// processor.
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <set>
#include <stdexcept>
#include <thread>

#include "cairn/http/server.h"
#include "cairn/kv/client.h"
#include "cairn/kv/test_cluster.h"
#include "kv/store/host/process.h"
#include "tests/kv/store/support.h"

/// A forked child lacks the threads that own memory, so LeakSanitizer judges the parent alone.
static const pid_t kTestProcess = ::getpid();
extern "C" int __lsan_is_turned_off() {  // NOLINT: the sanitizer asks for this name.
  return ::getpid() != kTestProcess ? 1 : 0;
}

namespace cairn::kv {
namespace {

namespace fs = std::filesystem;

/// Destroyed by exit(), as stores are that have static storage.
std::optional<TestCluster> static_cluster;
std::optional<Store> static_store;
std::optional<Client> static_client;
std::optional<http::Server> static_server;

/// Whether the process has ended, its files closed, within half a minute.
bool ended(pid_t process) {
  const int handle = static_cast<int>(::syscall(SYS_pidfd_open, process, 0));
  if (handle < 0) return errno == ESRCH;
  pollfd end{handle, POLLIN, 0};
  const bool in_time = ::poll(&end, 1, 30'000) == 1;
  ::close(handle);
  return in_time;
}

/// Of a forked child; -1: it did not end, or by a signal.
int status_of(pid_t child) {
  const bool in_time = ended(child);
  if (!in_time) ::kill(child, SIGKILL);
  int status = 0;
  ::waitpid(child, &status, 0);
  return in_time && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

/// The first thing that goes wrong in a child becomes its exit status.
class ChildChecks {
 public:
  void that(bool holds) {
    ++number_;
    if (!holds && failed_ == 0) failed_ = number_;
  }
  template <class T>
  void refused(const Result<T>& result) {
    that(result.has_error() && result.error().code == Errc::kBadRequest &&
         result.error().committed == Committed::kNo &&
         result.error().detail.find("fork") != std::string::npos);
  }
  [[nodiscard]] int failed() const { return failed_; }

 private:
  int number_ = 0;
  int failed_ = 0;
};

class StoreProcessTest : public StoreFixture {
 protected:
  ~StoreProcessTest() override {
    static_client.reset();
    static_server.reset();
    static_store.reset();
    static_cluster.reset();
  }
  void open_everything() {
    static_store.emplace(Store::open(options()).value());
    static_server.emplace(http::Server::start(*static_store, {.listen = "127.0.0.1:0"}).value());
    static_cluster.emplace(TestCluster::start(3).value());
    static_client.emplace(Client::connect(static_cluster->client_endpoints()).value());
    static_client->put("k", "v").value();
    static_store->put("k", "v").value();
  }
  /// Goes into the background with an open store, and tells what it sees there.
  static void be_a_daemon(const Options& options, int told) {
    static_store.emplace(Store::open(options).value());
    static_store->put("k", "v").value();
    const pid_t opened_it = ::getpid();
    if (::daemon(1, 1) != 0 || !ended(opened_it)) ::_exit(1);
    const auto refused = static_store->get("k");
    std::string seen = refused ? "answered" : name(refused.error().code);
    static_store.reset();
    auto mine = Store::open(options);
    seen += ", then " + (mine ? value(mine->get("k")) : mine.error().message());
    if (::write(told, seen.data(), seen.size()) < 0) ::_exit(1);
    ::_exit(0);
  }
};

TEST_F(StoreProcessTest, Log_ThatThrows_CostsItsLineAlone) {
  Options o = options();
  int lines = 0;
  o.log = [&lines](const LogLine&) {
    ++lines;
    throw std::runtime_error("the log is full");
  };
  o.on_failure = [](const Error& e) { ADD_FAILURE() << e.message(); };
  for (int life = 0; life < 2; ++life) {
    open(o);
    put("k", "v");
    EXPECT_EQ(get("k"), "v");
    store().async_put("k", "w", {}, [](const Result<PutResult>&) { throw 1; });
    put("after", "v");
  }
  close();
  EXPECT_GT(lines, 0);
}

TEST_F(StoreProcessTest, StandardStreamsThatAreClosed_NeverLeadToAFileOrSocketOfOurs) {
  const pid_t child = ::fork();
  if (child == 0) {
    ChildChecks check;
    const auto without_streams = [&check](const std::function<void()>& work) {
      for (const int stream : {0, 1, 2}) ::close(stream);
      work();
      for (const int stream : {0, 1, 2}) {
        std::error_code closed;
        const fs::path target = fs::read_symlink("/proc/self/fd/" + std::to_string(stream), closed);
        check.that((closed || target == "/dev/null") && ::write(stream, "stray", 5) < 0);
      }
      if (check.failed() != 0) ::_exit(check.failed());
    };
    without_streams([this] { open_everything(); });
    without_streams([] { static_store->put("large", std::string(500'000, 'v')).value(); });
    without_streams([] { Client::connect(static_cluster->client_endpoints())->get("k").value(); });
    static_cluster.reset();
    ::_exit(0);
  }
  ASSERT_EQ(status_of(child), 0);
  open();
  EXPECT_EQ(get("k"), "v");
}

TEST_F(StoreProcessTest, Signals_AreBlockedByEveryThreadOfOurs) {
  std::set<std::string> of_the_program;
  for (const auto& task : fs::directory_iterator("/proc/self/task"))
    of_the_program.insert(task.path().filename());
  open_everything();
  int ours = 0;
  for (const auto& task : fs::directory_iterator("/proc/self/task")) {
    if (of_the_program.count(task.path().filename()) != 0) continue;
    ++ours;
    std::ifstream status(task.path() / "status");
    std::string name, word;
    std::uint64_t blocked = 0;
    while (status >> word) {
      if (word == "Name:") status >> name;
      if (word == "SigBlk:") status >> std::hex >> blocked >> std::dec;
    }
    for (const int signal : {SIGINT, SIGTERM, SIGHUP, SIGUSR1, SIGCHLD, SIGALRM})
      EXPECT_NE(blocked >> (signal - 1) & 1, 0u) << name << " takes signal " << signal;
  }
  EXPECT_GT(ours, 10);

  // So a program that blocks them only after open() gets them by sigwait().
  sigset_t mine, before;
  ::sigemptyset(&mine);
  ::sigaddset(&mine, SIGUSR1);
  ::pthread_sigmask(SIG_BLOCK, &mine, &before);
  ::kill(::getpid(), SIGUSR1);
  const timespec timeout{20, 0};
  EXPECT_EQ(::sigtimedwait(&mine, nullptr, &timeout), SIGUSR1);
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

int use_in_child(Snapshot& snapshot, Iterator items) {
  ChildChecks check;
  Store& store = *static_store;
  check.refused(store.put("k", "child"));
  check.refused(store.remove("k"));
  check.refused(store.write(WriteBatch().put("k", "child")));
  check.refused(store.get("k"));
  check.refused(store.scan({}));
  check.refused(store.snapshot());
  check.refused(store.backup([](std::string_view) { return true; }));
  check.refused(store.wait_ready(seconds{5}));
  check.refused(static_client->put("k", "child"));
  check.refused(static_client->get("k"));
  check.refused(static_cluster->node(2).put("k", "child"));
  check.that(snapshot.get("k").has_error());
  items.next();
  check.that(items.status().has_error());
  int answers = 0;
  store.async_put("k", "child", {}, [&](const Result<PutResult>& r) { answers += r ? 0 : 1; });
  static_client->async_get("k", {}, [&](const Result<ReadResult>& r) { answers += r ? 0 : 1; });
  check.that(answers == 2);
  check.that(!store.not_ready_reasons().empty());
  (void)static_client->stats();
  static_client->stop();
  static_server->stop();
  store.stop();
  return check.failed();
}

TEST_F(StoreProcessTest, ForkedChild_IsRefusedAtOnce_EndsAndHarmsNobody) {
  open_everything();
  ASSERT_TRUE(static_store->put("l", "v"));
  Snapshot snapshot = static_store->snapshot().value();
  Iterator items = snapshot.iterator();
  ASSERT_EQ(items.key(), "k");
  std::fflush(nullptr);
  const pid_t asks = ::fork();
  if (asks == 0) ::_exit(use_in_child(snapshot, std::move(items)));
  EXPECT_EQ(status_of(asks), 0) << "the number of the check that failed";
  const pid_t exits = ::fork();
  if (exits == 0) std::exit(7);  // all of it is destroyed there
  EXPECT_EQ(status_of(exits), 7);

  EXPECT_EQ(value(static_store->get("k")), "v");
  EXPECT_TRUE(static_store->put("k", "w"));
  EXPECT_EQ(value(snapshot.get("k")), "v");
  EXPECT_EQ(value(static_client->get("k")), "v");
  for (std::uint64_t id = 1; id <= 3; ++id) EXPECT_TRUE(static_cluster->node(id).put("k", "w"));
  static_cluster->stop(1);
  EXPECT_TRUE(static_cluster->restart(1)) << "its directory is still there";
}

/// Scans the static store when it is destroyed. It ends the process if a value is wrong, or if the
/// scan has written to memory that was freed before.
struct LastScan {
  static constexpr int kItems = 300;
  static std::string value_of(const std::string& key) { return std::string(2048, key.back()); }
  static void scan() {
    const auto is_right = [](const Item& item) { return item.value == value_of(item.key); };
    std::vector<std::string> reused;
    reused.reserve(4096);
    while (reused.size() < 4096) reused.emplace_back(16 + reused.size() / 2, '\0');
    const auto seen = static_store->for_each({}, is_right);
    if (!seen || *seen != kItems) ::_exit(1);
    for (const std::string& block : reused)
      if (block.find_first_not_of('\0') != std::string::npos) ::_exit(3);
  }
  ~LastScan() { scan(); }
};

TEST_F(StoreProcessTest, Scans_WorkInExitHandlersAndInDestructorsOfThreadLocals) {
  std::fflush(nullptr);
  const pid_t child = ::fork();
  if (child == 0) {
    static_store.emplace(Store::open(options()).value());
    WriteBatch batch;
    for (int i = 0; i < LastScan::kItems; ++i)
      batch.put(std::to_string(i), LastScan::value_of(std::to_string(i)));
    if (!static_store->write(batch) || !static_store->compact()) ::_exit(2);
    std::thread([] {
      thread_local const LastScan last;
      LastScan::scan();
    }).join();
    LastScan::scan();
    std::exit(std::atexit(LastScan::scan));
  }
  EXPECT_EQ(status_of(child), 0);
}

TEST_F(StoreProcessTest, UnderALowLimit_TheTablesOfSeveralStores_LeaveHalfOfTheDescriptors) {
  const pid_t child = ::fork();
  if (child == 0) {
    const rlimit few{256, 256};
    ChildChecks check;
    check.that(::setrlimit(RLIMIT_NOFILE, &few) == 0);
    const std::size_t alone = TableDescriptors().count();
    {
      const TableDescriptors first, second, third;
      check.that(first.count() + second.count() + third.count() <= 128);
    }
    open();
    check.that(TableDescriptors().count() < alone / 2 + 8);
    close();
    check.that(TableDescriptors().count() >= alone - 2);
    ::_exit(check.failed());
  }
  EXPECT_EQ(status_of(child), 0) << "the number of the check that failed";
}

/// A child that lives until the parent lets it go.
class LivingChild {
 public:
  /// It returns once the child runs, and so has passed the handlers of `fork`.
  explicit LivingChild(const std::function<void(int until_closed)>& work,
                       pid_t (*fork)() = ::fork) {
    int runs[2];
    EXPECT_EQ(::pipe2(pipe_, O_CLOEXEC), 0);
    EXPECT_EQ(::pipe2(runs, O_CLOEXEC), 0);
    child_ = fork();
    ::close(runs[1]);
    if (child_ == 0) {
      ::close(pipe_[1]);
      work(pipe_[0]);
      ::_exit(127);
    }
    char nothing = 0;
    EXPECT_EQ(::read(runs[0], &nothing, 1), 0);
    ::close(runs[0]);
  }
  ~LivingChild() {
    ::close(pipe_[1]);
    EXPECT_EQ(status_of(child_), 0);
    ::close(pipe_[0]);
  }
  LivingChild(const LivingChild&) = delete;
  LivingChild& operator=(const LivingChild&) = delete;

 private:
  int pipe_[2] = {-1, -1};
  pid_t child_ = -1;
};

void only_wait(int until_closed) {
  char end = 0;
  ::_exit(::read(until_closed, &end, 1) == 0 ? 0 : 1);
}

TEST_F(StoreProcessTest, Store_IsOpenedAgain_BeforeAChildHasClosedItsDescriptors) {
  static_store.emplace(Store::open(options()).value());
  // The bare system call runs no handlers, so this is like a child that has not had the CPU yet.
  const LivingChild forked(
      only_wait, [] { return static_cast<pid_t>(::syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0)); });
  static_store.reset();
  const auto again = Store::open(options());
  EXPECT_TRUE(again) << again.error().message();
}

TEST_F(StoreProcessTest, Store_IsOpenedAgain_WhileChildrenLive) {
  static_cluster.emplace(TestCluster::start(1).value());
  const LivingChild forked(only_wait);
  const LivingChild started([](int until_closed) {
    ::dup2(until_closed, 0);
    ::execlp("cat", "cat", nullptr);
  });
  static_cluster->stop(1);
  const auto again = static_cluster->restart(1);  // the same directory and ports
  EXPECT_TRUE(again) << again.error().message();
  EXPECT_TRUE(static_cluster->wait_ready(seconds{20}));
}

TEST_F(StoreProcessTest, Daemon_OpensWhatItsParentHadOpen) {
#if defined(__SANITIZE_THREAD__)
  GTEST_SKIP() << "ThreadSanitizer ends a forked child that starts threads";
#endif
  int told[2];
  ASSERT_EQ(::pipe2(told, O_CLOEXEC), 0);
  std::fflush(nullptr);
  const pid_t program = ::fork();
  if (program == 0) be_a_daemon(options(), told[1]);
  ::close(told[1]);
  EXPECT_EQ(status_of(program), 0);
  char seen[200] = {};
  pollfd word{told[0], POLLIN, 0};
  EXPECT_EQ(::poll(&word, 1, 30'000), 1);
  EXPECT_GT(::read(told[0], seen, sizeof seen - 1), 0);
  ::close(told[0]);
  EXPECT_STREQ(seen, "bad_request, then v");
}

TEST_F(StoreProcessTest, Descriptors_AreAllCloseOnExec) {
  std::set<std::string> of_the_program;
  for (const auto& fd : fs::directory_iterator("/proc/self/fd"))
    of_the_program.insert(fd.path().filename());
  open_everything();
  // Both ends of a connection to each door, and a peer that is dialled by its name.
  static_cluster->node(1).scan({}).value();
  static_client->async_put("k", "w", {}, {});
  int ours = 0;
  for (const auto& fd : fs::directory_iterator("/proc/self/fdinfo")) {
    if (of_the_program.count(fd.path().filename()) != 0) continue;
    std::ifstream info(fd.path());
    std::string word;
    int flags = 0;
    while (info >> word)
      if (word == "flags:" && flags == 0) info >> std::oct >> flags >> std::dec;
    if (flags == 0 && !info.eof()) continue;
    ++ours;
    std::error_code gone;
    const auto what = fs::read_symlink("/proc/self/fd/" + fd.path().filename().string(), gone);
    EXPECT_TRUE(gone || (flags & O_CLOEXEC) != 0) << what;
  }
  EXPECT_GT(ours, 40);
}

TEST_F(StoreProcessTest, ThreeSettings_TakeAFewMegabytes) {
  open({.data_dir = directory()});
  for (const char* setting : {"colour", "language", "size"}) put(setting, "value");
  const auto on_disk = [this] {
    std::uint64_t bytes = 0;
    for (const auto& entry : fs::recursive_directory_iterator(directory())) {
      struct stat st {};
      if (::stat(entry.path().c_str(), &st) == 0)
        bytes += static_cast<std::uint64_t>(st.st_blocks) * 512;
    }
    return bytes;
  };
  EXPECT_LT(on_disk(), 8u << 20);
  close();
  EXPECT_LT(on_disk(), 8u << 20);
  open({.data_dir = directory()});
  EXPECT_EQ(get("size"), "value");
}

TEST_F(StoreProcessTest, Ready_MeansThatMembersCanBeAdded) {
  Options o = options();
  o.node_id = 1;
  open(o);  // founded without an address
  close();
  TestCluster ports = TestCluster::start(1).value();
  o.peer = ports.client_endpoints().front();
  ports.stop(1);
  open(o);
  ASSERT_TRUE(store().wait_ready(seconds{20}));
  MemberChange more;
  more.add = {{2, "127.0.0.1:9"}};
  more.dry_run = true;
  const auto plan = store().change_members(more);
  EXPECT_TRUE(plan) << plan.error().message();
}

/// How often the threads of this process were woken so far.
std::uint64_t wakeups() {
  std::uint64_t all = 0;
  for (const auto& task : fs::directory_iterator("/proc/self/task")) {
    std::ifstream status(task.path() / "status");
    std::string word;
    std::uint64_t times = 0;
    while (status >> word)
      if (word == "voluntary_ctxt_switches:") status >> times;
    all += times;
  }
  return all;
}

TEST_F(StoreProcessTest, Idle_Store_SeldomWakes) {
  open();
  put("k", "v");
  std::uint64_t in_a_second = ~0ull;
  for (int looks = 0; looks < 30 && in_a_second > 20; ++looks) {
    const std::uint64_t before = wakeups();
    (void)std::promise<void>().get_future().wait_for(seconds{1});
    in_a_second = wakeups() - before;
  }
  EXPECT_LE(in_a_second, 20u);
}

}  // namespace
}  // namespace cairn::kv
