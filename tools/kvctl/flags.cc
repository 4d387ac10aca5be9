#include "tools/kvctl/flags.h"

#include <cctype>
#include <chrono>
#include <cmath>
#include <cstdlib>
#include <sstream>
#include <utility>

#include "http/text/times.h"
#include "kv/command/util/plain_text.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::ctl {

Setting fence_flag() {
  return text_flag("fence", "NAME=TOKEN", "refuse if that lock has had a newer holder");
}

Setting all_flag() {
  return switch_flag("all", "allow an empty prefix, which covers all keys");
}

Setting neighbours_flag() {
  return switch_flag("neighbours", "allow a prefix such as app, which covers apple and app2/ too");
}

std::optional<std::string> covers_neighbours(const Settings& settings, const std::string& prefix) {
  if (prefix.empty() || settings.on("neighbours")) return std::nullopt;
  const auto last = static_cast<unsigned char>(prefix.back());
  if (last < 0x80 && std::isalnum(last) == 0) return std::nullopt;  // UTF-8 has letters too.
  const std::string shown = printable(prefix);
  return "the prefix " + shown + " ends inside a word, so it also covers keys such as " + shown +
         "0/a; end it with its separator, as in " + shown + "/, or add --neighbours if so";
}

std::optional<std::string> covers_too_much(const Settings& settings, const std::string& prefix) {
  if (prefix.empty() && !settings.on("all"))
    return "an empty prefix means every key there is; add --all if so";
  return covers_neighbours(settings, prefix);
}

Answer fetch_with_all(const Context& context, const HttpRequest& request,
                      const HttpRequest& plain) {
  const auto is_bad = [](const Answer& answer) {
    return parse_problem(answer.response).code == "bad_request";
  };
  Answer first = fetch_answer(context, request);
  if (!is_bad(first)) return first;
  Answer second = fetch_answer(context, plain);
  return is_bad(second) ? std::move(first) : std::move(second);
}

Answer fetch_allowing_changes(const Context& context, HttpRequest request) {
  Answer answer = fetch_answer(context, request);
  if (!has_lost_snapshot(request.target, answer)) return answer;
  request.target += "&allow_changes=true";
  return fetch_answer(context, request);
}

std::vector<Setting> with_read_flags(std::vector<Setting> own) {
  Setting consistency =
      text_flag("consistency", "LEVEL", "linearizable, lease, causal, bounded or eventual");
  consistency.fallback_comment = "linearizable";
  own.insert(own.end(), {consistency, time_flag("max-age", "", "how old a bounded read may be"),
                         text_flag("min-revision", "REV", "see at least this revision"),
                         text_flag("revision", "REV", "read the past at this revision"),
                         text_flag("at", "TIME",
                                   "read the past at 2026-12-20T10:00:00Z, 10m ago, or a revision"),
                         fence_flag()});
  return own;
}

HttpRequest read_request(const Context& context, Target target) {
  const Settings& settings = context.settings;
  for (const char* name : {"consistency", "revision"})
    if (settings.given(name)) target.with(name, settings.text(name));
  if (settings.given("at")) {
    // Beside --revision it stays as it is, so that the node refuses the two.
    const auto [name, value] = past_named(settings.text("at"));
    target.with(settings.given("revision") ? "at" : name, value);
  }
  if (settings.given("max-age")) {
    if (!settings.given("consistency")) target.with("consistency", "bounded");
    target.with("max_age", time_parameter(settings.duration("max-age")));
  }
  HttpRequest request{"GET", target.text(), {}, ""};
  if (settings.given("min-revision"))
    request.fields.emplace_back("Cairn-Min-Revision", printable(settings.text("min-revision")));
  add_fence(context, request);
  return request;
}

HttpRequest write_request(std::string method, std::string target, std::string body) {
  return {std::move(method),
          std::move(target),
          {{"Idempotency-Key", random_idempotency_key()}},
          std::move(body)};
}

void add_fence(const Context& context, HttpRequest& request) {
  if (!context.settings.given("fence")) return;
  const std::string& fence = context.settings.text("fence");
  const std::size_t token = fence.rfind('=');
  request.fields.emplace_back(
      "If-Fence", percent_encode(fence.substr(0, token)) +
                      (token == std::string::npos ? "" : printable(fence.substr(token))));
}

/// A date is sent in the one form that every release reads.
PastParameter past_named(const std::string& text) {
  if (parse_number(text)) return {"revision", text};
  std::string_view time = text;
  if (time.ends_with(" ago")) time.remove_suffix(4);
  if (const auto ago = parse_duration(std::string(time.substr(time.starts_with('-') ? 1 : 0))))
    return {"at", "-" + time_parameter(*ago)};
  if (constexpr std::string_view kEnding = ".cairn"; time.ends_with(kEnding)) {
    time.remove_suffix(kEnding.size());
    time.remove_prefix(time.rfind('-') + 1);
  }
  const auto date = time.starts_with('-') ? std::nullopt : http::parse_time(time, {});
  if (!date || *date < http::WallTime()) return {"at", text};
  std::string written;
  kv::append_utc_time(written, date->time_since_epoch().count());
  return {"at", written};
}

std::string time_parameter(std::chrono::milliseconds time) {
  return std::to_string(time.count()) + "ms";
}

namespace {

std::chrono::milliseconds seconds_member(const boost::json::object& answer, const char* name) {
  const double seconds = std::strtod(json_text(answer, name, "0").c_str(), nullptr);
  return std::chrono::milliseconds(std::llround(seconds * 1000));
}

}  // namespace

std::string seconds_text(const boost::json::object& answer, const char* name) {
  return format_duration(seconds_member(answer, name));
}

std::string rough_seconds_text(const boost::json::object& answer, const char* name) {
  return format_rough_duration(seconds_member(answer, name));
}

void say_timing(const HttpResponse& response) {
  TextTable table({"PHASE", "MILLISECONDS", "DETAIL"});
  for (const std::string& phase : split_list(response.field("server-timing"))) {
    const auto parameter = [&phase](const std::string& name) {
      const std::size_t at = phase.find(";" + name + "=");
      if (at == std::string::npos) return std::string();
      const std::string rest = phase.substr(at + name.size() + 2);
      return printable(unquoted(rest.substr(0, rest.find(';'))));
    };
    table.add({printable(phase.substr(0, phase.find(';'))), parameter("dur"), parameter("desc")});
  }
  std::istringstream lines(table.text());
  for (std::string line; std::getline(lines, line);) say(line);
  const std::string age = printable(response.field("cairn-max-age"));
  if (const std::string path = printable(response.field("cairn-read-path")); !path.empty())
    say("served by: " + path + (age.empty() ? "" : ", at most " + age + " ms old"));
}

int show(const std::string& text) {
  return print(text) ? kDone : fail(kRefused, "the output could not be written");
}

int show(const Context& context, const HttpResponse& response, const std::string& raw,
         const TextTable& table) {
  if (context.output == Output::kJson) return show(response.body + "\n");
  return show(context.output == Output::kRaw ? raw + "\n" : table.text());
}

}  // namespace cairn::tools::ctl
