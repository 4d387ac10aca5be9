// kvctl: the command line client. This file finds the verb, reads the flags, and says what went
// wrong; the verbs are in the other files of this folder.
#include "tools/kvctl/kvctl.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <csignal>
#include <new>
#include <string_view>
#include <utility>

#include "tools/kvctl/file_owner.h"
#include "tools/kvctl/flags.h"
#include "tools/lib/port/program.h"
#include "tools/lib/settings/environment.h"
#include "tools/lib/settings/tls_flags.h"
#include "tools/lib/settings/token_flags.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/near_name.h"

namespace cairn::tools::ctl {
namespace {

using Kind = Setting::Kind;

constexpr const char* kUsageText =
    "usage: kvctl [flags] COMMAND [flags] [arguments]\n\n"
    "Reads and writes a Cairn cluster through its HTTP API.\n\n";

struct VerbGroup {
  const char* title;
  std::vector<Verb> verbs;
};

/// The help shows them in this order, so the everyday ones come first.
std::vector<VerbGroup> verb_groups() {
  return {
      {"Everyday commands",
       {put_verb(), get_verb(), del_verb(), scan_verb(), ls_verb(), watch_verb(), txn_verb(),
        status_verb()}},
      {"Leases and locks", {lease_verb(), lock_verb(), locks_verb()}},
      {"Data in bulk, and its history",
       {export_verb(), import_verb(), du_verb(), history_verb(), undo_verb()}},
      {"Members and partitions",
       {cluster_verb(), keeping_owner(member_verb(), "data-dir"), replicas_verb(),
        partitions_verb(), leader_verb(), ring_verb()}},
      {"Maintenance",
       {health_verb(), drain_verb(), config_verb(), log_level_verb(), compact_verb(), etcd_verb()}},
      {"Security", {cert_verb(), auth_verb(), quota_verb()}},
      {"Backup and repair",
       {backup_verb(), keeping_owner(restore_verb(), "data-dir"), verify_verb(),
        keeping_owner(recover_verb(), "survivor"), diff_verb(), heal_verb(), wal_verb()}}};
}

/// What other tools call our commands. By spelling alone, `set` would suggest `get`.
constexpr std::array<std::pair<std::string_view, const char*>, 21> kSynonyms{
    {{"set", "put"},
     {"write", "put"},
     {"read", "get"},
     {"cat", "get"},
     {"delete", "del"},
     {"remove", "del"},
     {"rm", "del"},
     {"dir", "ls"},
     {"list", "scan"},
     {"keys", "scan"},
     {"snapshot", "backup"},
     {"version", "--version"},
     {"alarm", "status"},
     {"compaction", "history"},
     {"defrag", "compact"},
     {"elect", "lock"},
     {"endpoint", "status or health"},
     {"make-mirror", "import"},
     {"move-leader", "leader"},
     {"role", "auth role"},
     {"user", "auth user"}}};

std::string advice_on_unknown_verb(const std::string& name) {
  for (const auto& [synonym, ours] : kSynonyms)
    if (name == synonym) return std::string("; did you mean ") + ours + "?";
  std::vector<std::string> names;
  for (const Verb& known : verbs()) names.push_back(known.name);
  const std::string near = did_you_mean(name, names);
  return near.empty() ? "; see kvctl --help" : near;
}

const Verb* find_verb(const std::string& name) {
  for (const Verb& verb : verbs()) {
    if (verb.name == name) return &verb;
  }
  return nullptr;
}

/// The others need no token: they work on files, or ask what anybody may know.
bool asks_nodes(const Verb& verb) {
  const std::string& name = verb.name;
  return name != "restore" && name != "verify" && name != "wal" && name != "recover" &&
         name != "cert" && name != "health";
}

std::string help_line(const std::string& call, const std::string& summary) {
  constexpr std::size_t kColumn = 36;
  const std::string line = "  " + call;
  const bool fits = line.size() + 2 <= kColumn;
  return line + (fits ? "" : "\n") + std::string(fits ? kColumn - line.size() : kColumn, ' ') +
         summary + "\n";
}

std::string general_help() {
  std::string out = kUsageText;
  for (const VerbGroup& group : verb_groups()) {
    out.append(group.title).append(":\n");
    for (const Verb& verb : group.verbs)
      out += help_line(verb.name + " " + verb.arguments, verb.summary);
    out += '\n';
  }
  out += "Shell:\n" + help_line("completion bash|zsh", "print shell completion") + "\nflags:\n";
  out += Settings(common_settings()).help();
  out +=
      "\nkvctl COMMAND --help shows a command's own flags and an example.\n"
      "Exit status: 0 done, 1 refused or absent, 2 usage, 3 no node answers in time;\n"
      "lock passes its command's on, and its own failures are 125.\n";
  return out;
}

std::string verb_help(const Verb& verb) {
  return "usage: kvctl " + verb.name + " " + verb.arguments + "\n\n" + verb.summary +
         "\n\nexample:\n  " + verb.example + "\n\nflags:\n" + Settings(settings_of(verb)).help();
}

bool asks_for_help(const std::string& word) {
  return word == "--help" || word == "-h";
}

/// The first word from `at` on that is neither a flag nor a flag's value.
std::size_t next_argument(const Settings& settings, const std::vector<std::string>& words,
                          std::size_t at = 0) {
  while (at < words.size() && (words[at].starts_with("--") || words[at] == "-h"))
    at += std::max<std::size_t>(settings.words_of_flag(words[at]), 1);
  return std::min(at, words.size());
}

constexpr std::size_t kNone = std::string::npos;

/// Where `put KEY VALUE` has its value: behind KEY, whatever it looks like. Flags may stand between
/// the two as long as a word for the value, or --file, comes with them.
std::size_t value_at(const Settings& settings, const std::vector<std::string>& words) {
  const std::size_t behind_key = next_argument(settings, words) + 1;
  std::size_t at = behind_key;
  while (at < words.size() && !asks_for_help(words[at]) && settings.words_of_flag(words[at]) > 0) {
    const bool from_file = words[at].starts_with("--file");
    at += settings.words_of_flag(words[at]);
    if (from_file && at <= words.size()) return kNone;
  }
  if (at >= words.size()) at = behind_key;
  return at < words.size() && words[at] != "--" ? at : kNone;
}

/// Any word behind a value may be a part of it that lacked its quotes, and is not repeated.
bool only_flags_follow(const Settings& settings, const std::vector<std::string>& words,
                       std::size_t value) {
  std::size_t at = value + 1;
  while (at < words.size()) {
    const bool flag =
        words[at] == "--" || words[at] == "-h" || settings.words_of_flag(words[at]) > 0;
    if (!flag) return false;
    at += std::max<std::size_t>(settings.words_of_flag(words[at]), 1);
  }
  return true;
}

/// Says whether any command has this flag. The other interfaces spell flags with underscores, so
/// that spelling counts too.
bool is_flag_of_kvctl(std::string word) {
  if (word == "-h" || word == "--" || word == "--version") return true;
  if (!word.starts_with("--")) return false;
  std::ranges::replace(word, '_', '-');
  return std::ranges::any_of(verbs(), [&word](const Verb& verb) {
    return Settings(settings_of(verb)).words_of_flag(word) > 0;
  });
}

/// After "put KEY $VALUE --if-absent" with VALUE unset, the flag stands in the value's place. The
/// same can happen to the value of a flag.
std::optional<std::string> flag_as_data(const Verb& verb, const Settings& settings,
                                        const std::vector<std::string>& words, std::size_t value) {
  for (std::size_t at = 0; at < words.size() && words[at] != "--"; ++at) {
    const std::string& word = words[at];
    if (at == value && is_flag_of_kvctl(word))
      return verb.name +
             " needs a value, but a flag follows; if that is the value, write -- before it";
    if (at != value && settings.words_of_flag(word) == 2 && ++at < words.size() &&
        is_flag_of_kvctl(words[at]))
      return word + " needs a value, but a flag follows; if that is the value, write " + word +
             "=VALUE";
  }
  return std::nullopt;
}

std::optional<Output> parse_output(const std::string& text) {
  if (text == "table") return Output::kTable;
  if (text == "json") return Output::kJson;
  if (text == "raw") return Output::kRaw;
  return std::nullopt;
}

/// Other tools have flags such as `-l`. As a prefix or a key, such a word would just match nothing.
void warn_of_short_flag(const Verb& verb, const std::vector<std::string>& words,
                        const std::vector<std::string>& arguments) {
  const bool is_prefix =
      verb.arguments.starts_with("PREFIX") || verb.arguments.starts_with("[PREFIX");
  if (arguments.empty() || !(is_prefix || verb.arguments.starts_with("KEY"))) return;
  const std::string& word = arguments.front();
  const auto is_letter = [](unsigned char c) { return std::isalpha(c) != 0; };
  if (word.size() < 2 || word[0] != '-' || !(word == "-1" || is_letter(word[1])) ||
      std::ranges::find(words, "--") < std::ranges::find(words, word))
    return;
  say("warning: " + printable(word) + " was taken as a " + (is_prefix ? "prefix" : "key") +
      "; kvctl " + verb.name + " --help lists the flags, and -- before it avoids this warning");
}

/// An unset variable leaves a flag empty, which must not pass for a flag that was left out. Only a
/// prefix, a key or free text can be empty.
std::optional<std::string> empty_flag(const Verb& verb, const Settings& settings) {
  for (const Setting& flag : verb.settings) {
    const bool is_bytes = flag.argument == "P" || flag.argument == "PREFIX" ||
                          flag.argument == "KEY" || flag.argument == "TEXT";
    if (flag.flag_only && !is_bytes && settings.given(flag.name) &&
        settings.text(flag.name).empty())
      return "--" + flag.name + " is empty: give it a value, or leave it out";
  }
  return std::nullopt;
}

int run_verb(const Verb& verb, const std::vector<std::string>& words) {
  Settings settings(settings_of(verb));
  const std::size_t value = verb.takes_value ? value_at(settings, words) : kNone;
  if (value != kNone && !only_flags_follow(settings, words, value))
    return fail(verb.usage_status,
                verb.name + " takes one value: put quotes around it; flags follow it");
  if (auto error = flag_as_data(verb, settings, words, value))
    return fail(verb.usage_status, *error);
  if (auto error = settings.load(words, Settings::process_environment(), value)) {
    return fail(verb.usage_status, *error);
  }
  std::vector<std::string> known = Settings(common_settings()).variables();  // also hidden ones
  known.append_range(settings.variables());
  for (const std::string& unread : unread_variables(process_variables(), known, true))
    say("warning: " + unread);
  if (settings.on("help")) return print(verb_help(verb)) ? kDone : kRefused;
  if (auto error = empty_flag(verb, settings)) return fail(verb.usage_status, *error);
  const auto& arguments = settings.positional();
  if (arguments.size() < verb.arguments_min || arguments.size() > verb.arguments_max) {
    return fail(verb.usage_status, "usage: kvctl " + verb.name + " " + verb.arguments + "; kvctl " +
                                       verb.name + " --help has an example");
  }
  for (const std::string& warning : settings.warnings()) say("warning: " + warning);
  warn_of_short_flag(verb, words, arguments);
  auto output = parse_output(settings.text("output"));
  if (!output) {
    return fail(verb.usage_status, settings.where("output") + ": \"" + settings.text("output") +
                                       "\" is not table, json or raw");
  }
  std::vector<Endpoint> endpoints;
  if (auto error = parse_endpoints(settings.text("endpoints"), endpoints)) {
    return fail(verb.usage_status, settings.where("endpoints") + ": " + *error);
  }
  if (auto error = asks_nodes(verb) ? secure_endpoints(settings, endpoints) : std::nullopt)
    return fail(verb.usage_status, *error);
  std::string token;
  if (auto error = asks_nodes(verb) ? read_token(settings, token) : std::nullopt)
    return fail(verb.usage_status, *error);
  for (Endpoint& endpoint : endpoints) {
    entrust(endpoint, token);
    if (!token.empty()) endpoint.reread_token = token_rereader(settings);
  }
  ClusterClient client(std::move(endpoints), settings.duration("timeout"));
  return verb.run({settings, arguments, *output, client});
}

int refuse_unknown_verb(const std::string& name) {
  return fail(kUsage, "there is no command \"" + name + '"' + advice_on_unknown_verb(name));
}

int kvctl_main(std::vector<std::string> words) {
  prepare_standard_streams();
  std::signal(SIGPIPE, SIG_IGN);
  const std::size_t at = next_argument(Settings(common_settings()), words);
  if (at == words.size()) {
    if (std::any_of(words.begin(), words.end(), asks_for_help))
      return print(general_help()) ? kDone : kRefused;
    if (std::find(words.begin(), words.end(), "--version") != words.end()) {
      return print("kvctl " CAIRN_VERSION "\n") ? kDone : kRefused;
    }
    return fail(kUsage, "a command is missing; see kvctl --help");
  }
  const std::string name = words[at];
  words.erase(words.begin() + static_cast<std::ptrdiff_t>(at));
  if (name == "help") {
    const Verb* verb = words.empty() ? nullptr : find_verb(words[0]);
    if (!verb && !words.empty() && !words[0].starts_with('-') && words[0] != "help" &&
        words[0] != "completion")
      return refuse_unknown_verb(words[0]);
    return print(verb ? verb_help(*verb) : general_help()) ? kDone : kRefused;
  }
  if (name == "completion") {
    const std::string script = words.size() == 1 ? completion(words[0]) : "";
    if (script.empty()) return fail(kUsage, "usage: kvctl completion bash|zsh");
    return print(script) ? kDone : kRefused;
  }
  const Verb* verb = find_verb(name);
  return verb ? run_verb(*verb, words) : refuse_unknown_verb(name);
}

}  // namespace

const std::vector<Verb>& verbs() {
  static const std::vector<Verb> kVerbs = [] {
    std::vector<Verb> all;
    for (VerbGroup& group : verb_groups())
      for (Verb& verb : group.verbs) all.push_back(std::move(verb));
    return all;
  }();
  return kVerbs;
}

std::vector<Setting> common_settings() {
  std::vector<Setting> common{
      {.name = "endpoints",
       .kind = Kind::kList,
       .argument = "URL,...",
       .fallback = "http://127.0.0.1:8001",
       .help = "the nodes, which are tried in order; also CAIRN_ENDPOINTS"},
      {.name = "output",
       .argument = "FORMAT",
       .fallback = "table",
       .help = "table, json or raw",
       .flag_only = true},
      time_flag("timeout", "10s", "the time limit, including retries", 1, kFlagHourMs),
      switch_flag("explain", "print the timing of each request to stderr"),
      switch_flag("help", "show this"),
  };
  const std::vector<Setting> tls = tls_flags();
  common.insert(common.begin() + 1, tls.begin(), tls.end());
  const std::vector<Setting> token = token_flags();
  common.insert(common.begin() + 1, token.begin(), token.end());
  return common;
}

std::vector<Setting> settings_of(const Verb& verb) {
  std::vector<Setting> all = verb.settings;
  for (Setting& setting : common_settings())  // `restore` has a --token with another meaning.
    if (std::ranges::count(verb.settings, setting.name, &Setting::name) == 0)
      all.push_back(std::move(setting));
  return all;
}

int exchange(const Context& context, const HttpRequest& request, HttpResponse& response) {
  return accept_answer(fetch_answer(context, request), response);
}

Answer fetch_answer(const Context& context, const HttpRequest& request) {
  if (!context.settings.on("explain")) return context.client.send(request);
  HttpRequest explained = request;
  explained.target += request.target.find('?') == std::string::npos ? "?explain" : "&explain";
  Answer answer = context.client.send(explained);
  if (answer.kind == Answer::Kind::kResponse) say_timing(answer.response);
  return answer;
}

std::string refusal_text(const HttpResponse& response) {
  const Problem problem = parse_problem(response);
  std::string text = problem.code;
  if (!problem.detail.empty()) text += ": " + problem.detail;
  if (problem.committed == "unknown") {
    text += " (the write may or may not take effect; look before repeating it)";
  }
  if (problem.committed == "partial") text += " (a part of it is done)";
  if (problem.code == "unauthenticated")
    return text + " (give a token with --token-file or CAIRN_TOKEN)";
  const auto body = json_object(response.body);
  if (body.contains("oldest_revision"))
    return text + " (oldest revision " + json_text(body, "oldest_revision") + ")";
  if (problem.code == "lock_held")
    return text + " (held by " + printable(json_bytes(body, "value").value_or("")) + ")";
  const std::string read_at = printable(response.field("cairn-revision"));
  if (problem.code == "key_not_found" && !read_at.empty())
    return text + " (read at revision " + read_at + ")";
  const std::string revision = json_text(body, "revision");
  if (!revision.empty()) text += " (current revision " + revision + ")";
  return text;
}

int accept_answer(Answer answer, HttpResponse& response) {
  switch (answer.kind) {
    case Answer::Kind::kUnreachable:
      if (answer.timed_out) return fail(kUnreachable, answer.error + ": try a longer --timeout");
      return fail(kUnreachable, "no node can be reached: " + answer.error);
    case Answer::Kind::kUnknown:
      return fail(kRefused,
                  "outcome_unknown: the write may or may not take effect; look before "
                  "repeating it (" +
                      answer.error + ")");
    case Answer::Kind::kResponse:
      break;
  }
  response = std::move(answer.response);
  if (response.status < 400) return kDone;
  return fail(kRefused, refusal_text(response));
}

Target& Target::with(std::string_view name, std::string_view value) {
  with_flag(name);
  text_ += '=';
  text_ += percent_encode(value);
  return *this;
}

Target& Target::with_flag(std::string_view name) {
  text_ += next_;
  text_ += name;
  next_ = '&';
  return *this;
}

}  // namespace cairn::tools::ctl

int main(int argc, char** argv) {
  namespace ctl = cairn::tools::ctl;
  try {
    return ctl::kvctl_main(std::vector<std::string>(argv + 1, argv + argc));
  } catch (const std::bad_alloc&) {
    return cairn::tools::fail(ctl::kRefused, "out of memory; give kvctl more, or a smaller input");
  }
}
