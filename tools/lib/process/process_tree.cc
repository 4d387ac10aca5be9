#include "tools/lib/process/process_tree.h"

#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <map>
#include <sstream>
#include <string>
#include <system_error>

#include "tools/lib/text/read_file.h"
#include "tools/lib/text/units.h"

namespace cairn::tools {
namespace {

/// Returns 0 for a process that has ended, whether or not it has been waited for.
pid_t parent_of_living(const std::filesystem::path& folder) {
  constexpr std::size_t kStatBytesMax = 4096;
  constexpr int kFieldsBeforeThreads = 15;  // behind the parent
  std::string ignored;
  const std::string stat = read_file(folder / "stat", kStatBytesMax, ignored).value_or("");
  // The name stands in parentheses and may hold any characters.
  std::istringstream fields(stat.substr(stat.rfind(')') + 1));
  char state = 0;
  pid_t parent = 0;
  int threads = 0;
  fields >> state >> parent;
  for (int i = 0; i < kFieldsBeforeThreads; ++i) fields >> ignored;
  fields >> threads;
  // A process whose first thread has ended shows as a zombie while its other threads run.
  return state == 'Z' && threads <= 1 ? 0 : parent;
}

}  // namespace

std::vector<pid_t> own_descendants(const std::vector<pid_t>& spared) {
  namespace fs = std::filesystem;
  std::error_code error;
  // The numbers in a /proc of another PID namespace would name other processes.
  if (fs::read_symlink("/proc/self", error) != std::to_string(::getpid())) return {};
  std::map<pid_t, std::vector<pid_t>> children;
  for (fs::directory_iterator entry("/proc", error), end; entry != end; entry.increment(error)) {
    const auto pid =
        static_cast<pid_t>(parse_number(entry->path().filename().string()).value_or(0));
    if (pid > 0 && !std::ranges::contains(spared, pid))
      children[parent_of_living(entry->path())].push_back(pid);
  }
  std::vector<pid_t> found;
  // Each list is taken once, so numbers that were reused during the scan cannot make a cycle.
  const auto take_children = [&](pid_t parent) {
    if (const auto list = children.extract(parent))
      found.insert(found.end(), list.mapped().begin(), list.mapped().end());
  };
  take_children(::getpid());
  for (std::size_t next = 0; next < found.size();) take_children(found[next++]);
  return found;
}

}  // namespace cairn::tools
