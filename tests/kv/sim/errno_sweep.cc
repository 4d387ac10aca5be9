// The errno sweep: on a fixed scenario over whole nodes, the k-th I/O call fails, for every k and
// every errno that such a call can give. Success, a clean refusal, or a fenced node; never a loss,
// never a crash.
//
//   errno_sweep [--nodes N] [--jobs J] [--stride S] [--offset O] [--fault KIND:K:ERRNO]
//
// The scenario is told once, without a fault. At each of its steps copies of this process branch
// off, one for each call that comes before the next step and each errno: they go on to the end.
// Without a stride every k is tried. --fault tells one of these stories again.
//
// The nodes tell errnos apart by family alone (family_of). Of a node alone every errno is tried,
// and those of a family must end alike; so in a cluster those of a family take turns.
#include <sys/wait.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/kv/sim/branches.h"
#include "tests/kv/sim/sweep_story.h"
#include "tools/lib/process/invariant_checks.h"
#include "wal/shortage.h"

namespace cairn::kv::sim {
namespace {

using DiskCall = wal::MemoryFileSystem::Call;

struct Kind {
  DiskCall call;
  const char* name;
  std::vector<int> errors;  // that the system can give to it, by its manual pages
};

const std::vector<Kind>& kinds() {
  static const std::vector<Kind> kKinds{
      {DiskCall::kOpen, "open", {EIO, ENOSPC, EDQUOT, EMFILE, ENFILE, EACCES, EROFS, ENOMEM}},
      {DiskCall::kRead, "read", {EIO, ENOMEM}},
      {DiskCall::kWrite, "write", {EIO, ENOSPC, EDQUOT, EFBIG, ENOMEM}},
      {DiskCall::kSync, "sync", {EIO, ENOSPC, EDQUOT, EROFS}},
      {DiskCall::kTruncate, "truncate", {EIO, ENOSPC, EFBIG, EROFS}},
      {DiskCall::kRename, "rename", {EIO, ENOSPC, EDQUOT, EACCES, EROFS, ENOMEM}},
      {DiskCall::kRemove, "remove", {EIO, EACCES, EROFS, ENOMEM}},
      {DiskCall::kMakeDirectory, "mkdir", {EIO, ENOSPC, EDQUOT, EACCES, EROFS, ENOMEM}},
      {DiskCall::kSyncDirectory, "syncdir", {EIO, ENOSPC, EDQUOT, EMFILE, ENFILE, EROFS}},
      {DiskCall::kLook, "look", {EIO, EMFILE, ENFILE, EACCES, ENOMEM}},
      {DiskCall::kLock, "lock", {EIO, EMFILE, ENFILE, ENOLCK, ENOMEM}},
  };
  return kKinds;
}

/// What the nodes ask of an errno is whether room or descriptors are short (wal/shortage.h).
/// What else they ask for - that something is not there, is held, may not be looked at - is no
/// failure.
/// They also repeat a read that the medium has failed (wal/read_retries.h).
enum class Family { kOther, kRoom, kFiles, kMedium };

Family family_of(const Kind& kind, int error) {
  if (kind.call == DiskCall::kRead && error == EIO) return Family::kMedium;
  const boost::system::error_code code(error, boost::system::generic_category());
  if (wal::is_disk_full(code)) return Family::kRoom;
  return wal::is_out_of_files(code) ? Family::kFiles : Family::kOther;
}

struct Arguments {
  std::uint64_t nodes = 1, jobs = 1, stride = 1, offset = 0;
  std::string fault;
};

/// One story: the k-th call of a kind since the disk was new, and its errno.
struct Fault {
  const Kind* kind = nullptr;
  std::uint64_t kth = 0;
  int error = 0;

  [[nodiscard]] std::size_t call() const { return static_cast<std::size_t>(kind->call); }
  [[nodiscard]] std::string text() const {
    return std::string(kind->name) + ":" + std::to_string(kth) + ":" + std::to_string(error);
  }
};

/// As the exit status of a branch, apart from those that a sanitizer gives.
constexpr int kFirstStatus = 40;
constexpr const char* kWords[] = {"succeeded", "refused", "fenced", "lost"};

class Sweep {
 public:
  explicit Sweep(Arguments arguments) : arguments_(std::move(arguments)) {}

  int run() {
    if (!look_through()) return 1;
    if (arguments_.fault.empty() ? !choose_all() : !choose_one()) return 2;
    SweepStory story(arguments_.nodes, [this](SweepStory& s) { branch_off(s); });
    const Outcome outcome = story.run();
    if (told_) return told(story, outcome);
    branches_.wait_for_all();
    return conclude();
  }

 private:
  using Clock = std::chrono::steady_clock;

  /// Without a fault: which calls come at which step.
  bool look_through() {
    SweepStory calm(arguments_.nodes, [this](SweepStory& s) { steps_.push_back(s.calls()); });
    if (calm.run() == Outcome::kSucceeded && calm.acknowledged() >= 30) return true;
    for (const std::string& what : calm.broken()) std::printf("  %s\n", what.c_str());
    std::printf("the scenario does not go through without a fault\n");
    return false;
  }

  bool choose_all() {
    for (const Kind& kind : kinds()) {
      const std::uint64_t calls = steps_.back()[static_cast<std::size_t>(kind.call)];
      std::printf("%-8s %5llu calls, %zu errnos\n", kind.name,
                  static_cast<unsigned long long>(calls), kind.errors.size());
      // The first call of a kind is always tried.
      for (std::uint64_t kth = 1 + arguments_.offset % arguments_.stride; kth <= calls;
           kth += arguments_.stride) {
        ++calls_;
        for (const int error : errors_of(kind, kth)) faults_.push_back({&kind, kth, error});
      }
    }
    return true;
  }

  [[nodiscard]] std::vector<int> errors_of(const Kind& kind, std::uint64_t kth) const {
    if (arguments_.nodes == 1) return kind.errors;
    std::map<Family, std::vector<int>> families;
    for (const int error : kind.errors) families[family_of(kind, error)].push_back(error);
    std::vector<int> chosen;
    for (const auto& [family, errors] : families) chosen.push_back(errors[kth % errors.size()]);
    return chosen;
  }

  bool choose_one() {
    char name[16] = {};
    unsigned long long kth = 0;
    int error = 0;
    if (std::sscanf(arguments_.fault.c_str(), "%15[a-z]:%llu:%d", name, &kth, &error) != 3)
      return false;
    for (const Kind& kind : kinds())
      if (std::strcmp(kind.name, name) == 0) faults_.push_back({&kind, kth, error});
    return !faults_.empty();
  }

  /// Between two steps of the story without a fault, or, in a branch, of the one with it.
  void branch_off(SweepStory& story) {
    if (told_) return;
    const SweepStory::Calls before = story.calls();
    if (step_ + 1 == steps_.size() || before != steps_[step_])
      return;  // the end; or not the same story, which conclude() finds out
    const SweepStory::Calls& after = steps_[++step_];
    for (std::size_t i = 0; i < faults_.size(); ++i) {
      const Fault& fault = faults_[i];
      if (fault.kth <= before[fault.call()] || fault.kth > after[fault.call()]) continue;
      ++begun_;
      if (arguments_.fault.empty() && !branches_.begin(i)) continue;
      told_ = fault;
      return story.fail({fault.kind->call, fault.kth - before[fault.call()], fault.error});
    }
  }

  /// The end of a branch: its exit status.
  [[nodiscard]] int told(const SweepStory& story, Outcome outcome) const {
    const int status = static_cast<int>(outcome);
    std::string text;
    if (outcome == Outcome::kLost) text = title("broken", *told_);
    for (const std::string& what : story.broken()) text += "  " + what + "\n";
    if (!arguments_.fault.empty()) text += std::string(kWords[status]) + "\n";
    std::fputs(text.c_str(), stdout);
    std::fflush(stdout);
    if (!arguments_.fault.empty()) return outcome == Outcome::kLost ? 1 : 0;
    return kFirstStatus + status;
  }

  [[nodiscard]] std::string title(const char* what, const Fault& fault) const {
    return std::string(what) + ": --nodes " + std::to_string(arguments_.nodes) + " --fault " +
           fault.text() + " (" + std::strerror(fault.error) + ")\n";
  }

  void ended(std::uint64_t number, int status) {
    const Fault& fault = faults_[number];
    const int outcome = WIFEXITED(status) ? WEXITSTATUS(status) - kFirstStatus : -1;
    const bool whole = outcome >= 0 && outcome <= static_cast<int>(Outcome::kLost);
    if (!whole) std::fputs(title("crashed or hung", fault).c_str(), stdout);
    ++outcomes_[whole ? static_cast<std::size_t>(outcome) : std::size(outcomes_) - 1];
    errors_.insert(fault.error);
    auto& alike = alike_[{fault.call(), fault.kth, family_of(*fault.kind, fault.error)}];
    alike.insert(outcome);
    if (alike.size() == 2) {
      std::fputs(title("ends unlike another errno of its family", fault).c_str(), stdout);
      unlike_ = true;
    }
    ++ended_;
    if (ended_ * 10 / faults_.size() == (ended_ - 1) * 10 / faults_.size()) return;
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(Clock::now() - began_);
    std::printf("%3zu %%: %zu of %zu stories, %llu lost, %lld s\n", ended_ * 100 / faults_.size(),
                ended_, faults_.size(), static_cast<unsigned long long>(outcomes_[3]),
                static_cast<long long>(seconds.count()));
    std::fflush(stdout);
  }

  [[nodiscard]] int conclude() const {
    if (begun_ != faults_.size()) {
      std::printf("only %zu of %zu calls came: the scenario is not the same each time\n", begun_,
                  faults_.size());
      return 1;
    }
    std::printf("%llu calls × %zu errnos: %llu succeeded, %llu refused, %llu fenced, %llu lost\n",
                static_cast<unsigned long long>(calls_), errors_.size(),
                static_cast<unsigned long long>(outcomes_[0]),
                static_cast<unsigned long long>(outcomes_[1]),
                static_cast<unsigned long long>(outcomes_[2]),
                static_cast<unsigned long long>(outcomes_[3]));
    // A sweep in which no fault was ever felt has tested nothing.
    const bool felt = outcomes_[0] > 0 && outcomes_[1] > 0 && outcomes_[2] > 0;
    return outcomes_[3] == 0 && !unlike_ && felt ? 0 : 1;
  }

  const Arguments arguments_;
  const Clock::time_point began_ = Clock::now();
  std::vector<SweepStory::Calls> steps_;  // until each of them
  std::vector<Fault> faults_;
  std::uint64_t calls_ = 0;  // that are tried
  std::size_t step_ = 0;
  std::size_t begun_ = 0, ended_ = 0;
  std::optional<Fault> told_;  // by this branch
  std::uint64_t outcomes_[4] = {};
  std::set<int> errors_;
  std::map<std::tuple<std::size_t, std::uint64_t, Family>, std::set<int>> alike_;
  bool unlike_ = false;
  Branches branches_{arguments_.jobs, [this](std::uint64_t n, int status) { ended(n, status); }};
};

bool parse(int argc, char** argv, Arguments* out) {
  for (int i = 1; i + 1 < argc; i += 2) {
    const std::string name = argv[i];
    const std::uint64_t number = std::strtoull(argv[i + 1], nullptr, 10);
    if (name == "--fault") {
      out->fault = argv[i + 1];
    } else if (name == "--nodes" && number >= 1 && number <= 5) {
      out->nodes = number;
    } else if (name == "--jobs" && number >= 1) {
      out->jobs = number;
    } else if (name == "--stride" && number >= 1) {
      out->stride = number;
    } else if (name == "--offset") {
      out->offset = number;
    } else {
      return false;
    }
  }
  return argc % 2 == 1;
}

}  // namespace
}  // namespace cairn::kv::sim

int main(int argc, char** argv) {
  cairn::kv::invariant_handler = cairn::tools::abort_for_invariant;
  cairn::kv::sim::Arguments arguments;
  if (!cairn::kv::sim::parse(argc, argv, &arguments)) {
    std::fprintf(stderr,
                 "error: usage: errno_sweep [--nodes N] [--jobs J] [--stride S] [--offset O] "
                 "[--fault KIND:K:ERRNO]\n");
    return 2;
  }
  return cairn::kv::sim::Sweep(arguments).run();
}
