#include "tools/bench/options/headers.h"

#include <algorithm>
#include <boost/beast/core/string.hpp>
#include <cctype>
#include <cstddef>
#include <string_view>

#include "tools/lib/output/console.h"
#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::bench {
namespace {

using boost::beast::iequals;

constexpr std::size_t kHeaderBytesMax = 32u << 10;

bool may_be_in_header_name(unsigned char c) {
  return std::isalnum(c) != 0 ||
         std::string_view("!#$%&'*+-.^_`|~").find(static_cast<char>(c)) != std::string_view::npos;
}

bool may_be_in_header_value(unsigned char c) {
  return c == '\t' || std::iscntrl(c) == 0;
}

}  // namespace

std::optional<std::string> read_headers(const std::vector<std::string>& lines, Headers& headers) {
  for (const std::string& given : lines) {
    const std::string line = plain_file_text(given);
    const std::size_t colon = std::min(line.find(':'), line.size());
    const std::string name(unquoted(std::string_view(line).substr(0, colon)));
    const std::string value(
        without_blanks(std::string_view(line).substr(std::min(colon + 1, line.size()))));
    if (name.empty() || value.empty() || !std::ranges::all_of(name, may_be_in_header_name))
      return "--header needs a name and a value in one argument, as in --header 'Name: value'" +
             typographic_in(name);
    if (line.size() > kHeaderBytesMax || !std::ranges::all_of(value, may_be_in_header_value))
      return "--header: the value of " + name + " must be one line of text, of at most 32KiB";
    if (iequals(name, "Content-Length") || iequals(name, "Transfer-Encoding"))
      return "--header: kvbench gives the length of each request itself, so leave out " + name;
    const auto has_name = [&name](const auto& header) { return iequals(header.first, name); };
    if (iequals(name, "Host") && std::ranges::any_of(headers, has_name))
      return "--header: a request has only one Host, so give that once";
    headers.emplace_back(name, value);
  }
  return std::nullopt;
}

void add_headers(const Headers& headers, Endpoint& endpoint) {
  for (const auto& [name, value] : headers) {
    if (iequals(name, "Host"))
      endpoint.host_field = value;
    else
      endpoint.fields.emplace_back(name, value);
    if (iequals(name, "Authorization") && !std::exchange(endpoint.token, "").empty())
      say("warning: " + endpoint.url() + " gets the Authorization of --header, and not the token");
  }
}

}  // namespace cairn::tools::bench
