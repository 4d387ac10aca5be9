// A transaction as people write it, a line for each condition or operation:
//
//   if a == x
//   if version(b) < 5
//   if number(stock) >= 10
//   put b "two words"
//   else
//   get a
#pragma once

#include <boost/json/object.hpp>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::tools {

/// Returns the body of POST /v1/txn. Otherwise `why` names the line and says what it should be.
[[nodiscard]] std::optional<boost::json::object> parse_txn_lines(std::string_view text,
                                                                 std::string& why);

}  // namespace cairn::tools
