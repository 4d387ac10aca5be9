// kvctl watch: prints the changes of a key or a prefix, runs a command for each, or keeps a folder
// in step. It goes on at another node when one is lost.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/child_process.h"
#include "tools/lib/event_stream.h"
#include "tools/lib/json_view.h"
#include "tools/lib/text_table.h"
#include "tools/transfer/session.h"
#include "tools/transfer/synced_folder.h"

namespace cairn::tools::ctl {
namespace {

/// A node says something every 15 s, so a stream that is silent for longer is dead.
constexpr std::chrono::seconds kSilenceMax{20};
constexpr std::chrono::milliseconds kReconnectPause{100};
constexpr std::chrono::seconds kRightsCheckPause{5};
constexpr std::size_t kRefusalBytesMax = 2000;
constexpr std::size_t kVariableBytesMax = 100'000;  // Linux refuses a variable of 128 KiB

std::string as_variable(const std::string& bytes) {
  const bool fits = bytes.size() <= kVariableBytesMax && bytes.find('\0') == std::string::npos;
  if (!fits) say("warning: CAIRN_KEY or CAIRN_VALUE cannot hold this and is empty; use stdin");
  return fits ? bytes : "";
}

/// Returns the last comment of a stream, which is how a node refuses one for a while.
std::string last_comment(const std::string& stream) {
  const std::size_t at = ('\n' + stream).rfind("\n: ");
  if (at == std::string::npos) return "the stream ended";
  const std::string code = printable(stream.substr(at + 2, stream.find('\n', at) - at - 2));
  return code != "overloaded"
             ? code
             : code + ": a limit on watches or requests is reached; end some, or raise the limit";
}

/// What the user may read. It has a connection of its own, since it asks during a stream.
class ReadRights {
 public:
  explicit ReadRights(const Context& context)
      : client_(context.client.endpoints(),
                std::min<std::chrono::milliseconds>(context.settings.duration("timeout"),
                                                    kRightsCheckPause)) {}

  /// Asks a node, and returns whether the rights have changed.
  bool refresh() {
    const Answer answer = client_.send({"GET", "/v1/auth/whoami", {}, ""});
    asked_ = std::chrono::steady_clock::now();
    if (answer.kind != Answer::Kind::kResponse) return false;
    // A release without access control does not know the route.
    if (answer.response.status >= 400 && answer.response.status != 404) return false;
    const auto caller = json_object(answer.response.body);
    enforced_ = json_text(caller, "enabled") == "true";
    auto prefixes = enforced_ ? transfer::readable_prefixes(caller) : std::vector<std::string>{""};
    return std::exchange(prefixes_, prefixes) != prefixes;
  }

  [[nodiscard]] bool is_due() const {
    return enforced_ && std::chrono::steady_clock::now() >= asked_ + kRightsCheckPause;
  }

  /// Says whether the user may read the key, and a node confirms that it is absent.
  bool is_surely_absent(const std::string& key) {
    if (!transfer::has_any_prefix(key, prefixes_)) return false;
    const Answer answer = client_.send({"GET", "/v1/kv/" + percent_encode(key), {}, ""});
    return parse_problem(answer.response).code == "key_not_found";
  }

 private:
  ClusterClient client_;
  std::chrono::steady_clock::time_point asked_;
  bool enforced_ = true;  // until a node says otherwise
  std::vector<std::string> prefixes_;
};

class WatchFollower {
 public:
  /// `folder` is that of --to-dir, or null.
  WatchFollower(const Context& context, transfer::SyncedFolder* folder)
      : context_(context),
        folder_(folder),
        rights_(context),
        left_(context.settings.given("count") ? context.settings.number("count") : UINT64_MAX) {}

  /// Follows the stream until it must end, and returns the exit status.
  int follow(const std::string& target) {
    const auto timeout = context_.settings.duration("timeout");
    auto give_up = std::chrono::steady_clock::now() + timeout;
    std::string told_refusal;
    std::size_t unreachable_in_a_row = 0;
    for (std::size_t tries = 1;; ++tries) {
      if (folder_ != nullptr && cursor_.empty() && (tries == 1 || begun_)) rights_.refresh();
      HttpRequest request{"GET", target, {{"Accept", "text/event-stream"}}, ""};
      if (!cursor_.empty()) request.fields.emplace_back("Last-Event-ID", cursor_);
      stream_ = {};
      unfinished_.clear();
      opening_.clear();
      const std::string node = context_.client.current().url();
      const Exchange ended = context_.client.stream(
          request, kSilenceMax, [this](std::string_view bytes) { return take_or_fail(bytes); });
      if (status_) return *status_;
      if (std::exchange(rereading_, false)) continue;
      std::string why = ended.response ? last_comment(connected_ ? "" : opening_) : ended.error;
      if (ended.response && ended.response->status >= 400) {
        const Problem problem = parse_problem(*ended.response);
        why = problem.code + ": " + problem.detail;
        const bool of_a_proxy = problem.code.starts_with("http_5");
        if (!problem.retryable && !of_a_proxy) return fail(kRefused, why);
      }
      unreachable_in_a_row = ended.connected ? 0 : unreachable_in_a_row + 1;
      if (!begun_ && unreachable_in_a_row >= context_.client.size())
        return fail(kUnreachable, "no node can be reached: " + node + ": " + why);
      const bool refused = ended.response && !connected_;
      const bool is_news = refused && told_refusal.empty();
      if (refused) told_refusal = why;
      if (connected_) {
        give_up = std::chrono::steady_clock::now() + timeout;
        told_refusal.clear();
      }
      if (context_.settings.on("once") && std::chrono::steady_clock::now() >= give_up)
        return fail(told_refusal.empty() ? kUnreachable : kRefused,
                    "--timeout is over and the folder is not in step: " +
                        (told_refusal.empty() ? why : told_refusal));
      if (std::exchange(connected_, false) || tries == 1 || is_news)
        say(node + ": " + why + "; trying again");
      std::this_thread::sleep_for(kReconnectPause);
    }
  }

 private:
  bool take_or_fail(std::string_view bytes) {
    try {
      return take(bytes);
    } catch (const transfer::Failure& failure) {
      status_ = fail(kRefused, failure.what());
      return false;
    }
  }

  /// An event is told once an id has come that resumes behind it, so a reconnect repeats none.
  bool take(std::string_view bytes) {
    if (!connected_ && opening_.size() < kRefusalBytesMax) opening_ += bytes;
    stream_.feed(bytes);
    while (std::optional<StreamEvent> event = stream_.next()) {
      // A stream that has only a comment is a refusal.
      if (!event->name.empty() && !std::exchange(connected_, true))
        say("watching at " + context_.client.current().url());
      const bool progress = event->name == "progress";
      if (progress && note_filter(*event) && folder_ != nullptr && !listing_)
        return read_again("your rights have changed");
      if (event->name == "compacted" && folder_ != nullptr)
        return read_again("the events that were missed are no longer kept");
      if (event->name == "compacted") {
        status_ = fail(kRefused,
                       "compacted: those events are no longer kept; read the keys anew, and watch "
                       "--after the revision of that answer");
        return false;
      }
      const std::string id = event->id;
      if (event->name == "put" || event->name == "delete") unfinished_.push_back(std::move(*event));
      if (id.empty()) continue;
      cursor_ = id;
      begun_ = true;
      for (const StreamEvent& change : std::exchange(unfinished_, {})) {
        const int status = tell(change);
        if (status != kDone || --left_ == 0) status_ = status;
        if (status_) return false;
      }
      if (progress && folder_ != nullptr && std::exchange(listing_, false))
        finish_listing(json_text(json_object(event->data), "revision"));
      if (status_) return false;
    }
    if (folder_ != nullptr && !listing_ && rights_.is_due() && rights_.refresh())
      return read_again("your rights have changed");
    return true;
  }

  /// Returns false, which ends the stream.
  bool read_again(const std::string& why) {
    say(why + "; reading all keys again");
    folder_->begin_listing();
    listing_ = rereading_ = begun_ = true;
    connected_ = false;
    cursor_.clear();
    return false;
  }

  /// The first progress marks the end of the present items.
  void finish_listing(const std::string& revision) {
    constexpr std::size_t kNamedKeysMax = 20;
    std::size_t kept = 0;
    std::string names;
    for (const std::string& key : folder_->unlisted_keys()) {
      // A key that rights hide may still exist, so its file stays.
      if (filtered_ && !rights_.is_surely_absent(key)) {
        if (++kept <= kNamedKeysMax) names.append(" ").append(printable(key));
        continue;
      }
      folder_->remove(key);
      if (!context_.settings.given("exec")) continue;
      if (const int status = execute("delete", key, "", revision); status != kDone) {
        status_ = status;
        return;
      }
    }
    if (kept > kNamedKeysMax) names += " and " + std::to_string(kept - kNamedKeysMax) + " more";
    const std::string folder = printable(context_.settings.text("to-dir"));
    if (kept == 0)
      say(folder + " is in step");
    else
      say("warning: " + folder +
          " keeps files that may be stale, of keys that you cannot read:" + names);
    if (context_.settings.on("once"))
      status_ = command_failed_ ? fail(kRefused, "the command of --exec has failed") : kDone;
  }

  /// Returns whether rights have begun or ceased to hide keys.
  bool note_filter(const StreamEvent& progress) {
    const bool filtered = json_text(json_object(progress.data), "filtered") == "true";
    if (std::exchange(filtered_, filtered) == filtered) return false;
    if (filtered) say("your rights hide a part of the watched keys, whose changes are left out");
    return true;
  }

  int tell(const StreamEvent& event) {
    auto data = json_object(event.data);
    const std::string key = json_bytes(data, "key").value_or("");
    const std::string value = json_bytes(data, "value").value_or("");
    const std::string revision = json_text(data, "revision");
    const bool changed = folder_ == nullptr ||
                         (event.name == "put" ? folder_->put(key, value) : folder_->remove(key));
    if (context_.settings.given("exec"))
      return changed ? execute(event.name, key, value, revision) : kDone;
    // Files often hold secrets, which do not belong into the log of a service.
    if (folder_ != nullptr && !context_.settings.given("output")) return kDone;
    if (context_.output == Output::kRaw) return show(event.name + "\t" + key + "\t" + value + "\n");
    if (context_.output == Output::kJson) {
      data["event"] = event.name;
      return show(boost::json::serialize(data) + "\n");
    }
    std::string line =
        revision + (event.name == "put" ? "  put     " : "  delete  ") + printable(key);
    if (event.name == "put") line += "  " + printable(value);
    if (data.contains("reason")) line += "  (" + printable(json_text(data, "reason")) + ")";
    if (const auto* previous = data.if_contains("prev"); previous && previous->is_object())
      line += "  (was " + printable(json_bytes(previous->get_object(), "value").value_or("")) + ")";
    return show(line + "\n");
  }

  /// Keys and values reach the command as data, never as a part of its text.
  int execute(const std::string& event, const std::string& key, const std::string& value,
              const std::string& revision) {
    ChildProcess child({{"/bin/sh", "-c", context_.settings.text("exec")},
                        {{"CAIRN_EVENT", event},
                         {"CAIRN_KEY", as_variable(key)},
                         {"CAIRN_VALUE", as_variable(value)},
                         {"CAIRN_REVISION", revision}},
                        value});
    if (!child.failure().empty()) return fail(kRefused, child.failure());
    const int status = child.wait();
    if (const int signal = ChildProcess::signal_passed_on())
      return die_if_interrupted(128 + signal);
    command_failed_ = command_failed_ || status != 0;
    if (status != 0)
      say("the command ended with status " + std::to_string(status) + " at revision " + revision);
    return kDone;
  }

  const Context& context_;
  transfer::SyncedFolder* folder_;
  ReadRights rights_;
  bool listing_ = true;  // The folder is still being given the present items.
  std::uint64_t left_;   // events until --count is reached
  EventStream stream_;
  std::vector<StreamEvent> unfinished_;
  std::string cursor_;
  bool begun_ = false;  // From then on it outlasts any outage.
  bool connected_ = false;
  std::string opening_;  // what a stream has sent before its first event
  bool filtered_ = false;
  bool rereading_ = false;  // The stream was ended in order to read all keys again.
  bool command_failed_ = false;
  std::optional<int> status_;
};

int follow_into_folder(const Context& context, Target target) {
  const Settings& settings = context.settings;
  if (settings.given("after") || settings.given("filter"))
    return fail(kUsage, "--to-dir needs all keys and all changes: leave out --after and --filter");
  if (!settings.on("initial")) target.with_flag("initial");
  try {
    transfer::SyncedFolder folder(settings.text("to-dir"), context.arguments[0]);
    return WatchFollower(context, &folder).follow(target.text());
  } catch (const transfer::Failure& failure) {
    return fail(kRefused, failure.what());
  }
}

int follow_watch(const Context& context) {
  const Settings& settings = context.settings;
  Target target("/v1/watch");
  target.with(settings.on("key") ? "key" : "prefix", context.arguments[0]);
  for (const char* name : {"after", "filter"})
    if (settings.given(name)) target.with(name, settings.text(name));
  for (const char* name : {"prev", "initial"})
    if (settings.on(name)) target.with_flag(name);
  if (settings.on("latest")) target.with("mode", "latest");
  if (settings.given("to-dir")) return follow_into_folder(context, target);
  if (settings.on("once")) return fail(kUsage, "--once goes with --to-dir");
  return WatchFollower(context, nullptr).follow(target.text());
}

}  // namespace

Verb watch_verb() {
  return {"watch",
          "PREFIX",
          "show each change as it happens",
          "kvctl watch config/\n"
          "  kvctl watch config/ --to-dir /etc/app\n"
          "  kvctl watch config/app --key --exec 'cat > app.conf; echo \"$CAIRN_REVISION\"'",
          1,
          1,
          {switch_flag("key", "watch this very key, not all that begin so"),
           text_flag("after", "REV", "begin behind this revision; 0: with the oldest kept"),
           switch_flag("initial", "begin with the present items, as puts"),
           text_flag("filter", "put|delete", "only events of this kind"),
           switch_flag("prev", "show the value before as well"),
           switch_flag("latest", "leave out what has been replaced when it would be read"),
           text_flag("exec", "COMMAND",
                     "run it for each event, with CAIRN_EVENT, CAIRN_KEY, CAIRN_VALUE and "
                     "CAIRN_REVISION set and the value on stdin"),
           {.name = "to-dir",
            .kind = Setting::Kind::kPath,
            .argument = "DIR",
            .help = "keep a file for each key in this folder, and replace each atomically",
            .flag_only = true},
           switch_flag("once", "with --to-dir: end as soon as the folder is in step"),
           {.name = "count",
            .kind = Setting::Kind::kNumber,
            .argument = "N",
            .help = "end after so many events",
            .min = 1,
            .flag_only = true}},
          follow_watch};
}

}  // namespace cairn::tools::ctl
