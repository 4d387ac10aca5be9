#include "wal/port/limits.h"

#include <sched.h>

#include <algorithm>
#include <charconv>
#include <fstream>
#include <sstream>
#include <string_view>
#include <thread>
#include <vector>

namespace cairn::port {
namespace {

/// A mounted hierarchy of control groups, and this process's group in it.
struct Hierarchy {
  std::string mount;  // where its files are found
  std::string top;    // the group at the mount point; in a container often not the root
  std::string group;
  bool version2 = false;
};

/// Decodes the octal escapes of mountinfo, such as \040 for a space.
std::string unescaped(std::string_view text) {
  const auto octal = [](char c) { return c >= '0' && c <= '7'; };
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\' && i + 3 < text.size() && octal(text[i + 1]) && octal(text[i + 2]) &&
        octal(text[i + 3])) {
      out +=
          static_cast<char>((text[i + 1] - '0') * 64 + (text[i + 2] - '0') * 8 + text[i + 3] - '0');
      i += 3;
    } else {
      out += text[i];
    }
  }
  return out;
}

bool contains(const std::string& list, std::string_view word) {
  return (',' + list + ',').find(',' + std::string(word) + ',') != std::string::npos;
}

/// Returns this process's control group: in version 2 the only one, else that of `controller`.
std::optional<std::string> own_group(const std::string& root, bool version2,
                                     std::string_view controller) {
  std::ifstream file(root + "/proc/self/cgroup");
  for (std::string line; std::getline(file, line);) {  // NUMBER:CONTROLLERS:/PATH
    const std::size_t first = line.find(':');
    const std::size_t second = first == std::string::npos ? first : line.find(':', first + 1);
    if (second == std::string::npos) continue;
    const std::string controllers = line.substr(first + 1, second - first - 1);
    if (version2 ? controllers.empty() : contains(controllers, controller))
      return line.substr(second + 1);
  }
  return std::nullopt;
}

std::vector<Hierarchy> hierarchies(const std::string& root, std::string_view controller) {
  std::vector<Hierarchy> found;
  std::ifstream file(root + "/proc/self/mountinfo");
  for (std::string line; std::getline(file, line);) {
    // ID PARENT DEVICE TOP MOUNT OPTIONS [more...] - KIND SOURCE SUPER_OPTIONS
    const std::size_t dash = line.find(" - ");
    if (dash == std::string::npos) continue;
    std::istringstream before(line.substr(0, dash)), after(line.substr(dash + 3));
    std::string skipped, top, mount, kind, source, super;
    before >> skipped >> skipped >> skipped >> top >> mount;
    after >> kind >> source >> super;
    const bool version2 = kind == "cgroup2";
    if (!version2 && !(kind == "cgroup" && contains(super, controller))) continue;
    auto group = own_group(root, version2, controller);
    if (!group) continue;
    found.push_back({root + unescaped(mount), unescaped(top), std::move(*group), version2});
  }
  return found;
}

/// Returns the group's path below the mount, or "" if the group is the mount's top or is not
/// visible in the mount.
std::string path_below_mount(const Hierarchy& h) {
  std::string below = h.group;
  if (h.top != "/") {
    if (!below.starts_with(h.top)) return "";
    below.erase(0, h.top.size());
    if (!below.empty() && below.front() != '/') return "";
  }
  return below == "/" || below.starts_with("/..") ? "" : below;
}

using Limit = std::optional<std::uint64_t>;

Limit lower(Limit a, Limit b) {
  return a && b ? std::min(a, b) : std::max(a, b);
}

/// Returns the word at `position` of the file as a number, or nothing for "max" and -1.
Limit number_in(const std::string& path, int position = 0) {
  std::ifstream file(path);
  std::string word;
  for (int i = 0; i <= position; ++i) file >> word;
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), number);
  return file && error == std::errc{} && *end == '\0' ? Limit(number) : std::nullopt;
}

/// Returns the lowest limit that `read` finds for this process's group and the groups above it.
Limit least_limit(const std::string& root, std::string_view controller,
                  Limit (*read)(const std::string& directory, bool version2)) {
  Limit least;
  for (const Hierarchy& h : hierarchies(root, controller)) {
    for (std::string below = path_below_mount(h);; below.erase(below.rfind('/'))) {
      least = lower(least, read(h.mount + below + '/', h.version2));
      if (below.empty()) break;
    }
  }
  return least;
}

}  // namespace

std::optional<std::uint64_t> memory_limit(const std::string& root) {
  return least_limit(root, "memory", [](const std::string& group, bool version2) {
    return version2 ? lower(number_in(group + "memory.max"), number_in(group + "memory.high"))
                    : number_in(group + "memory.limit_in_bytes");
  });
}

std::optional<std::uint64_t> core_limit(const std::string& root) {
  return least_limit(root, "cpu", [](const std::string& group, bool version2) -> Limit {
    const Limit quota = number_in(group + (version2 ? "cpu.max" : "cpu.cfs_quota_us"));
    const Limit period =
        version2 ? number_in(group + "cpu.max", 1) : number_in(group + "cpu.cfs_period_us");
    if (!quota || period.value_or(0) == 0) return std::nullopt;
    return std::max<std::uint64_t>(*quota / period.value_or(1), 1);
  });
}

std::uint64_t usable_cores(const std::string& root) {
  cpu_set_t allowed;
  const std::uint64_t cores = ::sched_getaffinity(0, sizeof allowed, &allowed) == 0
                                  ? static_cast<unsigned>(CPU_COUNT(&allowed))
                                  : std::thread::hardware_concurrency();
  return std::min(cores, core_limit(root).value_or(cores));
}

}  // namespace cairn::port
