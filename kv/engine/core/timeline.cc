#include "kv/engine/core/timeline.h"

#include <algorithm>
#include <cstddef>

#include "kv/command/codec/limits.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kMarksMax = 32;
constexpr std::uint64_t kHorizonMinMs = 60'000;

constexpr std::uint64_t ms_of(Revision revision) {
  return revision >> kRevisionCounterBits;
}

constexpr Revision span_of(std::uint64_t ms) {
  return std::min(ms, ms_of(UINT64_MAX) / 2) << kRevisionCounterBits;
}

constexpr std::uint64_t minus(std::uint64_t a, std::uint64_t b) {
  return a - std::min(a, b);
}

/// Returns how far a good clock and lease time may drift apart within `ms`.
constexpr std::uint64_t tolerance_ms(std::uint64_t ms) {
  return 1000 + ms / 1000;
}

}  // namespace

std::uint64_t Timeline::Mark::expected_time_of(Revision later) const {
  return time_ms + minus(ms_of(later), ms_of(revision));
}

void Timeline::pass(const Step& step) {
  if (!begun()) {
    const Position& first = step.before.revision != 0 ? step.before : step.after;
    lead_ms_ = ms_of(first.revision) - first.lease_ms;
    marks_.push_back({first.revision, ms_of(first.revision), 0, step.before.revision});
  }
  if (step.date != 0) judge_date(step);

  const std::uint64_t now = time_at(step.after.lease_ms);
  const std::uint64_t horizon = std::max(step.window_ms, kHorizonMinMs);
  const std::uint64_t expected = marks_.back().expected_time_of(step.after.revision);
  if (minus(now, expected) + minus(expected, now) <= tolerance_ms(step.window_ms)) {
    marks_.back().slack_ms = std::max(marks_.back().slack_ms, minus(now, expected));
  } else {
    marks_.push_back({step.after.revision, now, 0, step.before.revision});
  }
  while (marks_.size() > 1 && minus(now, marks_[1].time_ms) > 2 * horizon)
    marks_.erase(marks_.begin());
  if (marks_.size() > kMarksMax) merge_shortest();
  if (misdated_.until != 0 &&
      misdated_.until < std::min(step.last_change, revision_ago(horizon, step.after)))
    misdated_ = {};
}

void Timeline::judge_date(const Step& step) {
  const std::uint64_t elapsed = step.after.lease_ms - step.before.lease_ms;
  const std::uint64_t date = ms_of(step.date), expected = ms_of(date_) + elapsed;
  if (date_ != 0 && date + tolerance_ms(elapsed) < expected)
    doubt(first_misdated(step, expected - date), step.before.revision);
  // Compare timestamps only within a term: lease time stops between terms, so a later timestamp
  // does not show that the clock jumped.
  const bool is_comparable =
      (step.term == term_ && step.before.lease_ms != 0) || misdated_.contains(step.before.revision);
  if (date_ != 0 && is_comparable && date > expected + tolerance_ms(elapsed))
    doubt(span_of(expected), step.after.revision);
  if (ms_of(step.after.revision) > date + tolerance_ms(0)) doubt(step.date, step.after.revision);
  date_ = step.date;
  term_ = step.term;
}

/// Returns the first revision whose timestamp was too high, after the clock has jumped back.
Revision Timeline::first_misdated(const Step& step, std::uint64_t back_ms) const {
  const std::uint64_t now = time_at(step.after.lease_ms);
  const auto is_ahead = [&](Revision revision, const Mark& at) {
    const std::uint64_t age = minus(now, at.time_ms);
    return ms_of(revision) + age > ms_of(step.date) + tolerance_ms(age);
  };
  const auto sound = std::find_if(marks_.rbegin(), marks_.rend(),
                                  [&](const Mark& mark) { return !is_ahead(mark.revision, mark); });
  if (sound == marks_.rbegin()) return step.date;
  const Mark& first = *std::prev(sound);
  // The clock's forward jump may already be in `misdated_`, or its mark may have been merged.
  if (misdated_.contains(first.revision) && !is_ahead(misdated_.from, first)) return misdated_.from;
  if (sound != marks_.rend()) return is_ahead(first.before, first) ? sound->revision : first.before;
  return step.last_change > step.date ? 0 : minus(step.last_change, span_of(back_ms));
}

void Timeline::doubt(Revision from, Revision until) {
  if (from > until) return;
  misdated_.from = misdated_.until != 0 ? std::min(misdated_.from, from) : from;
  misdated_.until = std::max(misdated_.until, until);
}

void Timeline::merge_shortest() {
  const auto length = [this](std::size_t i) {
    return marks_[i + 1].time_ms - marks_[i - 1].time_ms;
  };
  std::size_t gone = 1;
  for (std::size_t i = 2; i + 1 < marks_.size(); ++i)
    if (length(i) < length(gone)) gone = i;
  Mark& kept = marks_[gone - 1];
  const Mark& merged = marks_[gone];
  kept.slack_ms = std::max(kept.slack_ms, minus(merged.time_ms + merged.slack_ms,
                                                kept.expected_time_of(merged.revision)));
  marks_.erase(marks_.begin() + static_cast<std::ptrdiff_t>(gone));
}

Revision Timeline::revision_ago(std::uint64_t ms, const Position& now) const {
  Revision last = now.revision;
  std::uint64_t age = 0;
  for (auto mark = marks_.rbegin(); mark != marks_.rend(); ++mark) {
    age = minus(time_at(now.lease_ms), mark->time_ms);
    if (age >= ms) return std::min(last, mark->revision + span_of(minus(age - ms, mark->slack_ms)));
    last = mark->before;
  }
  // If the group had no entry before its first mark, count back from that mark.
  if (last == 0 && begun()) last = marks_.front().revision;
  return minus(last, span_of(ms - age));
}

std::uint64_t Timeline::time_of(Revision revision, const Position& now) const {
  std::uint64_t latest = time_at(now.lease_ms);
  for (auto mark = marks_.rbegin(); mark != marks_.rend(); ++mark) {
    if (mark->revision <= revision)
      return std::min(latest, mark->expected_time_of(revision) + mark->slack_ms);
    latest = mark->time_ms;
  }
  return minus(latest, minus(ms_of(marks_.front().before), ms_of(revision)));
}

void Timeline::append_to(std::string& out) const {
  append_le(out, lead_ms_, date_, term_, misdated_.from, misdated_.until,
            static_cast<std::uint8_t>(marks_.size()));
  for (const Mark& mark : marks_)
    append_le(out, mark.revision, mark.time_ms, mark.slack_ms, mark.before);
}

bool Timeline::read_from(ByteReader& in) {
  for (std::uint64_t* field : {&lead_ms_, &date_, &term_, &misdated_.from, &misdated_.until})
    *field = in.le<std::uint64_t>();
  marks_.resize(in.le<std::uint8_t>());
  for (Mark& mark : marks_)
    for (std::uint64_t* field : {&mark.revision, &mark.time_ms, &mark.slack_ms, &mark.before})
      *field = in.le<std::uint64_t>();
  return in.ok() && begun() && marks_.size() <= kMarksMax;
}

}  // namespace cairn::kv
