#include "tools/kvctl/folder_keeper.h"

#include <algorithm>
#include <atomic>
#include <csignal>
#include <utility>

#include "kv/command/util/count_text.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/text_table.h"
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
  source_.clear();
}

void FolderKeeper::identify_source() {
  if (!source_.empty()) return;
  source_ = source_of_watch(context_);
  if (folder_.source().empty()) folder_.set_source(source_);
  doubted_ = folder_.source() != source_ && trusted_ != source_ &&
             !context_.settings.on("new-source") && folder_.presence().files > 0;
}

void FolderKeeper::trust_source_or_fail() {
  const auto [files, unlisted] = folder_.presence();
  if (2 * unlisted > files)
    throw transfer::Failure(shown_ + " follows " + printable(folder_.source()) + ", and " +
                            printable(source_) + " would remove " + std::to_string(unlisted) +
                            " of its " + kv::count_text(files, "file") +
                            ". Nothing was changed; check the prefix and --endpoints, or give "
                            "--new-source");
  trusted_ = source_;
}

bool FolderKeeper::apply(const KeyChange& change) {
  check_path();
  identify_source();
  const bool puts = change.event == "put";
  if (doubted_) {
    folder_.note_listed(change.key, puts);
    return false;
  }
  puts ? folder_.put(change.key, change.value) : folder_.remove(change.key);
  if (folder_.owes_command(change.key)) owe(change.key, change.revision, &change.value);
  return true;
}

bool FolderKeeper::finish_listing(const std::string& revision, bool filtered) {
  check_path();
  identify_source();
  if (doubted_) {
    trust_source_or_fail();
    return false;
  }
  const std::vector<std::string> stale = remove_unlisted(filtered);
  for (const std::string& key : folder_.keys_owed_a_command())
    if (!debts_.contains(key) || !folder_.has_file(key)) owe(key, revision, nullptr);
  listing_ = false;
  run_due_commands();
  check_path();
  // A sync that has been in step goes on, so that one new key cannot stop it on every machine.
  const std::size_t foreign = folder_.keys_with(transfer::SyncedFolder::Lack::kForeignFile);
  if (!std::exchange(has_listed_, true) && foreign > 0)
    throw transfer::Failure(shown_ + " has " + kv::count_text(foreign, "file") +
                            " of somebody else where a key belongs. Move away what is named "
                            "above, and start kvctl again");
  tell_state(stale);
  return true;
}

std::vector<std::string> FolderKeeper::remove_unlisted(bool filtered) {
  std::vector<std::string> stale;
  std::size_t removed = 0;
  for (std::string& key : folder_.unlisted_keys()) {
    // A key that rights hide may still exist, so its file stays.
    if (filtered && !rights_.is_surely_absent(key)) {
      stale.push_back(std::move(key));
      continue;
    }
    folder_.remove(key);
    ++removed;
  }
  trusted_.clear();
  if (folder_.source() != source_) {
    say(shown_ + " has followed " + printable(folder_.source()) + ", and now follows " +
        printable(source_));
    if (removed > 0) say("warning: the new source has removed " + kv::count_text(removed, "file"));
    folder_.set_source(source_);
  } else if (removed > 0 && folder_.files() == 0) {
    say("warning: every file of " + shown_ + " was removed, since its key is gone");
  }
  return stale;
}

void FolderKeeper::tell_state(const std::vector<std::string>& stale) const {
  using Lack = transfer::SyncedFolder::Lack;
  constexpr std::size_t kNamedKeysMax = 20;
  std::string names;
  for (std::size_t i = 0; i < std::min(stale.size(), kNamedKeysMax); ++i)
    names.append(" ").append(printable(stale[i]));
  if (stale.size() > kNamedKeysMax)
    names += " and " + std::to_string(stale.size() - kNamedKeysMax) + " more";
  if (!stale.empty())
    say("warning: " + shown_ +
        " keeps files that may be stale, of keys that you cannot read:" + names);
  const std::size_t blocked =
      folder_.keys_with(Lack::kPathTaken) + folder_.keys_with(Lack::kForeignFile);
  const std::size_t pathless = folder_.keys_with(Lack::kNoPath);
  if (blocked > 0)
    say("warning: " + shown_ + " is not in step: something else is in the way of " +
        kv::count_text(blocked, "key"));
  else if (stale.empty() && pathless > 0)
    say(shown_ + " is in step, except for " + kv::count_text(pathless, "key") +
        " that cannot be a path");
  else if (stale.empty())
    say(shown_ + " is in step");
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
