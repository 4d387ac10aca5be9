#include "tools/kvctl/folder_keeper.h"

#include <algorithm>
#include <atomic>
#include <csignal>
#include <utility>

#include "tools/lib/json_view.h"
#include "tools/lib/text_table.h"
#include "tools/transfer/session.h"

namespace cairn::tools::ctl {
namespace {

constexpr std::chrono::seconds kRightsCheckPause{5};
constexpr std::chrono::seconds kCommandPauseMin{1}, kCommandPauseMax{60};
constexpr std::size_t kHeldValueBytesMax = 16u << 20;

std::atomic<bool> got_hangup{false};

/// Under nohup the signal stays ignored, for the commands too.
void catch_hangups() {
  if (std::signal(SIGHUP, [](int) { got_hangup = true; }) == SIG_IGN) std::signal(SIGHUP, SIG_IGN);
}

/// It asks the very node whose stream is being read, so the answer is about the same cluster.
std::string source_of_watch(const Context& context) {
  const Exchange asked =
      HttpClient(context.client.current())
          .send({"GET", "/v1/cluster", {}, ""},
                std::chrono::steady_clock::now() + context.settings.duration("timeout"));
  const std::string id =
      asked.response ? json_text(json_object(asked.response->body), "cluster_id") : "";
  return (context.settings.on("key") ? "the key \"" : "the prefix \"") + context.arguments[0] +
         "\" of " + (id.empty() ? "an unknown cluster" : "the cluster " + printable(id));
}

}  // namespace

ReadRights::ReadRights(const Context& context)
    : client_(context.client.endpoints(),
              std::min<std::chrono::milliseconds>(context.settings.duration("timeout"),
                                                  kRightsCheckPause)) {}

bool ReadRights::refresh() {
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

bool ReadRights::is_due() const {
  return enforced_ && std::chrono::steady_clock::now() >= asked_ + kRightsCheckPause;
}

bool ReadRights::is_surely_absent(const std::string& key) {
  if (!transfer::has_any_prefix(key, prefixes_)) return false;
  const Answer answer = client_.send({"GET", "/v1/kv/" + percent_encode(key), {}, ""});
  return parse_problem(answer.response).code == "key_not_found";
}

FolderKeeper::FolderKeeper(const Context& context)
    : context_(context),
      shown_(printable(context.settings.text("to-dir"))),
      folder_(context.settings.text("to-dir"), context.arguments[0],
              context.settings.given("exec")),
      rights_(context) {
  catch_hangups();
}

bool FolderKeeper::take_hangup() {
  return got_hangup.exchange(false);
}

void FolderKeeper::begin_listing() {
  folder_.begin_listing();
  listing_ = true;
  withheld_ = false;
  source_.clear();
}

void FolderKeeper::identify_source() {
  if (!source_.empty()) return;
  source_ = source_of_watch(context_);
  doubted_ = !folder_.source().empty() && folder_.source() != source_ &&
             !context_.settings.on("new-source") && folder_.has_any_file();
  if (!doubted_) accept_source();
}

void FolderKeeper::accept_source() {
  doubted_ = false;
  if (folder_.source() == source_) return;
  if (!folder_.source().empty())
    say(shown_ + " has followed " + printable(folder_.source()) + ", and now follows " +
        printable(source_));
  folder_.set_source(source_);
}

FolderKeeper::Outcome FolderKeeper::apply(const KeyChange& change) {
  identify_source();
  const bool puts = change.event == "put";
  if (doubted_) {
    if (!puts || !folder_.has_file(change.key)) {
      withheld_ = true;
      return Outcome::kWithheld;
    }
    accept_source();
    if (withheld_) return Outcome::kListAgain;
  }
  puts ? folder_.put(change.key, change.value) : folder_.remove(change.key);
  if (folder_.owes_command(change.key)) owe(change.key, change.revision, &change.value);
  return Outcome::kApplied;
}

void FolderKeeper::finish_listing(const std::string& revision, bool filtered) {
  identify_source();
  if (doubted_)
    throw transfer::Failure(shown_ + " follows " + printable(folder_.source()) + ", and " +
                            printable(source_) +
                            " has none of its files. Nothing was changed; check the prefix and "
                            "--endpoints, or give --new-source to remove them all");
  constexpr std::size_t kNamedKeysMax = 20;
  const std::vector<std::string> unlisted = folder_.unlisted_keys();
  const bool none_listed = unlisted.size() == folder_.files();
  std::size_t kept = 0;
  std::string names;
  for (const std::string& key : unlisted) {
    // A key that rights hide may still exist, so its file stays.
    if (!filtered || rights_.is_surely_absent(key))
      folder_.remove(key);
    else if (++kept <= kNamedKeysMax)
      names.append(" ").append(printable(key));
  }
  if (none_listed && kept == 0 && !unlisted.empty())
    say("warning: every file of " + shown_ + " was removed, since its key is gone");
  for (const std::string& key : folder_.keys_owed_a_command())
    if (!debts_.contains(key) || !folder_.has_file(key)) owe(key, revision, nullptr);
  listing_ = false;
  run_due_commands();
  if (kept > kNamedKeysMax) names += " and " + std::to_string(kept - kNamedKeysMax) + " more";
  if (kept == 0)
    say(shown_ + " is in step");
  else
    say("warning: " + shown_ +
        " keeps files that may be stale, of keys that you cannot read:" + names);
}

void FolderKeeper::owe(const std::string& key, const std::string& revision,
                       const std::string* value) {
  Debt& debt = debts_[key];
  debt.revision = revision;
  forget_value(debt);
  if (value != nullptr && held_bytes_ + value->size() <= kHeldValueBytesMax)
    held_bytes_ += debt.value.emplace(*value).size();
  make_due(key, debt);
}

void FolderKeeper::make_due(const std::string& key, Debt& debt) {
  if (!std::exchange(debt.due, true)) due_.push_back(key);
}

void FolderKeeper::forget_value(Debt& debt) {
  if (debt.value) held_bytes_ -= debt.value->size();
  debt.value.reset();
}

bool FolderKeeper::pay(const std::string& key, const Debt& debt) {
  const std::string& command = context_.settings.text("exec");
  if (!folder_.has_file(key)) return run_watch_command(command, {"delete", key, "", debt.revision});
  const std::optional<std::string> value = debt.value ? debt.value : folder_.content(key);
  if (value) return run_watch_command(command, {"put", key, *value, debt.revision});
  say("warning: the command cannot be run for " + printable(key) + ", whose file is missing");
  return false;
}

void FolderKeeper::run_due_commands() {
  if (retry_at_ && std::chrono::steady_clock::now() >= *retry_at_) {
    retry_at_.reset();
    for (auto& [key, debt] : debts_) make_due(key, debt);
  }
  for (; !due_.empty(); due_.pop_front()) {
    const std::string& key = due_.front();
    Debt& debt = debts_.at(key);
    debt.due = false;
    if (!pay(key, debt)) continue;
    folder_.settle_command(key);
    forget_value(debt);
    debts_.erase(key);
  }
  if (debts_.empty()) {
    retry_at_.reset();
    retry_pause_ = {};
  } else if (!retry_at_) {
    retry_pause_ = std::clamp(2 * retry_pause_, kCommandPauseMin, kCommandPauseMax);
    retry_at_ = std::chrono::steady_clock::now() + retry_pause_;
  }
}

}  // namespace cairn::tools::ctl
