#include "cairn/kv/saga.h"

#include <algorithm>
#include <condition_variable>
#include <exception>
#include <set>

#include "kv/store/saga/record.h"
#include "wal/port/mutex.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kIdBytesMax = 100;
constexpr std::size_t kKindBytesMax = 60;

bool fits_a_tag(std::string_view word, std::size_t bytes_max) {
  return !word.empty() && word.size() <= bytes_max && word.find_first_of("{}") == word.npos;
}

}  // namespace

struct Saga::Held {
  std::string key;
  std::string id;
  SagaRecord record;
  Revision revision = 0;

  [[nodiscard]] SagaReport report() const {
    SagaReport told;
    told.id = id;
    told.state = record.state;
    told.step = record.steps[record.step];
    told.reason = record.trouble.empty() ? record.reason : record.trouble;
    told.attempts = record.attempts;
    told.results = record.results;
    return told;
  }
};

Saga::Saga(SagaDatabase database, StringArg kind, std::vector<SagaStep> steps, SagaOptions options)
    : database_(std::move(database)),
      kind_(std::move(kind)),
      steps_(std::move(steps)),
      options_(std::move(options)) {
  options_.attempts_max = std::clamp(options_.attempts_max, 1u, 1000u);
  constexpr std::chrono::milliseconds kLongest = std::chrono::years{100};  // fits microseconds
  for (auto* time : {&options_.pause_min, &options_.pause_max, &options_.abandoned_after})
    *time = std::clamp(*time, {}, kLongest);
}

Result<std::string> Saga::key_of(std::string_view id) const {
  if (!fits_a_tag(kind_, kKindBytesMax) || kind_.find('/') != kind_.npos) {
    return Error(Errc::kBadRequest, "a saga's kind has 1 to 60 bytes, without braces and slashes");
  }
  if (!fits_a_tag(id, kIdBytesMax)) {
    return Error(Errc::kBadRequest, "a saga's id has 1 to 100 bytes, without braces");
  }
  std::set<std::string_view> names;
  for (const SagaStep& step : steps_) {
    if (step.name.empty() || !step.run || !names.insert(step.name).second) {
      return Error(Errc::kBadRequest, "each step of a saga has a name of its own and a function");
    }
  }
  if (steps_.empty()) return Error(Errc::kBadRequest, "a saga has at least one step");
  return "{saga/" + kind_ + "/" + std::string(id) + "}";
}

Result<std::optional<Saga::Held>> Saga::load(const std::string& key) {
  const Result<std::optional<Item>> item = database_.get(key);
  if (!item) return item.error();
  if (!*item) return std::optional<Held>();
  std::optional<SagaRecord> record = SagaRecord::parse((*item)->value);
  if (!record) {
    return Error(Errc::kBadRequest, "the state of this saga is not what a saga writes");
  }
  const bool same =
      std::equal(steps_.begin(), steps_.end(), record->steps.begin(), record->steps.end(),
                 [](const SagaStep& a, const std::string& b) { return a.name == b; });
  if (!same) {
    return Error(Errc::kConfiguration,
                 "this saga was begun with other steps: run it by a program that has them");
  }
  const std::size_t front = std::string_view("{saga//").size() + kind_.size();
  return std::optional<Held>(Held{key, key.substr(front, key.size() - front - 1),
                                  *std::move(record), (*item)->mod_revision});
}

Result<SagaReport> Saga::run(StringViewArg id, StringViewArg input) {
  const Result<std::string> key = key_of(id);
  if (!key) return key.error();
  Result<std::optional<Held>> held = load(*key);
  if (held && !*held) {
    Held first{*key, std::string(id), {}, 0};
    first.record.input = input;
    for (const SagaStep& step : steps_) first.record.steps.push_back(step.name);
    const Result<Held> begun = save(std::move(first));
    if (!begun) return begun.error();
    held = std::optional<Held>(*begun);
  }
  if (!held) return held.error();
  if ((*held)->record.input != input) {
    return Error(Errc::kIdempotencyMismatch, "a saga with this id was begun with another input");
  }
  return drive(**std::move(held));
}

Result<SagaReport> Saga::drive(Held held) {
  while (held.record.under_way()) {
    const SagaAnswer answer = call(held);
    Held next = held;
    next.record.advance(answer, options_.attempts_max);
    const bool again = next.record.under_way() && next.record.attempts > 0;
    Result<Held> saved = save(std::move(next));
    if (!saved) return saved.error();
    held = *std::move(saved);
    if (!again) continue;
    if (const Result<void> paused = pause(held.record.attempts); !paused) return paused.error();
  }
  return held.report();
}

SagaAnswer Saga::call(const Held& held) {
  const SagaRecord& record = held.record;
  const SagaStep& step = steps_[record.step];
  const bool undo = record.state == SagaState::kUndoing;
  const SagaCall about{held.id, step.name, record.input, record.results,
                       held.key + "/" + std::to_string(record.step) + (undo ? "/undo" : "/run")};
  SagaAnswer answer;
  try {
    const SagaStep::Work& work = undo ? step.undo : step.run;
    if (work) answer = work(about);
  } catch (const std::exception& thrown) {
    answer = SagaAnswer::again(thrown.what());
  } catch (...) {
    answer = SagaAnswer::again("the step threw something that is no std::exception");
  }
  if (options_.on_step) {
    options_.on_step({held.id, record.step + 1, step.name, undo, answer});
  }
  return answer;
}

/// Stores the record with a compare-and-swap on its revision. If another program wrote first, that
/// program runs the saga; this waits for it and returns the state that it leaves.
Result<Saga::Held> Saga::save(Held next) {
  WriteOptions only_on_top;
  only_on_top.if_revision = next.revision;
  const std::string value = next.record.text();
  only_on_top.idempotency_key = next.key + "@" + std::to_string(next.revision);
  for (std::uint32_t attempt = 1;; ++attempt) {
    const Result<PutResult> put = database_.put(next.key, value, only_on_top);
    if (put && put->replayed && attempt == 1) return wait_for_other(std::move(next));
    if (put) {
      next.revision = put->revision;
      return next;
    }
    const Errc code = put.error().code;
    if (code == Errc::kRevisionMismatch || code == Errc::kIdempotencyMismatch) {
      return wait_for_other(std::move(next));
    }
    const bool may_help = retryable(code) || code == Errc::kOutcomeUnknown;
    if (!may_help || attempt >= options_.attempts_max) return put.error();
    if (const Result<void> paused = pause(attempt); !paused)
      return Error(paused.error().code, paused.error().detail, put.error().committed)
          .because(paused.error().reason);
  }
}

/// Waits until the other program has finished the saga, or has made no progress for too long.
Result<Saga::Held> Saga::wait_for_other(Held seen) {
  for (;;) {
    const Result<std::optional<Held>> now = load(seen.key);
    if (!now) return now.error();
    if (!*now) return Error(Errc::kBadRequest, "this saga was forgotten while it was running");
    if (!(*now)->record.under_way() || (*now)->revision == seen.revision) return **now;
    seen = **now;
    if (const Result<void> slept = sleep(options_.abandoned_after); !slept) return slept.error();
  }
}

Result<std::vector<Saga::Held>> Saga::load_unfinished() {
  const Result<std::string> any = key_of("any");
  if (!any) return any.error();
  std::vector<Held> found;
  ScanOptions range;
  range.prefix = "{saga/" + kind_ + "/";
  range.keys_only = true;
  range.limit = 1000;
  range.allow_changes = true;  // Each saga is read again by its key.
  for (;;) {
    const Result<ScanResult> page = database_.scan(range);
    if (!page) return page.error();
    for (const Item& item : page->items) {
      if (item.key.find('}') != item.key.size() - 1) continue;  // Skip the keys of single steps.
      Result<std::optional<Held>> held = load(item.key);
      if (!held) return held.error();
      if (*held && !(*held)->record.ended()) found.push_back(**std::move(held));
    }
    if (!page->next) return found;
    range.cursor = *page->next;
  }
}

Result<std::vector<SagaReport>> Saga::unfinished() {
  const Result<std::vector<Held>> found = load_unfinished();
  if (!found) return found.error();
  std::vector<SagaReport> reports;
  for (const Held& held : *found) reports.push_back(held.report());
  return reports;
}

Result<std::vector<SagaReport>> Saga::take_over() {
  const Result<std::vector<Held>> before = load_unfinished();
  if (!before) return before.error();
  std::vector<SagaReport> reports;
  if (std::none_of(before->begin(), before->end(),
                   [](const Held& held) { return held.record.under_way(); })) {
    return reports;
  }
  if (const Result<void> slept = sleep(options_.abandoned_after); !slept) return slept.error();
  for (const Held& seen : *before) {
    if (!seen.record.under_way()) continue;
    Result<std::optional<Held>> now = load(seen.key);
    if (!now) return now.error();
    if (!*now || (*now)->revision != seen.revision) continue;
    const Result<SagaReport> report = drive(**std::move(now));
    if (!report) return report.error();
    reports.push_back(*report);
  }
  return reports;
}

Result<Saga::Held> Saga::unstick(std::string_view id, bool settled) {
  const Result<std::string> key = key_of(id);
  if (!key) return key.error();
  Result<std::optional<Held>> held = load(*key);
  if (!held) return held.error();
  if (!*held || (*held)->record.state != SagaState::kStuck) {
    return Error(Errc::kBadRequest, "no saga with this id is stuck");
  }
  Held next = **std::move(held);
  next.record.state = SagaState::kUndoing;
  next.record.attempts = 0;
  if (settled) next.record.advance(SagaAnswer::done(), options_.attempts_max);
  return save(std::move(next));
}

Result<SagaReport> Saga::retry(StringViewArg id) {
  Result<Held> held = unstick(id, false);
  if (!held) return held.error();
  return drive(*std::move(held));
}

Result<SagaReport> Saga::settle(StringViewArg id) {
  Result<Held> held = unstick(id, true);
  if (!held) return held.error();
  return drive(*std::move(held));
}

Result<void> Saga::forget(StringViewArg id) {
  const Result<std::string> key = key_of(id);
  if (!key) return key.error();
  const Result<std::optional<Held>> held = load(*key);
  if (!held) return held.error();
  if (!*held) return {};
  if (!(*held)->record.ended()) {
    return Error(Errc::kBadRequest, "this saga has not ended: run it, or settle what is stuck");
  }
  WriteOptions as_seen;
  as_seen.if_revision = (*held)->revision;
  const Result<RemoveResult> removed = database_.remove(*key, as_seen);
  if (!removed) return removed.error();
  return {};
}

Result<void> Saga::pause(std::uint32_t attempts) {
  std::chrono::milliseconds time = options_.pause_min;
  for (std::uint32_t i = 1; i < attempts && time < options_.pause_max; ++i) time *= 2;
  return sleep(std::min(time, options_.pause_max));
}

Result<void> Saga::sleep(std::chrono::milliseconds time) {
  if (options_.pause) {
    options_.pause(time);
    time = {};  // Still sleep on the database, which reports whether it has stopped.
  }
  if (database_.sleep) return database_.sleep(time);
  port::Mutex alone;
  std::condition_variable never;
  std::unique_lock lock(alone);
  never.wait_for(lock, time, [] { return false; });
  return {};
}

}  // namespace cairn::kv
