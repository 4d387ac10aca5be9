// The steps of a session that look at, load and delete its keys.
#include <algorithm>
#include <array>
#include <thread>

#include "kv/command/util/count_text.h"
#include "tools/bench/session.h"
#include "tools/bench/workloads/survey.h"
#include "tools/lib/output/console.h"

namespace cairn::tools::bench {
namespace {

constexpr int kCleanupTries = 3;
constexpr std::chrono::seconds kCleanupPause{1};
constexpr std::chrono::seconds kSurveyProgressEvery{1};

/// Says whether it writes to the first --keys keys, and not only to those behind them.
bool overwrites(const Mix& mix) {
  return std::ranges::any_of(std::array{Kind::kPut, Kind::kModify, Kind::kTxn, Kind::kGuarded},
                             [&mix](Kind kind) { return mix.share(kind) > 0; });
}

bool was_forbidden(const Tally& tally) {
  return std::ranges::any_of(
      std::array{"forbidden", "http_403", "grpc_7"},
      [&tally](const char* code) { return tally.errors_by_code.contains(code); });
}

}  // namespace

std::uint64_t Session::first_written() const {
  return options_.load || overwrites(*options_.work.mix) ? 0 : options_.work.keys;
}

std::optional<Trouble> Session::survey_keys() {
  Survey survey(options_.work, first_written());
  const Phase phase{.what = Phase::What::kSurvey, .survey = &survey};
  auto next_progress = Clock::now() + kSurveyProgressEvery;
  // A page without items ends it, and leaves the start where it was.
  for (std::string start; !survey.is_over() && survey.start() != start;) {
    start = survey.start();
    const RunResult result = run_phase(phase, "survey");
    if (interrupted_) return Trouble{kFailed, kInterrupted};
    if (!result.lost.empty()) return Trouble{kUnreachable, result.lost};
    if (result.tally.errors > 0)
      return Trouble{
          kFailed,
          "the keys cannot be read before they are overwritten: " + result.tally.causes_text() +
              (was_forbidden(result.tally) ? "; --overwrite writes them unseen" : "")};
    if (Clock::now() < next_progress) continue;
    next_progress = Clock::now() + kSurveyProgressEvery;
    say("survey: the keys are read up to " + start);
  }
  const std::optional<std::string>& foreign = survey.foreign_key();
  if (!foreign) return std::nullopt;
  return Trouble{kUsage, "the store's key " + *foreign +
                             " has a value that is not kvbench's, so nothing was written: give a "
                             "--prefix that is not in use, or --overwrite to replace such values"};
}

void Session::announce_writes() const {
  const Work& work = options_.work;
  std::string keys = "the key " + key_of(work, 0);
  if (work.keys > 1)
    keys = "the " + kv::count_text(work.keys, "key") + " from " + key_of(work, 0) + " to " +
           key_of(work, work.keys - 1);
  if (work.mix->adds_keys()) keys += " and those that follow";
  if (first_written() > 0) keys = "the keys from " + key_of(work, first_written()) + " on";
  if (options_.cleanup)
    return say("kvbench will overwrite " + keys + ", and delete them at the end");
  say("warning: kvbench will overwrite " + keys + ", and leave what it writes; see " +
      (work.prefix.empty() ? "--prefix and --cleanup" : "--cleanup"));
}

std::optional<Trouble> Session::load() {
  if (!cluster_ && (options_.load || writes())) {
    if (auto trouble = options_.overwrite ? std::nullopt : survey_keys()) return trouble;
    announce_writes();
  }
  keys_reached_ = options_.work.keys;
  if (!options_.load) return std::nullopt;
  const RunResult result = run_phase({.what = Phase::What::kLoad}, "load");
  if (!result.lost.empty()) return Trouble{kUnreachable, result.lost};
  // The lanes take the keys in turns, so a load that ends early has not come further.
  const Tally& tally = result.tally;
  const std::uint64_t waiting = std::min<std::uint64_t>(tally.put_off, tally.applied.slots);
  keys_reached_ = std::min(keys_reached_, (tally.operations + waiting) * tally.applied.threads);
  if (tally.put_off > 0)
    say("load: " + kv::count_text(tally.put_off, "write") +
        " met an overloaded or unavailable server, and waited");
  if (tally.errors == 0) return std::nullopt;
  const std::string advice = advice_on_value_size(tally, options_.work.value_size);
  return Trouble{kFailed,
                 "loading failed: " + tally.causes_text() + (advice.empty() ? "" : "; ") + advice};
}

std::string Session::remove_keys(std::uint64_t first, std::uint64_t end) {
  const Phase phase{.what = Phase::What::kCleanup, .operations = end - first, .first_key = first};
  std::string why;
  for (int i = 0; i < kCleanupTries; ++i) {
    if (i > 0) std::this_thread::sleep_for(kCleanupPause);
    const RunResult result = run_phase(phase, "cleanup");
    why = result.lost.empty() ? result.tally.causes_text() : result.lost;
    if (why.empty()) break;
  }
  return why;
}

std::optional<Trouble> Session::remove_inserted() {
  const std::uint64_t first = std::max(options_.work.keys, removed_until_);
  if (options_.work.mix->share(Kind::kInsert) == 0 || next_insert_ <= first) return std::nullopt;
  removed_until_ = next_insert_;
  const std::string why = remove_keys(first, next_insert_);
  if (why.empty()) return std::nullopt;
  return Trouble{kFailed, "the keys that the last run has inserted cannot be deleted: " + why};
}

std::optional<Trouble> Session::clean_up() {
  if (!options_.cleanup) return std::nullopt;
  const Work& work = options_.work;
  const std::uint64_t first = options_.load || overwrites(*work.mix) ? 0 : work.keys;
  const std::uint64_t end = txns_ && keys_reached_ == work.keys
                                ? txns_->key_count()
                                : std::max(keys_reached_, next_insert_);
  if (end <= first) {
    say("kvbench has written no keys, so it deletes none");
    return std::nullopt;
  }
  if (const std::string why = remove_keys(first, end); !why.empty())
    return Trouble{kFailed,
                   "--cleanup has failed (" + why + "): keys are left below " + work.prefix};
  say("this run's keys below " + work.prefix + " are deleted");
  return std::nullopt;
}

}  // namespace cairn::tools::bench
