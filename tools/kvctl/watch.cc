// kvctl watch: prints the changes of a key or a prefix, runs a command for each, or keeps a folder
// in step. It goes on at another node when one is lost.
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
#include "tools/transfer/synced_folder.h"

namespace cairn::tools::ctl {
namespace {

/// A node says something every 15 s, so a stream that is silent for longer is dead.
constexpr std::chrono::seconds kSilenceMax{20};
constexpr std::chrono::milliseconds kReconnectPause{100};
constexpr std::size_t kVariableBytesMax = 100'000;  // Linux refuses a variable of 128 KiB

std::string as_variable(const std::string& bytes) {
  const bool fits = bytes.size() <= kVariableBytesMax && bytes.find('\0') == std::string::npos;
  if (!fits) say("warning: CAIRN_KEY or CAIRN_VALUE cannot hold this and is empty; use stdin");
  return fits ? bytes : "";
}

class WatchFollower {
 public:
  /// `folder` is that of --to-dir, or null.
  WatchFollower(const Context& context, transfer::SyncedFolder* folder)
      : context_(context),
        folder_(folder),
        left_(context.settings.given("count") ? context.settings.number("count") : UINT64_MAX) {}

  /// Follows the stream until it must end, and returns the exit status.
  int follow(const std::string& target) {
    for (std::size_t tries = 1;; ++tries) {
      HttpRequest request{"GET", target, {{"Accept", "text/event-stream"}}, ""};
      if (!cursor_.empty()) request.fields.emplace_back("Last-Event-ID", cursor_);
      stream_ = {};
      unfinished_.clear();
      const std::string node = context_.client.current().url();
      const Exchange ended = context_.client.stream(
          request, kSilenceMax, [this](std::string_view bytes) { return take_or_fail(bytes); });
      if (status_) return *status_;
      std::string why = ended.response ? "the stream ended" : ended.error;
      if (ended.response && ended.response->status >= 400) {
        const Problem problem = parse_problem(*ended.response);
        why = problem.code + ": " + problem.detail;
        const bool of_a_proxy = problem.code.starts_with("http_5");
        if (!problem.retryable && !of_a_proxy) return fail(kRefused, why);
      }
      if (!begun_ && !ended.connected && tries >= context_.client.size())
        return fail(kUnreachable, "no node can be reached: " + node + ": " + why);
      if (std::exchange(connected_, false) || tries == 1) say(node + ": " + why + "; trying again");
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
    stream_.feed(bytes);
    while (std::optional<StreamEvent> event = stream_.next()) {
      // A stream that has only a comment is a refusal.
      if (!event->name.empty() && !std::exchange(connected_, true))
        say("watching at " + context_.client.current().url());
      const bool progress = event->name == "progress";
      if (progress) note_progress(*event);
      if (event->name == "compacted" && folder_ != nullptr) {
        say("the events that were missed are no longer kept; reading all keys again");
        folder_->begin_listing();
        listing_ = true;
        cursor_.clear();
        return false;
      }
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
      if (progress && folder_ != nullptr && std::exchange(listing_, false)) finish_listing();
      if (status_) return false;
    }
    return true;
  }

  /// The first progress marks the end of the present items.
  void finish_listing() {
    // A key that rights hide may still exist, so its file stays.
    if (!warned_) folder_->remove_unlisted();
    say(printable(context_.settings.text("to-dir")) + " is in step");
    if (context_.settings.on("once")) status_ = kDone;
  }

  void note_progress(const StreamEvent& event) {
    if (json_text(json_object(event.data), "filtered") == "true" && !std::exchange(warned_, true))
      say("your rights hide a part of the watched keys, whose changes are left out");
  }

  int tell(const StreamEvent& event) const {
    auto data = json_object(event.data);
    const std::string key = json_bytes(data, "key").value_or("");
    const std::string value = json_bytes(data, "value").value_or("");
    const std::string revision = json_text(data, "revision");
    if (folder_ != nullptr && event.name == "put") folder_->put(key, value);
    if (folder_ != nullptr && event.name == "delete") folder_->remove(key);
    if (context_.settings.given("exec")) return execute(event.name, key, value, revision);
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
              const std::string& revision) const {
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
    if (status != 0)
      say("the command ended with status " + std::to_string(status) + " at revision " + revision);
    return kDone;
  }

  const Context& context_;
  transfer::SyncedFolder* folder_;
  bool listing_ = true;  // The folder is still being given the present items.
  std::uint64_t left_;   // events until --count is reached
  EventStream stream_;
  std::vector<StreamEvent> unfinished_;
  std::string cursor_;
  bool begun_ = false;  // From then on it outlasts any outage.
  bool connected_ = false;
  bool warned_ = false;  // of a filter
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
