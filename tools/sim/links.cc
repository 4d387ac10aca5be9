#include "tools/sim/links.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <fstream>
#include <sstream>
#include <utility>

#include "http/text/quantities.h"
#include "tools/lib/text/file_text.h"

namespace cairn::sim_tool {

namespace {

using Time = std::chrono::microseconds;

constexpr Time kWithinSite{250};
constexpr std::size_t kSitesMax = 100;
constexpr std::size_t kLinksFileBytesMax = 65'536;

/// Rounded one-way times between regions of the large clouds.
constexpr std::string_view kEuUs =
    "Frankfurt Ireland 12ms\nFrankfurt Virginia 45ms\nIreland Virginia 35ms\n";
constexpr std::string_view kWorld =
    "Frankfurt Virginia 45ms\nFrankfurt Oregon 75ms\nFrankfurt Tokyo 115ms\nFrankfurt Sydney "
    "140ms\n"
    "Virginia Oregon 33ms\nVirginia Tokyo 80ms\nVirginia Sydney 100ms\n"
    "Oregon Tokyo 50ms\nOregon Sydney 70ms\nTokyo Sydney 52ms\n";

int site_named(Links& links, const std::string& name) {
  const auto found = std::find(links.sites.begin(), links.sites.end(), name);
  if (found != links.sites.end()) return static_cast<int>(found - links.sites.begin());
  links.sites.push_back(name);
  for (auto& row : links.delay) row.push_back(Time{0});
  links.delay.emplace_back(links.sites.size(), Time{0});
  links.delay.back().back() = kWithinSite;
  return static_cast<int>(links.sites.size()) - 1;
}

/// Reads lines "SITE SITE DELAY". A site named twice sets the delay within it. # begins a comment.
std::optional<Links> parse_links(std::string_view text, std::string& error) {
  Links links;
  std::istringstream lines{std::string(text)};
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line.substr(0, line.find('#')));
    std::string from, to, delay, more;
    if (!(words >> from)) continue;
    const auto time = words >> to >> delay ? parse_time(delay) : std::nullopt;
    if (!time || time->count() == 0 || words >> more) {
      error = "'" + line + "' is not a link; write it as \"Frankfurt Ireland 12ms\"";
      return std::nullopt;
    }
    const int a = site_named(links, from);
    const int b = site_named(links, to);
    links.delay[a][b] = links.delay[b][a] = *time;
    if (links.sites.size() > kSitesMax) {
      error = "there may be at most " + std::to_string(kSitesMax) + " sites";
      return std::nullopt;
    }
  }
  for (std::size_t a = 0; a < links.sites.size(); ++a) {
    for (std::size_t b = 0; b < a; ++b) {
      if (links.delay[a][b].count() != 0) continue;
      error = "the file gives no delay between " + links.sites[b] + " and " + links.sites[a];
      return std::nullopt;
    }
  }
  if (links.sites.empty()) error = "the file names no link";
  return links.sites.empty() ? std::nullopt : std::optional(links);
}

std::string mesh_text(int nodes) {
  std::string text = "site1 site1 0.25ms\n";
  for (int a = 1; a <= nodes; ++a) {
    for (int b = 1; b < a; ++b) {
      text += "site" + std::to_string(b) + " site" + std::to_string(a) + ' ' +
              std::to_string(kMeshDelay.count()) + "us\n";
    }
  }
  return text;
}

std::optional<std::string> links_text(std::string_view name, int nodes) {
  if (name == "lan") return "here here 0.25ms\n";
  if (name == "mesh") return mesh_text(nodes);
  if (name == "eu-us") return std::string(kEuUs);
  if (name == "world") return std::string(kWorld);
  std::ifstream file{std::string(name)};
  std::string text(kLinksFileBytesMax, '\0');
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (!file.eof()) return std::nullopt;
  text.resize(static_cast<std::size_t>(file.gcount()));
  return tools::plain_utf8_text(std::move(text));
}

}  // namespace

std::optional<Links> find_links(std::string_view name, int nodes, std::string& error) {
  const auto text = links_text(name, nodes);
  if (!text) {
    error = "links are lan, mesh, eu-us, world, or a file below 64 KiB; cannot read '" +
            std::string(name) + "'";
    return std::nullopt;
  }
  auto links = parse_links(*text, error);
  if (!links) return std::nullopt;
  // Neighbours in number are neighbours in place: of five nodes on three sites 1 2 | 3 4 | 5.
  const int sites = static_cast<int>(links->sites.size());
  for (int node = 0; node < nodes; ++node) {
    links->place.push_back(nodes < sites ? node : node * sites / nodes);
  }
  return links;
}

int Links::nearest_node(int site) const {
  const auto nearest = std::min_element(place.begin(), place.end(), [this, site](int a, int b) {
    return between(site, a) < between(site, b);
  });
  return static_cast<int>(nearest - place.begin()) + 1;
}

Time Links::heartbeat() const {
  Time far{0};
  for (const int a : place) {
    for (const int b : place) far = std::max(far, between(a, b));
  }
  return 2 * far + Time{5000};
}

std::optional<Time> parse_time(std::string_view text) {
  constexpr double kMillisecondsMax = 1e12;
  double milliseconds = 0;
  if (const auto exact = http::read_duration(text)) {
    milliseconds =
        static_cast<double>(exact->milliseconds) + static_cast<double>(exact->picoseconds) / 1e9;
  } else {
    const auto [end, error] = std::from_chars(text.begin(), text.end(), milliseconds);
    if (error != std::errc{} || end != text.end()) return std::nullopt;
  }
  if (!(milliseconds >= 0) || milliseconds > kMillisecondsMax) return std::nullopt;
  return Time{std::llround(milliseconds * 1000)};
}

}  // namespace cairn::sim_tool
