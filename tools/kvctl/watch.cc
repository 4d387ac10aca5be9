// kvctl watch: prints the changes of a key or a prefix, runs a command for each, or keeps a folder
// in step. It goes on at another node when one is lost.
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tools/kvctl/flags.h"
#include "tools/kvctl/folder_keeper.h"
#include "tools/kvctl/kvctl.h"
#include "tools/kvctl/watch_command.h"
#include "tools/lib/client/event_stream.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/text_table.h"

namespace cairn::tools::ctl {
namespace {

/// A node says something every 15 s, so a stream that is silent for longer is dead.
constexpr std::chrono::seconds kSilenceMax{20};
constexpr std::chrono::milliseconds kReconnectPause{100};
constexpr std::size_t kRefusalBytesMax = 2000;

/// Returns the last comment of a stream, which is how a node refuses one for a while.
std::string last_comment(const std::string& stream) {
  const std::size_t at = ('\n' + stream).rfind("\n: ");
  if (at == std::string::npos) return "the stream ended";
  const std::string code = printable(stream.substr(at + 2, stream.find('\n', at) - at - 2));
  return code != "overloaded"
             ? code
             : code + ": a limit on watches or requests is reached; end some, or raise the limit";
}

class WatchFollower {
 public:
  /// `folder` is that of --to-dir, or null.
  WatchFollower(const Context& context, FolderKeeper* folder)
      : context_(context),
        folder_(folder),
        left_(context.settings.given("count") ? context.settings.number("count") : UINT64_MAX) {}

  /// Follows the stream until it must end, and returns the exit status.
  int follow(const std::string& target) {
    const auto timeout = context_.settings.duration("timeout");
    auto give_up = std::chrono::steady_clock::now() + timeout;
    std::string told_refusal;
    std::size_t unreachable_in_a_row = 0;
    for (std::size_t tries = 1;; ++tries) {
      if (folder_ != nullptr && cursor_.empty() && (tries == 1 || begun_))
        folder_->rights().refresh();
      const std::string node = context_.client.current().url();
      const Exchange ended = read_stream(target);
      if (status_) return *status_;
      if (std::exchange(rereading_, false)) continue;
      std::string why = ended.response ? last_comment(connected_ ? "" : opening_) : ended.error;
      if (ended.response && ended.response->status >= 400) {
        const Problem problem = parse_problem(*ended.response);
        why = problem.code + ": " + problem.detail;
        // A restored cluster refuses the cursor. Any other mistake shows again without one.
        if (folder_ != nullptr && !cursor_.empty() && problem.code == "bad_request") {
          start_over("the watch cannot be resumed, as after a restore");
          continue;
        }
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
  Exchange read_stream(const std::string& target) {
    if (!guarded([this] { return attend_folder(); })) return {};
    HttpRequest request{"GET", target, {{"Accept", "text/event-stream"}}, ""};
    if (!cursor_.empty()) request.fields.emplace_back("Last-Event-ID", cursor_);
    stream_ = {};
    unfinished_.clear();
    opening_.clear();
    std::function<bool()> while_silent;
    if (folder_ != nullptr)
      while_silent = [this] { return guarded([this] { return attend_folder(); }); };
    return context_.client.stream(
        request, kSilenceMax,
        [this](std::string_view bytes) { return guarded([&] { return take(bytes); }); },
        while_silent);
  }

  /// A step returns whether the stream goes on. No exception may pass through the HTTP client.
  bool guarded(const std::function<bool()>& step) {
    try {
      return step();
    } catch (const transfer::Failure& failure) {
      status_ = fail(kRefused, failure.what());
    } catch (const WatchEnded& ended) {
      status_ = ended.status;
    }
    return false;
  }

  [[nodiscard]] bool has_folder_in_step() const {
    return folder_ != nullptr && !folder_->is_listing();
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
      if (progress && note_filter(*event) && has_folder_in_step())
        return read_again("your rights have changed");
      if (event->name == "compacted" && folder_ != nullptr)
        return read_again("the events that were missed are no longer kept");
      if (event->name == "compacted")
        throw transfer::Failure(
            "compacted: those events are no longer kept; read the keys again, and watch --after "
            "the revision of that answer");
      boost::json::object data = json_object(event->data);
      // A folder takes a revision only when all of it has come.
      const bool waits = event->id.empty() || (has_folder_in_step() && data.contains("more"));
      const std::string revision = json_text(data, "revision");
      if (event->name == "put" || event->name == "delete")
        unfinished_.emplace_back(event->name, std::move(data));
      if (waits) continue;
      cursor_ = event->id;
      begun_ = true;
      if (!tell_unfinished()) return false;
      has_progressed_ = has_progressed_ || progress;
      if (progress && folder_ != nullptr && folder_->is_listing() && !finish_listing(revision))
        return read_again("the source has changed");
    }
    if (has_folder_in_step() && folder_->rights().is_due() && folder_->rights().refresh())
      return read_again("your rights have changed");
    return attend_folder();
  }

  bool tell_unfinished() {
    for (auto& [event, data] : std::exchange(unfinished_, {})) {
      const KeyChange change{event, json_bytes(data, "key").value_or(""),
                             json_bytes(data, "value").value_or(""), json_text(data, "revision")};
      if (folder_ != nullptr && !folder_->apply(change)) continue;
      if (const int status = tell(change, data); status != kDone) throw WatchEnded(status);
      if (--left_ > 0) continue;
      if (folder_ != nullptr) folder_->run_due_commands();
      throw WatchEnded(kDone);
    }
    // With --latest the commands wait for the other revisions that have arrived.
    if (has_folder_in_step() && !context_.settings.on("latest")) folder_->run_due_commands();
    return true;
  }

  /// Does what is due without an event, and returns whether the stream goes on.
  bool attend_folder() {
    if (folder_ == nullptr) return true;
    folder_->check_path();
    if (FolderKeeper::take_hangup()) return read_again("SIGHUP has come");
    if (has_folder_in_step()) folder_->run_due_commands();
    return true;
  }

  void start_over(const std::string& why) {
    say(why + "; reading all keys again");
    folder_->begin_listing();
    begun_ = true;
    connected_ = false;
    cursor_.clear();
  }

  /// Returns false, which ends the stream.
  bool read_again(const std::string& why) {
    start_over(why);
    rereading_ = true;
    return false;
  }

  /// The first progress marks the end of the present items. Returns false if they must come again.
  bool finish_listing(const std::string& revision) {
    if (!folder_->finish_listing(revision, filtered_)) return false;
    if (!context_.settings.on("once")) return true;
    if (!folder_->owes_commands()) throw WatchEnded(kDone);
    throw transfer::Failure("the command of --exec has failed; the next run tries it again");
  }

  /// Returns whether rights have begun or ceased to hide keys.
  bool note_filter(const StreamEvent& progress) {
    const bool filtered = json_text(json_object(progress.data), "filtered") == "true";
    if (std::exchange(filtered_, filtered) == filtered) return false;
    if (filtered) say("your rights hide a part of the watched keys, whose changes are left out");
    return true;
  }

  /// The present items come in the order of their keys, so no revision resumes among them.
  [[nodiscard]] std::string advice_on_resuming(std::uint64_t revision) const {
    if (!context_.settings.on("initial") || has_progressed_)
      return "resume with --after " + std::to_string(revision - 1) +
             (context_.settings.on("initial") ? " in place of --initial" : "");
    return "it is one of the present items, so begin again with --initial";
  }

  int tell(const KeyChange& change, boost::json::object& data) {
    const auto& [event, key, value, revision] = change;
    if (context_.settings.given("exec")) {
      if (folder_ != nullptr || run_watch_command(context_.settings.text("exec"), change))
        return kDone;
      return fail(kRefused, "the event of " + printable(key) + " was not handled; " +
                                advice_on_resuming(json_number(data, "revision")));
    }
    // Files often hold secrets, which do not belong into the log of a service.
    if (folder_ != nullptr && !context_.settings.given("output")) return kDone;
    if (context_.output == Output::kRaw) return show(event + "\t" + key + "\t" + value + "\n");
    if (context_.output == Output::kJson) {
      data["event"] = event;
      return show(boost::json::serialize(data) + "\n");
    }
    std::string line = revision + (event == "put" ? "  put     " : "  delete  ") + printable(key);
    if (event == "put") line += "  " + printable(value, Hidden::kInValues);
    if (data.contains("reason")) line += "  (" + printable(json_text(data, "reason")) + ")";
    if (const auto* previous = data.if_contains("prev"); previous && previous->is_object())
      line +=
          "  (was " +
          printable(json_bytes(previous->get_object(), "value").value_or(""), Hidden::kInValues) +
          ")";
    return show(line + "\n");
  }

  const Context& context_;
  FolderKeeper* folder_;
  std::uint64_t left_;  // events until --count is reached
  EventStream stream_;
  std::vector<std::pair<std::string, boost::json::object>> unfinished_;  // names and data
  std::string cursor_;
  bool begun_ = false;  // From then on it outlasts any outage.
  bool connected_ = false;
  bool has_progressed_ = false;
  std::string opening_;  // what a stream has sent before its first event
  bool filtered_ = false;
  bool rereading_ = false;  // The stream was ended in order to read all keys again.
  std::optional<int> status_;
};

int follow_into_folder(const Context& context, Target target) {
  const Settings& settings = context.settings;
  if (settings.given("after") || settings.given("filter"))
    return fail(kUsage, "--to-dir needs all keys and all changes: leave out --after and --filter");
  if (!settings.on("initial")) target.with_flag("initial");
  try {
    FolderKeeper folder(context);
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
  // A node would leave out parts of revisions, which a folder's command must see whole.
  const bool whole_revisions = settings.given("to-dir") && settings.given("exec");
  if (settings.on("latest") && !whole_revisions) target.with("mode", "latest");
  if (settings.given("to-dir")) return follow_into_folder(context, target);
  for (const std::string name : {"once", "new-source"})
    if (settings.on(name)) return fail(kUsage, "--" + name + " goes with --to-dir");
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
          {switch_flag("key", "watch only this key, not all keys with this prefix"),
           text_flag("after", "REV", "begin after this revision; 0: with the oldest kept"),
           switch_flag("initial", "begin with the present items, as puts"),
           text_flag("filter", "put|delete", "only events of this kind"),
           switch_flag("prev", "show the value before as well"),
           switch_flag("latest", "leave out what has been replaced when it would be read"),
           text_flag("exec", "COMMAND",
                     "run it for each event, with CAIRN_EVENT, CAIRN_KEY, CAIRN_VALUE and "
                     "CAIRN_REVISION set and the value on stdin; a failure ends the watch"),
           path_flag("to-dir", "DIR",
                     "keep a file for each key in this folder, and replace each atomically"),
           switch_flag("once", "with --to-dir: end as soon as the folder is in step"),
           switch_flag("new-source",
                       "with --to-dir: follow another prefix or cluster even if most files go"),
           number_flag("count", "N", "", "end after so many events", 1)},
          follow_watch};
}

}  // namespace cairn::tools::ctl
