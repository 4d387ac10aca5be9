#include "tools/sim/bug_run.h"

#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>

#include "tools/sim/alone.h"
#include "tools/sim/planted.h"

namespace cairn::sim_tool {

namespace {

std::string directory_of_this_program() {
  std::array<char, PATH_MAX> path{};
  const ssize_t n = readlink("/proc/self/exe", path.data(), path.size() - 1);
  const std::string whole(path.data(), n > 0 ? static_cast<std::size_t>(n) : 0);
  return whole.substr(0, whole.rfind('/'));
}

/// What the test says of the seed behind "CAIRN_SEED=n: ", or else the first one that failed.
std::string verdict_in(const std::string& said, std::uint64_t seed) {
  const auto words_behind = [&said](const std::string& mark, char end) {
    const std::size_t at = said.find(mark);
    if (at == std::string::npos) return std::string();
    const std::size_t begin = at + mark.size();
    return said.substr(begin, said.find(end, begin) - begin);
  };
  const std::string words = words_behind("CAIRN_SEED=" + std::to_string(seed) + ": ", '\n');
  return words.empty() ? words_behind("[  FAILED  ] ", ' ') : words;
}

/// A test beside this program, which is told the bug and the seed by its environment.
SeedOutcome run_test(const std::string& program, const std::string& filter, std::string_view bug,
                     std::uint64_t seed) {
  setenv("CAIRN_BUG", std::string(bug).c_str(), 1);
  setenv("CAIRN_SEED", std::to_string(seed).c_str(), 1);
  setenv("CAIRN_SHOW", "0", 1);
  const std::string command = "'" + directory_of_this_program() + "/" + program +
                              "' --gtest_brief=1 --gtest_filter='" + filter + "' 2>&1";
  FILE* const pipe = popen(command.c_str(), "r");
  if (pipe == nullptr) return {false, "HARNESS: " + program + " cannot be started", false};
  std::string said;
  std::array<char, 4096> bytes{};
  for (std::size_t n = 0; (n = fread(bytes.data(), 1, bytes.size(), pipe)) > 0;) {
    said.append(bytes.data(), n);
  }
  const int status = pclose(pipe);
  if (status == 0) return {true, {}};
  if (WIFEXITED(status) && (WEXITSTATUS(status) == 126 || WEXITSTATUS(status) == 127)) {
    return {false, "HARNESS: there is no " + program, false};
  }
  return {false, program + ": " + verdict_in(said, seed)};
}

}  // namespace

SeedOutcome run_for_bug(std::string_view bug, std::string_view run, std::uint64_t seed) {
  if (run == "cores") return run_test("raft_random_test", "*EverySeed*", bug, seed);
  if (run.starts_with("test ")) {
    const std::string words(run.substr(5));
    const std::size_t gap = words.find(' ');
    return run_test(words.substr(0, gap), words.substr(gap + 1), bug, seed);
  }
  kv::sim::RunRequest request;
  if (const std::string wrong = kv::sim::parse_line(run, &request); !wrong.empty()) {
    return {false, "HARNESS: " + wrong, false};
  }
  request.seed = seed;
  plant(bug);
  const kv::sim::RunResult result = run_alone(request);
  // A planted bug is there to show that an oracle can fail, so an invariant does not count.
  if (!bug.empty() && result.failure.starts_with(kv::sim::kInvariantFailure)) return {true, {}};
  return {result.failure.empty(), result.failure.substr(0, result.failure.find('\n'))};
}

}  // namespace cairn::sim_tool
