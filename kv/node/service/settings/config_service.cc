#include "kv/node/service/settings/config_service.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>
#include <vector>

#include "kv/command/codec/config_records.h"

namespace cairn::kv {
namespace {

using ConfigAction = ConfigRequest::Action;

/// The default timeout for settings. It is separate from Options::timeout, so that a timeout which
/// was set too short can still be changed back.
constexpr std::chrono::milliseconds kConfigTimeout{5000};
constexpr Micros kConfigPollEvery = std::chrono::seconds{1};
constexpr std::size_t kConfigNamesMax = 256;

std::optional<Error> check_config_request(const ConfigRequest& asked) {
  const std::size_t names = asked.set.size() + asked.unset.size();
  if ((asked.action == ConfigAction::kChange) != (names != 0) || names > kConfigNamesMax)
    return Error(Errc::kBadRequest, "a change, and nothing else, sets or unsets 1 to 256 names");
  if ((asked.action == ConfigAction::kRollback) != asked.version.has_value())
    return Error(Errc::kBadRequest, "a rollback, and nothing else, names a version");
  std::vector<std::string> all = asked.unset;
  for (const ConfigValue& one : asked.set) all.push_back(one.name);
  std::ranges::sort(all);
  if (std::ranges::adjacent_find(all) != all.end())
    return Error(Errc::kBadRequest, "a change may name each setting only once");
  return std::nullopt;
}

boost::system::result<ConfigState> read_config_table(const Engine& engine, raft::GroupId group,
                                                     bool with_earlier) {
  const auto records =
      engine.records(group, kConfigTable, with_earlier ? "" : kPresentConfigPrefix);
  if (!records) return records.error();
  ConfigState state{.history = engine.maintenance(group).history};
  for (const auto& [key, value] : *records)
    if (!add_config_record(key, value, state)) return make_error_code(EngineError::kCorrupt);
  if (state.versions.empty()) state.versions.emplace_back();
  std::ranges::reverse(state.versions);
  return state;
}

Result<std::vector<ConfigValue>> config_values_after(const ConfigRequest& asked,
                                                     const ConfigState& state,
                                                     const std::vector<EffectiveSetting>& known) {
  std::vector<ConfigValue> values;
  if (asked.version) {
    if (*asked.version == 0) return values;
    const auto kept = std::ranges::find(state.versions, *asked.version, &ConfigVersion::version);
    if (kept != state.versions.end()) return kept->values;
    return Error(Errc::kBadRequest, "no such version is kept: see kvctl config history");
  }
  std::map<std::string, std::string> by_name;
  for (const auto& [name, value] : state.versions.front().values) by_name[name] = value;
  for (const auto& [name, value] : asked.set) by_name[name] = value;
  for (const std::string& name : asked.unset)
    if (by_name.erase(name) == 0 && !std::ranges::contains(known, name, &EffectiveSetting::name))
      return Error(Errc::kBadRequest, "a name to unset is unknown: see kvctl config get");
  for (const auto& [name, value] : by_name) values.push_back({name, value});
  return values;
}

std::optional<std::string> config_value_in(const std::vector<ConfigValue>& values,
                                           const std::string& name) {
  const auto found = std::ranges::find(values, name, &ConfigValue::name);
  return found == values.end() ? std::nullopt : std::optional(found->value);
}

}  // namespace

void ConfigService::answer(ConfigRequest asked, std::string author, Callback<ConfigState> done) {
  if (auto bad = check_config_request(asked)) return done(std::move(*bad));
  const Micros deadline = needs_.runtime.now() + asked.timeout.or_else(kConfigTimeout);
  if (asked.action == ConfigAction::kHistory) return read(asked, deadline, std::move(done));
  if (asked.action == ConfigAction::kGet) {
    return read(asked, deadline, [this, done = std::move(done)](Result<ConfigState> state) {
      if (state && handler() != nullptr) state->settings = handler()->effective(state->history);
      done(std::move(state));
    });
  }
  if (handler() == nullptr)
    return done(Error(Errc::kBadRequest,
                      "this node's program takes no settings from the cluster: ask a kvd"));
  attempt(std::make_shared<Change>(
      Change{std::move(asked), std::move(author), deadline, std::move(done)}));
}

// --- reading -----------------------------------------------------------------------------------

bool ConfigService::has_caught_up() const {
  return needs_.storage.has_engine() && needs_.reads.reads_here(group()) &&
         needs_.replicas.find(group())->caught_up();
}

bool ConfigService::leads() const {
  const Replica* const here = needs_.replicas.find(group());
  return here != nullptr && here->serves();
}

void ConfigService::read_here(const ConfigRequest& asked, Micros deadline,
                              Callback<ConfigState> done) {
  if (!has_caught_up())
    return done(Error(Errc::kNoLeader, "partition 0 has not caught up on this node"));
  const auto read_table = [home = group(), with_earlier = asked.action == ConfigAction::kHistory](
                              const Engine& engine, const std::atomic<bool>&) {
    return read_config_table(engine, home, with_earlier);
  };
  needs_.tables.read_fresh<ConfigState>(group(), deadline, read_table, std::move(done),
                                        !asked.eventual);
}

void ConfigService::read(const ConfigRequest& asked, Micros deadline, Callback<ConfigState> done) {
  Callback<ConfigState> arrived = [this, done = std::move(done)](Result<ConfigState> state) {
    if (!state) return done(std::move(state));
    if (state->versions.empty()) return done(Error(Errc::kInternal, "a peer sent no version"));
    if (state->backup.version > backup_.version) backup_ = state->backup;
    if (state->changes.version > changes_.version) changes_ = state->changes;
    adopt(state->versions.front());
    done(std::move(state));
  };
  const auto here = [this, deadline](const ConfigRequest& same, Callback<ConfigState> answer) {
    read_here(same, deadline, std::move(answer));
  };
  needs_.reads.ask_partition({group(), deadline}, asked, here, std::move(arrived));
}

void ConfigService::adopt(const ConfigVersion& version) {
  if (handler() == nullptr || adopted_ >= version.version) return;
  adopted_ = version.version;
  sets_backups_ = std::ranges::any_of(
      version.values, [](const ConfigValue& value) { return value.name.starts_with("backup_"); });
  handler()->apply(version);
}

void ConfigService::tick() {
  if ((handler() == nullptr && !follows_backups_) || polling_) return;
  // Ask a peer if the local replica is unreadable: a leaving or diverged replica may never recover.
  const Micros now = needs_.runtime.now();
  if (has_caught_up()) {
    const Revision revision = needs_.storage.engine().revision(group());
    if (std::exchange(read_at_, revision) == revision) return;
  } else if (now < next_poll_ || needs_.reads.reads_here(group())) {
    return;
  }
  next_poll_ = now + kConfigPollEvery;
  polling_ = true;
  read({.eventual = true}, now + kConfigTimeout, [this](const Result<ConfigState>& state) {
    polling_ = false;
    if (!state) read_at_.reset();
  });
}

// --- changing ----------------------------------------------------------------------------------

void ConfigService::submit(Command command, Micros deadline, Callback<void> done) {
  if (command.record.size() > kConfigRecordBytesMax)
    return done(Error(Errc::kTooLarge, "the cluster's settings may take 16 KiB together"));
  needs_.writes.submit(group(), std::move(command), deadline,
                       [done = std::move(done)](const Result<Answer>& answer) {
                         if (!answer) return done(answer.error());
                         answer->error ? done(refusal_of(*answer)) : done({});
                       });
}

void ConfigService::replace_backup_status(const BackupStatus& next, Callback<void> done) {
  submit(config_command(next), needs_.runtime.now() + kConfigTimeout,
         [this, next, done = std::move(done)](const Result<void>& stored) {
           if (stored && next.version > backup_.version) backup_ = next;
           done(stored);
         });
}

void ConfigService::replace_change_status(const ChangeBackupStatus& next, Callback<void> done) {
  submit(config_command(next), needs_.runtime.now() + kConfigTimeout,
         [this, next, done = std::move(done)](const Result<void>& stored) {
           if (stored && next.version > changes_.version) changes_ = next;
           done(stored);
         });
}

void ConfigService::attempt(const ChangePtr& change) {
  if (needs_.runtime.now() >= change->deadline)
    return change->done(Error(Errc::kTimeout, "the settings were not changed in time: try again"));
  read({.action = change->asked.version ? ConfigAction::kHistory : ConfigAction::kGet},
       change->deadline, [this, change](const Result<ConfigState>& state) {
         state ? propose(change, *state) : change->done(state.error());
       });
}

/// Checks the change against `state` and proposes it. The settings table accepts only the next
/// version after `state`, so a concurrent change causes a retry.
void ConfigService::propose(const ChangePtr& change, const ConfigState& state) {
  const auto values =
      config_values_after(change->asked, state, handler()->effective(state.history));
  if (!values) return change->done(values.error());
  const Result<HistorySettings> history = handler()->check(*values);
  if (!history) return change->done(history.error());
  const ConfigVersion before = state.versions.front();
  if (*values == before.values) return conclude(change, before, before, *history);
  const ConfigVersion after{before.version + 1, needs_.runtime.date_ms(), change->author, *values};
  const auto store = [=, this] {
    submit(config_command(after), change->deadline, [=, this](const Result<void>& stored) {
      if (stored) return conclude(change, before, after, *history);
      stored.error().code == Errc::kRevisionMismatch ? attempt(change)
                                                     : change->done(stored.error());
    });
  };
  const std::optional<std::string> window = config_value_in(after.values, "history");
  if (!window || history->window.count() != 0 ||
      window == config_value_in(before.values, "history"))
    return store();
  needs_.tables.history_state(change->deadline, [change,
                                                 store](const Result<HistoryState>& present) {
    if (!present) return change->done(present.error());
    if (!present->serves_etcd) return store();
    change->done(Error(Errc::kBadRequest, "etcd clients need history: run `kvctl etcd off` first"));
  });
}

/// Finishes a change. The history settings that it touched are passed on to the partitions, which
/// keep their own copy. A setting that was merely unset is not passed on, because the node's own
/// value might discard the history.
void ConfigService::conclude(const ChangePtr& change, const ConfigVersion& before,
                             const ConfigVersion& after, const HistorySettings& history) {
  adopt(after);
  const ConfigState reply{.versions = {after}, .changed = after.version != before.version};
  const auto touched = [&](const std::string& name) {
    const std::optional<std::string> value = config_value_in(after.values, name);
    return value && (config_value_in(change->asked.set, name) ||
                     config_value_in(before.values, name) != value);
  };
  const bool window = touched("history"), bytes = touched("history_bytes_max");
  if (!window && !bytes) return change->done(reply);
  const auto finish = [change, reply](const Result<HistoryState>& passed_on) {
    if (passed_on) return change->done(reply);
    change->done(Error(Errc::kOutcomeUnknown,
                       "the version is stored, but some partitions may keep history as before: "
                       "see kvctl history (" +
                           passed_on.error().detail + ")",
                       Committed::kPartial));
  };
  needs_.tables.history_state(change->deadline, [=, this](const Result<HistoryState>& present) {
    if (!present) return finish(present);
    const HistorySettings wanted{(window ? history : present->settings).window,
                                 (bytes ? history : present->settings).bytes_max};
    needs_.tables.history({.change = wanted, .timeout = kConfigTimeout}, finish);
  });
}

}  // namespace cairn::kv
