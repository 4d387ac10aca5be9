#include <thread>

#include "kv/command/util/count_text.h"
#include "tools/bench/session.h"
#include "tools/lib/output/console.h"

namespace cairn::tools::bench {
namespace {

// A cluster that was harmed may need a while until it answers again.
constexpr int kVerifyTries = 10;
constexpr std::chrono::seconds kBetweenTries{1};

}  // namespace

std::optional<Trouble> Session::judge() {
  std::optional<Trouble> trouble;
  if (options_.verify && report_.cut_short.empty()) trouble = verify();
  if (options_.check) {
    std::uint64_t one_in = 1;
    auto events = audit_->events(&one_in);
    say("checking " + kv::count_text(events.size(), "operation"));
    report_.check = check_linearizable(std::move(events), one_in);
  }
  if (options_.check_serializable && report_.cut_short.empty()) trouble = check_serializable();
  if (trouble) report_.cut_short = trouble->text;
  if (options_.verify && !report_.verify) report_.cut_short += ", so --verify was not done";
  if (options_.check_serializable && !report_.serializable)
    report_.cut_short += ", so --check was not done";
  judge_clauses();
  report_.failure = complaint().value_or("");
  if (!report_.cut_short.empty() && !interrupted_)
    report_.failure = report_.cut_short + (report_.failure.empty() ? "" : "; ") + report_.failure;
  return trouble;
}

void Session::judge_clauses() {
  Findings findings;
  if (report_.check) findings.linearizable = report_.check->linearizable;
  if (report_.verify) findings.verified = report_.verify->good();
  // Of several runs each must meet what is asked; told is the worst of them.
  for (const Clause& clause : options_.slo) {
    ClauseVerdict told = bench::judge(clause, report_.shown().tally, findings);
    for (const RunReport& run : report_.runs) {
      const ClauseVerdict verdict = bench::judge(clause, run.tally, findings);
      if (told.met && !verdict.met) told = verdict;
    }
    if (told.met && !report_.cut_short.empty()) {
      told.met = false;
      told.found += " so far, but the run was cut short";
    }
    report_.slo.push_back(std::move(told));
  }
}

std::optional<Trouble> Session::verify() {
  auto keys = jobs_ ? jobs_->last_jobs() : audit_->written_keys();
  std::erase_if(keys, [this](std::uint64_t key) {
    return key >= options_.work.keys && key < removed_until_;
  });
  say("verifying " + std::to_string(keys.size()) + " written keys");
  VerifyResult verdict;
  verdict.keys = keys.size();
  if (jobs_)
    verdict.jobs = jobs_->findings();
  else
    verdict.one_in = audit_->verified_one_in();
  for (int i = 0; i < kVerifyTries; ++i) {
    Phase phase;
    phase.what = Phase::What::kVerify;
    phase.keys = &keys;
    const RunResult result = run_phase(phase, "verify");
    if (interrupted_) return Trouble{kFailed, kInterrupted};
    const auto& codes = result.tally.errors_by_code;
    const auto lost = codes.find("lost");
    verdict.lost = lost == codes.end() ? 0 : lost->second;
    verdict.unreadable = result.tally.errors - verdict.lost;
    verdict.examples = result.tally.lost;
    // What cannot be read now may be later; what is lost stays lost.
    if (result.lost.empty() && (verdict.lost > 0 || verdict.unreadable == 0)) break;
    if (i + 1 == kVerifyTries && !result.lost.empty()) return Trouble{kUnreachable, result.lost};
    std::this_thread::sleep_for(kBetweenTries);
  }
  report_.verify = std::move(verdict);
  return std::nullopt;
}

/// The accounts are read one by one. A transfer of unknown outcome may still take effect meanwhile,
/// so a wrong total is counted a second time.
std::optional<Trouble> Session::check_serializable() {
  Phase phase;
  phase.what = Phase::What::kVerify;
  int counts = 0;
  for (int i = 0; i < kVerifyTries; ++i) {
    const RunResult result = run_phase(phase, "count");
    if (interrupted_) return Trouble{kFailed, kInterrupted};
    if (result.lost.empty() && result.tally.errors == 0 &&
        (txns_->total_is_right() || ++counts == 2)) {
      report_.serializable = txns_->verdict();
      return std::nullopt;
    }
    std::this_thread::sleep_for(kBetweenTries);
  }
  return Trouble{kUnreachable, "the accounts cannot be read: see whether the cluster has a leader"};
}

std::optional<std::string> Session::complaint() const {
  if (report_.shown().tally.operations == 0) return "no operation ended";
  // Nobody else knows of a store that kvbench has started.
  const std::string other_cause = cluster_ || !options_.embedded.empty()
                                      ? ""
                                      : "; another writer of these keys, such as a second kvbench, "
                                        "would cause this too: give each run its own --prefix";
  if (report_.check && !report_.check->linearizable)
    return "the history is not linearizable" + other_cause;
  if (report_.serializable && !report_.serializable->good())
    return "the history is not serializable" + other_cause;
  if (report_.verify && report_.verify->has_job_faults())
    return "a job was given out again after it was finished, or to two clients at once";
  if (report_.verify && !report_.verify->good()) {
    return std::to_string(report_.verify->lost) + " acknowledged writes are lost, " +
           kv::count_text(report_.verify->unreadable, "key") + " cannot be read" +
           (report_.verify->lost > 0 ? other_cause : "");
  }
  const Tally& shown = report_.shown().tally;
  if (shown.of(Kind::kPut).count() < report_.fill_keys && report_.cut_short.empty())
    return "the fill has stopped, because no write is acknowledged any more" +
           (shown.errors > 0 ? ": " + shown.causes_text() : "");
  if (!options_.slo.empty() || options_.has_steps()) {
    std::string failed;
    for (const ClauseVerdict& verdict : report_.slo) {
      if (verdict.met) continue;
      failed += (failed.empty() ? "not met: " : ", ") + verdict.text + " (" + verdict.found + ")";
    }
    if (!failed.empty()) return failed;
    if (options_.capacity && !report_.found_capacity()) return "no capacity was found";
    if (!report_.ramp.empty() && !report_.knee) return "the first step of the ramp has failed";
    return std::nullopt;
  }
  Tally all;
  for (const RunReport& run : report_.runs) all.merge(run.tally);
  if (all.errors > 0)
    return kv::count_text(all.errors, "operation") + " failed: " + all.causes_text();
  if (all.not_sent > 0)
    return std::to_string(all.not_sent) + " operations were never sent: lower --rate";
  return std::nullopt;
}

}  // namespace cairn::tools::bench
