#include "tools/lib/text/near_name.h"

#include <algorithm>
#include <cstddef>

namespace cairn::tools {
namespace {

constexpr std::size_t kNearNameMax = 64;  // no name of ours is longer, and the work is quadratic

std::string letters_of(std::string_view name) {
  std::string out;
  for (const char c : name) {
    if (c != '-' && c != '_') out += c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  }
  return out;
}

/// How many letters are missing, added, changed, or swapped with their neighbour.
std::size_t edits_between(const std::string& a, const std::string& b) {
  std::vector<std::vector<std::size_t>> steps(a.size() + 1, std::vector<std::size_t>(b.size() + 1));
  for (std::size_t i = 0; i <= a.size(); ++i) {
    for (std::size_t j = 0; j <= b.size(); ++j) {
      if (i == 0 || j == 0) {
        steps[i][j] = i + j;
        continue;
      }
      const std::size_t changed = a[i - 1] == b[j - 1] ? 0 : 1;
      steps[i][j] =
          std::min({steps[i - 1][j] + 1, steps[i][j - 1] + 1, steps[i - 1][j - 1] + changed});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
        steps[i][j] = std::min(steps[i][j], steps[i - 2][j - 2] + 1);
    }
  }
  return steps[a.size()][b.size()];
}

}  // namespace

std::string near_name(std::string_view name, const std::vector<std::string>& known) {
  const std::string letters = letters_of(name);
  if (letters.empty() || letters.size() > kNearNameMax) return "";
  std::string nearest;
  std::size_t least = std::max<std::size_t>(letters.size() / 3, 1) + 1;
  for (const std::string& candidate : known) {
    const std::size_t edits = edits_between(letters, letters_of(candidate));
    if (edits >= least) continue;
    least = edits;
    nearest = candidate;
  }
  if (!nearest.empty() || letters.size() < 3) return nearest;
  // "data" for data-dir, as long as only one begins or ends so.
  for (const std::string& candidate : known) {
    const std::string whole = letters_of(candidate);
    if (!whole.starts_with(letters) && !whole.ends_with(letters)) continue;
    if (!nearest.empty()) return "";
    nearest = candidate;
  }
  return nearest;
}

std::string did_you_mean(std::string_view name, const std::vector<std::string>& known,
                         std::string_view before) {
  const std::string near = near_name(name, known);
  return near.empty() ? "" : "; did you mean " + std::string(before) + near + "?";
}

}  // namespace cairn::tools
