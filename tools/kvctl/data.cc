// The verbs that read and write: put, get, del, scan, ls.
#include <unistd.h>

#include <algorithm>
#include <optional>

#include "http/text/encodings.h"
#include "kv/command/util/count_text.h"
#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/read_file.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::ctl {
namespace {

using Kind = Setting::Kind;

constexpr std::uint64_t kPage = 1000;
constexpr std::size_t kValueBytesMax = 8u << 20;  // the most that a node can be set to take

std::string key_path(const std::string& key) {
  return "/v1/kv/" + percent_encode(key);
}

// The value to put: an argument, "-" for stdin, or --file.
std::optional<std::string> read_value(const Context& context, std::string& error) {
  const std::string& file = context.settings.text("file");
  if ((context.arguments.size() == 2) == !file.empty()) {
    error = "put needs a value: as an argument, - for stdin, or --file FILE";
    return std::nullopt;
  }
  if (file.empty() && context.arguments[1] != "-") return context.arguments[1];
  if (file.empty() && ::isatty(STDIN_FILENO) == 1)
    say("the value is what you type from here on; Ctrl-D at the beginning of a line ends it");
  return read_file(file.empty() ? "-" : file, kValueBytesMax, error);
}

/// What curl and others read from a file is text here.
void tell_of_file(const std::string& value) {
  if (value.size() > 1 && value.size() < 4096 && value.front() == '@' &&
      ::access(value.c_str() + 1, F_OK) == 0)
    say("note: the value is this text itself; --file FILE stores what a file holds");
}

void add_conditions(const Context& context, HttpRequest& request) {
  if (context.settings.given("if-revision")) {
    request.fields.emplace_back("If-Match", '"' + context.settings.text("if-revision") + '"');
  }
  add_fence(context, request);
}

std::string bytes_or(const boost::json::object& item, const char* name) {
  return json_bytes(item, name).value_or("");
}

std::vector<std::string> item_row(const boost::json::object& item, bool keys_only) {
  std::vector<std::string> row{printable(bytes_or(item, "key"))};
  if (!keys_only) row.push_back(printable(bytes_or(item, "value"), Hidden::kInValues));
  row.push_back(json_text(item, "mod_revision"));
  row.push_back(json_text(item, "version"));
  return row;
}

std::vector<std::string> item_titles(bool keys_only) {
  if (keys_only) return {"KEY", "REVISION", "VERSION"};
  return {"KEY", "VALUE", "REVISION", "VERSION"};
}

int put(const Context& context) {
  std::string error;
  auto value = read_value(context, error);
  if (!value) return fail(kUsage, error);
  if (context.arguments.size() == 2) tell_of_file(context.arguments[1]);
  if (context.settings.on("if-absent") && context.settings.given("if-revision")) {
    return fail(kUsage, "--if-absent and --if-revision contradict each other");
  }
  Target target(key_path(context.arguments[0]));
  if (context.settings.on("prev")) target.with_flag("prev");
  if (context.settings.given("lease")) target.with("lease", context.settings.text("lease"));
  if (context.settings.given("ttl"))
    target.with("ttl", time_parameter(context.settings.duration("ttl")));
  if (context.settings.on("keep-ttl")) target.with_flag("keep_ttl");
  HttpRequest request = write_request("PUT", target.text(), std::move(*value));
  request.fields.emplace_back("Content-Type", "application/octet-stream");
  if (context.settings.on("if-absent")) request.fields.emplace_back("If-None-Match", "*");
  add_conditions(context, request);
  HttpResponse response;
  if (int status = exchange(context, request, response)) return status;
  if (context.output == Output::kJson) return show(response.body + "\n");
  const auto answer = json_object(response.body);
  const std::string revision = json_text(answer, "revision");
  if (context.output == Output::kRaw) return show(revision + "\n");
  TextTable table({"REVISION", "VERSION", "CREATED"});
  table.add({revision, json_text(answer, "version"), json_text(answer, "created")});
  std::string text = table.text();
  if (context.settings.on("prev")) {
    const auto* previous = answer.if_contains("prev");
    TextTable items(item_titles(false));
    if (previous && previous->is_object()) items.add(item_row(previous->get_object(), false));
    text += "\nbefore:\n" + items.text();
  }
  return show(text);
}

int get(const Context& context) {
  Target target(key_path(context.arguments[0]));
  if (context.output == Output::kRaw) target.with_flag("raw");
  HttpResponse response;
  if (int status = exchange(context, read_request(context, target), response)) return status;
  if (context.output == Output::kRaw) return show(response.body);
  const auto item = json_object(response.body);
  // A watch must begin after the revision of the read: the item's own may be older than any event.
  const auto read_at = parse_number(response.field("cairn-revision"));
  if (context.output == Output::kJson) {
    // The member is put into the text, so that all else stays as the node wrote it.
    if (read_at && !item.empty() && !item.contains("revision"))
      response.body.insert(response.body.rfind('}'), ",\"revision\":" + std::to_string(*read_at));
    return show(response.body + "\n");
  }
  std::vector<std::string> titles = item_titles(false), row = item_row(item, false);
  if (read_at) {
    titles.emplace_back("WATCH AFTER");
    row.push_back(std::to_string(*read_at));
  }
  if (item.contains("ttl")) {
    titles.emplace_back("TTL");
    row.push_back(rough_seconds_text(item, "ttl"));
  }
  TextTable table(std::move(titles));
  table.add(std::move(row));
  return show(table.text());
}

int print_deleted(const Context& context, std::uint64_t deleted, const std::string& revision) {
  if (context.output == Output::kJson) {
    const boost::json::object answer{{"deleted", deleted},
                                     {"revision", parse_number(revision).value_or(0)}};
    return show(boost::json::serialize(answer) + "\n");
  }
  if (context.output == Output::kRaw) return show(std::to_string(deleted) + "\n");
  TextTable table({"DELETED", "REVISION"});
  table.add({std::to_string(deleted), revision});
  return show(table.text());
}

// Step by step to the end; a step is atomic, the whole is not.
int del_prefix(const Context& context) {
  const std::string& prefix = context.settings.text("prefix");
  if (auto complaint = covers_too_much(context.settings, prefix)) return fail(kUsage, *complaint);
  std::uint64_t deleted = 0;
  std::string cursor;
  for (;;) {
    Target target("/v1/kv");
    target.with("prefix", prefix).with("limit", std::to_string(kPage));
    if (prefix.empty()) target.with("all", "true");
    if (!cursor.empty()) target.with("cursor", cursor);
    HttpRequest request{"DELETE", target.text(), {}, ""};
    add_fence(context, request);
    HttpResponse response;
    if (int status = exchange(context, request, response)) {
      if (deleted > 0) {
        say("it had deleted " + kv::count_text(deleted, "key") + "; the same command goes on");
      }
      return status;
    }
    const auto answer = json_object(response.body);
    deleted += json_number(answer, "deleted");
    cursor = json_text(answer, "next");
    if (cursor.empty()) return print_deleted(context, deleted, json_text(answer, "revision"));
    say(std::to_string(deleted) + " deleted");
  }
}

int del(const Context& context) {
  const bool by_prefix = context.settings.given("prefix");
  if (by_prefix != context.arguments.empty()) {
    return fail(kUsage, "del needs a key, or --prefix");
  }
  if (by_prefix) {
    if (context.settings.given("if-revision")) {
      return fail(kUsage, "--if-revision is about one key, not a prefix");
    }
    return del_prefix(context);
  }
  HttpRequest request = write_request("DELETE", key_path(context.arguments[0]), "");
  add_conditions(context, request);
  HttpResponse response;
  if (int status = exchange(context, request, response)) return status;
  const auto answer = json_object(response.body);
  const std::uint64_t deleted = json_number(answer, "deleted");
  const int status = print_deleted(context, deleted, json_text(answer, "revision"));
  if (status != kDone || deleted > 0) return status;
  return fail(kRefused, "the key does not exist");
}

/// Returns whether rights have filtered the answer, and warns if so.
bool warn_if_filtered(const boost::json::object& answer) {
  if (json_text(answer, "filtered") != "true") return false;
  say("warning: rights have filtered this answer: keys that you may not read are left out "
      "(kvctl auth whoami shows your rights)");
  return true;
}

/// Returns the keys and folders of a page, one on each line, in the order of the list.
std::string level_lines(const Context& context, const boost::json::object& answer) {
  std::vector<std::string> names;
  for (const boost::json::object& item : json_objects(answer, "items"))
    names.push_back(bytes_or(item, "key"));
  for (const auto& folder : json_array(answer, "prefixes"))
    if (folder.is_string()) names.emplace_back(folder.get_string());
  for (const auto& folder : json_array(answer, "prefixes_base64"))
    if (folder.is_string())
      names.push_back(http::decode_padded_base64(folder.get_string()).value_or(""));
  std::ranges::sort(names);
  if (context.settings.on("reverse")) std::ranges::reverse(names);
  std::string lines;
  for (const std::string& name : names)
    lines += (context.output == Output::kRaw ? name : printable(name)) + "\n";
  return lines;
}

constexpr const char* kListsOfPage[] = {"items", "prefixes", "prefixes_base64"};

int list_is_incomplete() {
  return fail(kRefused,
              "the list is incomplete: the nodes no longer keep its revision, as after a restart "
              "or a minute's pause. Scan again, or let --allow-changes go on at a newer revision");
}

int read_page(const Context& context, const Target& target, HttpResponse& response) {
  const HttpRequest request = read_request(context, target);
  Answer answer = context.settings.on("allow-changes") ? fetch_allowing_changes(context, request)
                                                       : fetch_answer(context, request);
  if (has_lost_snapshot(request.target, answer)) return list_is_incomplete();
  return accept_answer(std::move(answer), response);
}

// The pages of a scan as one answer, or printed as they come.
class ScanOutput {
 public:
  ScanOutput(const Context& context, bool keys_only) : context_(context), keys_only_(keys_only) {}

  int page(const boost::json::object& answer) {
    const std::uint64_t revision = json_number(answer, "revision");
    if (revision_ && revision != *revision_ && !context_.settings.on("allow-changes"))
      return list_is_incomplete();
    revision_ = revision;
    filtered_ = filtered_ || warn_if_filtered(answer);
    if (context_.output == Output::kJson) {
      for (const char* name : kListsOfPage) {
        if (!answer.contains(name)) continue;
        auto& list = lists_.emplace(name, boost::json::array()).first->value().get_array();
        for (const auto& entry : json_array(answer, name)) list.push_back(entry);
      }
      return kDone;
    }
    if (answer.contains("prefixes")) return show(level_lines(context_, answer));
    TextTable table(item_titles(keys_only_));
    std::string raw;
    for (const auto& value : json_array(answer, "items")) {
      if (!value.is_object()) continue;
      const auto& item = value.get_object();
      if (context_.output == Output::kRaw) {
        raw += bytes_or(item, "key") + (keys_only_ ? "" : "\t" + bytes_or(item, "value")) + "\n";
      } else {
        table.add(item_row(item, keys_only_));
      }
    }
    return show(context_.output == Output::kRaw ? raw : table.text());
  }

  int end(const std::string& next) {
    if (context_.output == Output::kJson) {
      boost::json::object all = std::move(lists_);
      all["next"] = nullptr;
      if (!next.empty()) all["next"] = next;
      all["revision"] = revision_.value_or(0);
      if (filtered_) all["filtered"] = true;
      return show(boost::json::serialize(all) + "\n");
    }
    if (!next.empty()) say("more keys follow");
    return kDone;
  }

 private:
  const Context& context_;
  bool keys_only_;
  boost::json::object lists_;
  std::optional<std::uint64_t> revision_;  // of the page before
  bool filtered_ = false;
};

// The range of the flags; false if they contradict each other.
bool add_range(const Context& context, Target& target) {
  const bool by_ends = context.settings.given("start") || context.settings.given("end");
  const bool by_prefix = context.settings.given("prefix") || !context.arguments.empty();
  if (context.settings.given("prefix") && !context.arguments.empty()) return false;
  if (by_prefix || !by_ends)
    target.with("prefix",
                context.arguments.empty() ? context.settings.text("prefix") : context.arguments[0]);
  if (context.settings.given("start") || (by_ends && !by_prefix))
    target.with("start", context.settings.text("start"));
  if (context.settings.given("end")) target.with("end", context.settings.text("end"));
  return true;
}

/// Counts by listing. The pages of a list show one revision, and each has a time limit of its own.
int count_in_pages(const Context& context, const Target& range, HttpResponse& response) {
  std::uint64_t count = 0;
  for (std::string cursor;;) {
    Target target = range;
    target.with_flag("keys_only");
    target.with("limit", "10000");
    if (!cursor.empty()) target.with("cursor", cursor);
    if (int status = read_page(context, target, response)) return status;
    auto page = json_object(response.body);
    count += json_array(page, "items").size();
    cursor = json_text(page, "next");
    if (!cursor.empty()) continue;
    page.erase("items");
    page.erase("next");
    page["count"] = std::to_string(count);
    response.body = boost::json::serialize(page);
    return kDone;
  }
}

int count_keys(const Context& context, const Target& range) {
  Target whole = range;
  whole.with_flag("count_only");
  Answer first = fetch_answer(context, read_request(context, whole));
  const bool is_late =
      first.timed_out || (first.kind == Answer::Kind::kResponse && first.response.status == 503 &&
                          parse_problem(first.response).code == "timeout");
  const bool lists = is_late && !context.settings.given("timeout");
  if (lists) say("the count takes too long for one request: counting page by page");
  HttpResponse response;
  if (int status = lists ? count_in_pages(context, range, response)
                         : accept_answer(std::move(first), response))
    return status;
  const auto answer = json_object(response.body);
  warn_if_filtered(answer);
  return show((context.output == Output::kJson ? response.body : json_text(answer, "count")) +
              "\n");
}

int list_pages(const Context& context, Target range, bool keys_only) {
  const Settings& settings = context.settings;
  if (settings.on("reverse")) range.with_flag("reverse");
  if (keys_only) range.with_flag("keys_only");
  ScanOutput output(context, keys_only);
  HttpResponse response;
  std::uint64_t left = settings.given("limit") ? settings.number("limit") : UINT64_MAX;
  std::string cursor;
  do {
    Target target = range;
    const std::uint64_t page = std::min(left, kPage);
    target.with("limit", std::to_string(page));
    if (!cursor.empty()) target.with("cursor", cursor);
    if (int status = read_page(context, target, response)) return status;
    const auto answer = json_object(response.body);
    if (int status = output.page(answer)) return status;
    for (const char* name : kListsOfPage)
      left -= std::min<std::uint64_t>(left, json_array(answer, name).size());
    cursor = json_text(answer, "next");
  } while (!cursor.empty() && left > 0);
  return output.end(cursor);
}

int scan(const Context& context) {
  const Settings& settings = context.settings;
  Target range("/v1/kv");
  if (!add_range(context, range)) return fail(kUsage, "give only one prefix");
  if (!settings.on("count")) return list_pages(context, range, settings.on("keys-only"));
  if (settings.given("limit")) return fail(kUsage, "--count counts all keys: leave out --limit");
  return count_keys(context, range);
}

int list_level(const Context& context) {
  const Settings& settings = context.settings;
  Target range("/v1/kv");
  if (!add_range(context, range)) return fail(kUsage, "give only one prefix");
  const std::string delimiter = settings.given("delimiter") ? settings.text("delimiter") : "/";
  if (delimiter.empty()) return fail(kUsage, "--delimiter is empty: kvctl scan lists all keys");
  range.with("delimiter", delimiter);
  return list_pages(context, range, true);
}

std::vector<Setting> with_list_flags(const std::vector<Setting>& own) {
  std::vector<Setting> flags{
      text_flag("prefix", "P", "only keys with this prefix"),
      text_flag("start", "KEY", "from this key on"),
      text_flag("end", "KEY", "up to this key, which is excluded"),
      {.name = "limit",
       .kind = Kind::kNumber,
       .argument = "N",
       .help = "how many at most",
       .min = 1,
       .flag_only = true,
       .fallback_comment = "all"},
      switch_flag("reverse", "last key first"),
      switch_flag("allow-changes", "go on if later pages are of a newer revision")};
  flags.insert(flags.end(), own.begin(), own.end());
  return with_read_flags(std::move(flags));
}

Setting if_revision() {
  return number_flag("if-revision", "REV", "", "only if the key's revision is this one", 1);
}

}  // namespace

Verb put_verb() {
  return {"put",
          "KEY VALUE|-|--file FILE",
          "store a value: the argument after KEY; one that is a flag of kvctl needs -- before it",
          "kvctl put greeting hello\n  kvctl put --if-absent config - < config.json",
          1,
          2,
          {path_flag("file", "FILE", "the value is this file's content"),
           switch_flag("if-absent", "only if the key does not exist"), if_revision(),
           switch_flag("prev", "show the item as it was before"),
           text_flag("lease", "ID", "the key expires with this lease"),
           time_flag("ttl", "", "the key expires after this time"),
           switch_flag("keep-ttl", "a key that has a ttl or a lease keeps it"), fence_flag()},
          put,
          true};
}

Verb get_verb() {
  return {"get", "KEY", "show a value",      "kvctl get greeting --output raw",
          1,     1,     with_read_flags({}), get};
}

Verb del_verb() {
  return {"del",
          "KEY | --prefix P",
          "delete a key, or all keys with a prefix",
          "kvctl del greeting\n  kvctl del --prefix session/",
          0,
          1,
          {text_flag("prefix", "P", "delete every key with this prefix, in atomic steps"),
           all_flag(), neighbours_flag(), if_revision(), fence_flag()},
          del};
}

Verb scan_verb() {
  return {"scan",
          "[PREFIX]",
          "list keys and values in order",
          "kvctl scan user/ --limit 10\n  kvctl scan --start a --end b --keys-only --reverse",
          0,
          1,
          with_list_flags({switch_flag("keys-only", "without values"),
                           switch_flag("count", "print only the number of keys")}),
          scan};
}

Verb ls_verb() {
  return {"ls",
          "[PREFIX]",
          "list one level of keys and folders",
          "kvctl ls app/\n  kvctl ls user: --delimiter :",
          0,
          1,
          with_list_flags({text_flag("delimiter", "TEXT", "what ends a folder's name, if not /")}),
          list_level};
}

}  // namespace cairn::tools::ctl
