// The flags that several verbs of kvctl share, what they add to a request, and the common ways to
// print an answer.
#pragma once

#include <boost/json/object.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/kvctl/kvctl.h"
#include "tools/lib/settings/flag_makers.h"
#include "tools/lib/text/text_table.h"

namespace cairn::tools::ctl {

/// Follows the refusal of a verb that needs every partition.
inline constexpr const char* kAdviceOnLostPartitions =
    "if a partition has lost its majority for good, stop the nodes: kvctl recover goes on with "
    "what "
    "they have, and kvctl export '' --data-dir DIR reads one of them";

[[nodiscard]] Setting fence_flag();

[[nodiscard]] Setting all_flag();
[[nodiscard]] Setting neighbours_flag();
/// These return the complaint about a prefix that covers more than it may seem to, unless a flag
/// allows that. The first is for one that ends inside a word, and the second for an empty one too.
[[nodiscard]] std::optional<std::string> covers_neighbours(const Settings& settings,
                                                           const std::string& prefix);
[[nodiscard]] std::optional<std::string> covers_too_much(const Settings& settings,
                                                         const std::string& prefix);
/// Sends a request that says `all`. Nodes of 0.10.0 neither know nor need that in a grant or a
/// quota, so after a `bad_request` it tries `plain`, which newer nodes refuse.
[[nodiscard]] Answer fetch_with_all(const Context& context, const HttpRequest& request,
                                    const HttpRequest& plain);
/// Asks for a later page of a list, and lets it be of a newer revision if the snapshot is lost.
/// Nodes of 0.10.0 do so unasked and refuse `allow_changes`, so that is sent only after a refusal.
[[nodiscard]] Answer fetch_allowing_changes(const Context& context, HttpRequest request);

/// Returns `own` followed by the flags that say how fresh a read is, or of which past.
[[nodiscard]] std::vector<Setting> with_read_flags(std::vector<Setting> own);
/// Returns a GET of the target with what those flags ask for.
[[nodiscard]] HttpRequest read_request(const Context& context, Target target);
/// Returns a write that may safely be sent again.
[[nodiscard]] HttpRequest write_request(std::string method, std::string target, std::string body);
/// Adds what fence_flag() asks for.
void add_fence(const Context& context, HttpRequest& request);

/// The query parameter that names a moment of the past: `revision` or `at`, and its value.
using PastParameter = std::pair<std::string, std::string>;
/// Reads a revision, a time ago with or without a minus, a date and time, or a backup's name. Other
/// text is left for the node to refuse.
[[nodiscard]] PastParameter past_named(const std::string& text);
/// Returns a time as the HTTP API reads it.
[[nodiscard]] std::string time_parameter(std::chrono::milliseconds time);
/// Returns a member that holds seconds, for people.
[[nodiscard]] std::string seconds_text(const boost::json::object& answer, const char* name);
/// Likewise for a table that people read: 59m1s.
[[nodiscard]] std::string rough_seconds_text(const boost::json::object& answer, const char* name);

/// Says on stderr what the answer's Server-Timing field holds, and what served a read.
void say_timing(const HttpResponse& response);
/// Writes the text to stdout and returns the exit status.
[[nodiscard]] int show(const std::string& text);
/// Shows the answer's JSON, one line for scripts, or the table, as --output says.
[[nodiscard]] int show(const Context& context, const HttpResponse& response, const std::string& raw,
                       const TextTable& table);

}  // namespace cairn::tools::ctl
