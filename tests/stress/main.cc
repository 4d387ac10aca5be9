// Runs seeded lives of a real store, each in a child process. tests/stress/README.md has the rest.
#include <netinet/in.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <map>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <string_view>

#include "cairn/kv/restore.h"
#include "kv/command/types/invariant.h"
#include "tests/stress/failure.h"
#include "tests/stress/life.h"
#include "tests/stress/model.h"
#include "tests/stress/reach.h"
#include "tools/lib/settings/repeated_flag.h"

namespace cairn::stress {
namespace {

namespace fs = std::filesystem;

constexpr const char* kUsage =
    "usage: kvstress [--seconds N] [--seed N] [--run-seconds N] [--nodes 1|3] [--data DIR]\n"
    "                [--power-switch PROGRAM] [--syncs on|off] [--version]\n";

/// Set when the run in the other process has failed.
volatile std::sig_atomic_t is_cancelled = 0;

struct Arguments {
  std::uint64_t seconds = 60, run_seconds = 0, nodes = 0;
  std::uint64_t seed = std::random_device()();
  std::string data, power_switch, syncs = "on";
};

std::optional<Arguments> parse(std::span<char*> words) {
  Arguments out;
  const std::map<std::string_view, std::uint64_t*> numbers{{"--seconds", &out.seconds},
                                                           {"--run-seconds", &out.run_seconds},
                                                           {"--nodes", &out.nodes},
                                                           {"--seed", &out.seed}};
  const std::map<std::string_view, std::string*> texts{
      {"--data", &out.data}, {"--power-switch", &out.power_switch}, {"--syncs", &out.syncs}};
  std::map<std::string_view, std::string_view> first_values;
  for (; words.size() >= 2; words = words.subspan(2)) {
    const std::string_view name = words[0], value = words[1];
    if (first_values.emplace(name, value).first->second != value)
      std::cerr << "warning: " << tools::repeated_flag_warning(std::string(name)) << '\n';
    if (texts.contains(name)) {
      *texts.at(name) = value;
      continue;
    }
    if (!numbers.contains(name)) return std::nullopt;
    const auto [end, error] = std::from_chars(value.begin(), value.end(), *numbers.at(name));
    if (error != std::errc() || end != value.end()) return std::nullopt;
  }
  const bool are_nodes_valid = out.nodes <= 1 || out.nodes == 3;
  if (!words.empty() || !are_nodes_valid || (out.syncs != "on" && out.syncs != "off"))
    return std::nullopt;
  return out;
}

/// A socket that never listens keeps the port from other programs while its node is down.
class ReservedPort {
 public:
  ReservedPort() {
    const int on = 1;
    ::setsockopt(socket_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    auto* const address = reinterpret_cast<sockaddr*>(&address_);
    socklen_t size = sizeof address_;
    require(::bind(socket_, address, size) == 0 && ::getsockname(socket_, address, &size) == 0,
            "there is no free port");
  }
  ~ReservedPort() { ::close(socket_); }
  ReservedPort(const ReservedPort&) = delete;
  ReservedPort& operator=(const ReservedPort&) = delete;

  [[nodiscard]] std::uint16_t number() const { return ntohs(address_.sin_port); }

 private:
  const int socket_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address_{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
};

class Run {
 public:
  Run(const Arguments& arguments, const RunShape& shape) : arguments_(arguments), shape_(shape) {
    const std::string name =
        "kvstress-" + std::to_string(shape.seed) + '-' + std::to_string(::getpid());
    site_.home = fs::temp_directory_path() / name;
    site_.data = arguments.data.empty() ? site_.home : arguments.data + '/' + name;
    for (std::size_t node = 0; shape.nodes > 1 && node < shape.nodes; ++node)
      site_.members.push_back({node + 1, "127.0.0.1:" + std::to_string(ports_.at(node).number())});
    site_.relayed = {.listen = ports_[kRelayedNode].number(), .forward = ports_.back().number()};
    for (std::size_t node = 0; node < shape.nodes; ++node)
      site_.client_routes.push_back(
          {client_ports_.at(2 * node).number(), client_ports_.at(2 * node + 1).number()});
    site_.syncs = arguments.syncs == "on";
    fs::create_directories(site_.home);
  }

  /// Its last life is closed, so that all keys are checked after the last kill.
  bool passes() {
    Dice dice(~shape_.seed);
    kv::Options last_options;
    const std::int64_t ends_at = now_ms() + shape_.length.count();
    for (bool follows_kill = false, is_last = false; !is_last; ++lives_) {
      LifeShape life = draw_life(shape_, dice);
      // A start with unchanged options reuses more of what the last life has left.
      if (lives_ > 0 && dice.one_in(2)) life.options = last_options;
      last_options = life.options;
      life.length = std::clamp(milliseconds{ends_at - now_ms()}, milliseconds{1}, life.length);
      life.options.partitions =
          fs::exists(site_.directory_of(0) + "/identity") ? 0 : shape_.partitions;
      is_last = now_ms() >= ends_at || is_cancelled != 0;
      if (!arguments_.power_switch.empty())
        prepare_for_a_cut(life, dice);
      else if (!is_last)
        draw_hardships(shape_, lives_ == 0, life);
      life.is_killed = life.is_killed && !is_last;
      if (!lives_and_ends(life, follows_kill) || !are_directories_sound()) {
        std::cout << "FAILED in life " << lives_ + 1 << " (" << describe(life)
                  << ")\nthe files are in " << site_.home << " and " << site_.data
                  << "\nreplay: kvstress --seed " << shape_.seed << " --nodes " << shape_.nodes
                  << " --seconds 1" << std::endl;
        return false;
      }
      follows_kill = life.is_killed;
      kills_ += life.is_killed ? 1 : 0;
    }
    report();
    fs::remove_all(site_.data);
    fs::remove_all(site_.home);
    return true;
  }

 private:
  /// The model takes every answer for a promise, which only durable storage gives.
  static void prepare_for_a_cut(LifeShape& life, Dice& dice) {
    life.options.storage = kv::Storage::kDurable;
    life.length = std::min(life.length, milliseconds{dice.between(500, 3'000)});
    life.is_killed = !dice.one_in(8);
  }

  bool lives_and_ends(const LifeShape& life, bool follows_kill) {
    const pid_t child = ::fork();
    require(child >= 0, "there is no process for a life");
    if (child == 0) {
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);
      ::alarm(static_cast<unsigned>((life.length + 5 * kWaitMax) / std::chrono::seconds{1}));
      live(site_, shape_, life, follows_kill);
      std::exit(0);  // NOLINT(concurrency-mt-unsafe): its threads have ended
    }
    int status = 0;
    ::waitpid(child, &status, WUNTRACED);
    if (WIFSTOPPED(status)) {
      switch_power("off");
      ::kill(child, SIGKILL);
      ::waitpid(child, &status, 0);
      switch_power("on");
      return WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL;
    }
    if (WIFSIGNALED(status))
      std::cout << "WRONG: the process " << (WTERMSIG(status) == SIGALRM ? "hangs" : "has crashed")
                << '\n';
    return status == 0;
  }

  void switch_power(const std::string& position) const {
    if (arguments_.power_switch.empty()) return;
    const std::string command = arguments_.power_switch + ' ' + position;
    // NOLINTNEXTLINE(cert-env33-c,concurrency-mt-unsafe): the user has named this program
    require(std::system(command.c_str()) == 0, command + " has failed");
  }

  /// A life that was killed during its first start may have left no identity.
  [[nodiscard]] bool are_directories_sound() const {
    bool are_sound = true;
    for (std::size_t node = 0; node < shape_.nodes; ++node) {
      const std::string directory = site_.directory_of(node);
      if (!fs::exists(directory + "/identity")) continue;
      const auto report = kv::verify_directory(directory);
      if (!report) std::cout << "WRONG: " << report.error().message() << '\n';
      for (const kv::Finding& finding : report ? report->findings : std::vector<kv::Finding>())
        std::cout << "WRONG: " << finding.file << ": " << finding.what << '\n';
      are_sound = are_sound && report && report->findings.empty();
    }
    return are_sound;
  }

  [[nodiscard]] Counts total() const {
    Counts sum;
    for (std::size_t writer = 0; writer < shape_.writers; ++writer) {
      const Counts one = Model(shape_, writer, site_.home).counts();
      for (const auto field : {&Counts::writes, &Counts::reads, &Counts::snapshots,
                               &Counts::past_reads, &Counts::events, &Counts::restores})
        sum.*field += one.*field;
    }
    return sum;
  }

  void report() const {
    const Counts sum = total();
    std::cout << "seed " << shape_.seed << " is ok: " << lives_ << " lives, " << kills_
              << (arguments_.power_switch.empty() ? " kills" : " power cuts");
    if (!shape_.has_lone_writer())
      std::cout << ", " << sum.writes << " keys written, " << sum.reads << " read, "
                << sum.snapshots << " snapshots, " << sum.past_reads << " lists of the past, "
                << sum.events << " events, " << sum.restores << " restores";
    std::cout << std::endl;
  }

  const Arguments& arguments_;
  const RunShape shape_;
  std::array<ReservedPort, 4> ports_;
  std::array<ReservedPort, 6> client_ports_;
  Site site_;
  std::uint64_t lives_ = 0, kills_ = 0;
};

int run_seeds(const Arguments& arguments, std::uint64_t first, std::uint64_t stride) {
  const std::int64_t ends_at = now_ms() + static_cast<std::int64_t>(arguments.seconds) * 1000;
  for (std::uint64_t seed = first; seed == first || (now_ms() < ends_at && is_cancelled == 0);
       seed += stride) {
    RunShape shape = draw_run(seed, arguments.nodes);
    if (arguments.run_seconds != 0) shape.length = std::chrono::seconds{arguments.run_seconds};
    if (!arguments.power_switch.empty()) shape.has_default_limits = false;  // Its disks are small.
    std::cout << "seed " << seed << ": " << describe(shape) << std::endl;
    if (!Run(arguments, shape).passes()) return 1;
  }
  return 0;
}

/// Runs the seeds with small data, which mostly wait, beside those with large data. A replay is one
/// run, and a power cut would hit both processes, so those cases have only one process.
int run_side_by_side(const Arguments& arguments) {
  if (arguments.seconds <= 1 || !arguments.power_switch.empty())
    return run_seeds(arguments, arguments.seed, 1);
  (void)std::signal(SIGUSR1, [](int) { is_cancelled = 1; });
  const pid_t parent = ::getpid(), child = ::fork();
  require(child >= 0, "there is no second process");
  if (child == 0) ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  const int result = run_seeds(arguments, arguments.seed + (child == 0 ? 1 : 0), 2);
  if (result != 0) ::kill(child == 0 ? parent : child, SIGUSR1);
  int status = 0;
  if (child == 0) std::exit(result);  // NOLINT(concurrency-mt-unsafe): it has no other thread
  ::waitpid(child, &status, 0);
  if (status != 0) std::cout << "FAILED: a run of the second process, see above\n";
  return status != 0 ? 1 : result;
}

int run_and_report(const Arguments& arguments) {
  constexpr std::uint64_t kSecondsToReachAll = 3600;
  begin_counting_paths();
  const int result = run_side_by_side(arguments);
  const bool must_reach_all = arguments.seconds >= kSecondsToReachAll && arguments.nodes == 0 &&
                              arguments.run_seconds == 0 && arguments.power_switch.empty();
  if (print_paths(std::cout) || !must_reach_all || result != 0) return result;
  std::cout << "FAILED: a path was never reached\n";
  return 1;
}

}  // namespace
}  // namespace cairn::stress

int main(int argc, char** argv) try {
  cairn::kv::invariant_handler = +[](const char* sentence) {
    cairn::stress::fail(std::string("an invariant is broken: ") + sentence);
  };
  if (argc == 2 && std::string_view(argv[1]) == "--version") {
    std::cout << "kvstress " CAIRN_VERSION "\n";
    return 0;
  }
  const auto arguments = cairn::stress::parse({argv + 1, argv + argc});
  if (arguments) return cairn::stress::run_and_report(*arguments);
  std::cerr << cairn::stress::kUsage;
  return 2;
} catch (const std::exception& thrown) {
  std::cerr << "error: " << thrown.what() << '\n';
  return 1;
}
