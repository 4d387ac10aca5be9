// The allocation sweep: on a fixed scenario over whole nodes, the k-th thing that node 1 wants to
// make finds no memory. Success, a clean refusal, or a node that has failed; never a loss, a crash,
// a leak or one that hangs.
//
//   alloc_sweep [--nodes N] [--stride S] [--offset O] [--at K]
//
// The scenario runs once. At every S-th allocation the process is copied, the copy gets none, and
// tells the story to its end. --at tells one such story, in this process. Numbers are good for one
// build: that is why kvsim, whose seeds are the same run everywhere, starves tasks instead.
//
// Left out is what LevelDB makes for itself (it is not made to survive that: who is told of it
// stops and starts again) and what the simulator does.
#include <dlfcn.h>
#include <execinfo.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <new>
#include <string_view>

#include "tests/kv/sim/sweep_story.h"
#include "tools/lib/process/invariant_checks.h"

namespace cairn::kv::sim {
namespace {

constexpr unsigned kSecondsOfAStory = 60;
/// LevelDB keeps so many of its own when it cannot be opened, or a snapshot that nobody got to
/// hold.
constexpr std::int64_t kKeptByLevelDb = 2;
constexpr std::size_t kStoriesMax = 1u << 20;

/// What a copy tells; in memory that both see.
struct Ending {
  std::uint64_t at = 0;
  Outcome outcome = Outcome::kLost;
  std::int64_t kept = 0;
  bool told = false;
};

struct Sweep {
  SweepStory* story = nullptr;            // while it is told
  std::uint64_t asked = 0;                // by node 1
  std::uint64_t next = 0;                 // that is to be refused; 0: none any more
  std::uint64_t stride = 0;               // 0: it happens here, not in a copy
  std::int64_t kept = 0;                  // allocations that were not given back
  Ending* endings = nullptr;              // one a copy
  std::array<std::uint64_t, 2> copies{};  // made, and ended by a signal
  Ending* own = nullptr;                  // of this copy
};
Sweep sweep;  // NOLINT: operator new has no other way to know

bool starts_with_any(std::string_view name, std::initializer_list<std::string_view> beginnings) {
  for (const std::string_view beginning : beginnings)
    if (name.starts_with(beginning)) return true;
  return false;
}

/// Is it the node that asks? The innermost function that says whose it is decides.
bool is_the_nodes() {
  std::array<void*, 96> frames{};
  const int depth = backtrace(frames.data(), static_cast<int>(frames.size()));
  for (int i = 2; i < depth; ++i) {
    Dl_info info{};
    if (dladdr(static_cast<char*>(frames[static_cast<std::size_t>(i)]) - 1, &info) == 0) continue;
    if (info.dli_fname != nullptr && std::strstr(info.dli_fname, "libleveldb") != nullptr)
      return false;
    const std::string_view name = info.dli_sname == nullptr ? "" : info.dli_sname;
    // These call the node.
    if (starts_with_any(name, {"_ZN5cairn2kv3sim5World4step", "_ZN5cairn2kv3sim5World8run_task",
                               "_ZN5cairn2kv3sim5World9open_node"}))
      return true;
    if (starts_with_any(name,
                        {"_ZN5cairn2kv3sim", "_ZNK5cairn2kv3sim", "_ZN5cairn3wal16MemoryFileSystem",
                         "_ZNK5cairn3wal16MemoryFileSystem"}))
      return false;
    if (starts_with_any(name, {"_ZN5cairn", "_ZNK5cairn"})) return true;
  }
  return true;
}

/// The process is copied. True in the copy, which is refused.
bool is_the_copy() {
  Ending* const ending = &sweep.endings[sweep.copies[0]++];
  ending->at = sweep.asked;
  std::fflush(nullptr);
  const pid_t pid = fork();
  if (pid == 0) {
    sweep.own = ending;
    alarm(kSecondsOfAStory);
    return true;
  }
  int status = 0;
  if (pid < 0 || waitpid(pid, &status, 0) != pid || !ending->told) {
    ++sweep.copies[1];
    std::printf("broken: --at %llu: the process ended with status %d\n",
                static_cast<unsigned long long>(sweep.asked), status);
  }
  return false;
}

/// Of node 1's code, which is about to make something.
bool refuses() {
  if (++sweep.asked < sweep.next || sweep.next == 0 || !is_the_nodes()) return false;
  if (sweep.stride != 0) {
    sweep.next = sweep.asked + sweep.stride;
    if (!is_the_copy()) return false;
  }
  sweep.next = 0;
  if (sweep.stride == 0) {  // --at shows who asked
    std::array<void*, 40> frames{};
    backtrace_symbols_fd(frames.data(), backtrace(frames.data(), 40), STDOUT_FILENO);
  }
  sweep.story->world().refuses_memory(1);
  return true;
}

Outcome tell(std::size_t nodes) {
  SweepStory story(nodes);
  if (sweep.next != 0) story.expect_trouble();
  sweep.story = &story;
  const Outcome outcome = story.run();
  sweep.story = nullptr;
  for (const std::string& what : story.broken()) std::printf("  %s\n", what.c_str());
  return outcome;
}

/// In the copy: tells the original, and is gone.
[[noreturn]] void end_copy(Outcome outcome) {
  *sweep.own = {sweep.own->at, outcome, sweep.kept, true};
  if (outcome == Outcome::kLost)
    std::printf("broken: --at %llu\n", static_cast<unsigned long long>(sweep.own->at));
  std::fflush(nullptr);
  _exit(0);
}

int sum_up(Outcome calm) {
  std::array<std::uint64_t, 4> ended{};
  std::uint64_t leaks = 0;
  for (std::uint64_t i = 0; i < sweep.copies[0]; ++i) {
    const Ending& ending = sweep.endings[i];
    if (!ending.told) continue;
    ++ended[static_cast<std::size_t>(ending.outcome)];
    if (ending.kept <= sweep.kept + kKeptByLevelDb) continue;
    ++leaks;
    std::printf("leaked: --at %llu: %lld allocations\n", static_cast<unsigned long long>(ending.at),
                static_cast<long long>(ending.kept - sweep.kept));
  }
  const auto number = [](std::uint64_t n) { return static_cast<unsigned long long>(n); };
  std::printf(
      "%llu of %llu allocations refused: %llu succeeded, %llu refused, %llu fenced, "
      "%llu lost, %llu crashed, %llu leaked\n",
      number(sweep.copies[0]), number(sweep.asked), number(ended[0]), number(ended[1]),
      number(ended[2]), number(ended[3]), number(sweep.copies[1]), number(leaks));
  const bool felt = ended[1] + ended[2] > 0;  // else nothing was tested
  const bool sound = ended[3] + sweep.copies[1] + leaks == 0 && calm == Outcome::kSucceeded;
  return sound && felt ? 0 : 1;
}

int run(std::size_t nodes, std::uint64_t stride, std::uint64_t offset, std::uint64_t at) {
  void* const shared = mmap(nullptr, kStoriesMax * sizeof(Ending), PROT_READ | PROT_WRITE,
                            MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (shared == MAP_FAILED) return 2;
  sweep.endings = static_cast<Ending*>(shared);
  sweep.stride = at == 0 ? stride : 0;
  sweep.next = at == 0 ? 1 + offset : at;
  const Outcome outcome = tell(nodes);
  if (sweep.own != nullptr) end_copy(outcome);
  if (at == 0) return sum_up(outcome);
  const char* words[] = {"succeeded", "refused", "fenced", "lost"};
  std::printf("%s, %lld allocations kept\n", words[static_cast<std::size_t>(outcome)],
              static_cast<long long>(sweep.kept));
  return outcome == Outcome::kLost ? 1 : 0;
}

}  // namespace

void* make(std::size_t bytes) {
  if (sweep.story != nullptr && !sweep.story->is_judging() && sweep.story->world().acting() == 1 &&
      refuses())
    throw std::bad_alloc();
  void* const got = std::malloc(bytes == 0 ? 1 : bytes);
  if (got == nullptr) throw std::bad_alloc();
  ++sweep.kept;
  return got;
}

void give_back(void* at) noexcept {
  if (at != nullptr) --sweep.kept;
  std::free(at);
}

int main_of(int argc, char** argv) {
  std::uint64_t nodes = 1;
  std::uint64_t stride = 1;
  std::uint64_t offset = 0;
  std::uint64_t at = 0;
  for (int i = 1; i + 1 < argc; i += 2) {
    const std::string_view name = argv[i];
    const std::uint64_t number = std::strtoull(argv[i + 1], nullptr, 10);
    if (name == "--nodes") nodes = number;
    if (name == "--stride") stride = number;
    if (name == "--offset") offset = number;
    if (name == "--at") at = number;
  }
  if (argc % 2 == 0 || nodes < 1 || nodes > 5 || stride == 0) {
    std::fprintf(stderr,
                 "error: usage: alloc_sweep [--nodes N] [--stride S] [--offset O] [--at K]\n");
    return 2;
  }
  return run(nodes, stride, offset, at);
}

}  // namespace cairn::kv::sim

void* operator new(std::size_t bytes) {
  return cairn::kv::sim::make(bytes);
}
void operator delete(void* at) noexcept {
  cairn::kv::sim::give_back(at);
}
void operator delete(void* at, std::size_t) noexcept {
  cairn::kv::sim::give_back(at);
}

int main(int argc, char** argv) {
  cairn::kv::invariant_handler = cairn::tools::abort_for_invariant;
  return cairn::kv::sim::main_of(argc, argv);
}
