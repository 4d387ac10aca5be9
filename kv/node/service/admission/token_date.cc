#include "kv/node/service/admission/token_date.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "kv/cluster/identity/markers.h"
#include "kv/node/replica/time/revision_clock.h"

namespace cairn::kv {
namespace {

/// The date is stored this long before a token expires, which is longer than an idle node sleeps. A
/// restart within that time makes the token expire early.
constexpr std::uint64_t kStoredAheadMs = 3'000;
constexpr std::uint64_t kDateToleranceMs = 1'000;
constexpr Micros kTokenDateRetry = std::chrono::seconds{10};
/// This suffix marks a stored date that no peer has confirmed.
constexpr std::string_view kUnconfirmedSuffix = " unconfirmed";

/// Says whether a majority has agreed on a date that is not behind the newest revision's timestamp.
bool has_plausible_date(const ClusterClock& clock) {
  return clock.agreed_date_ms() + kDateToleranceMs >=
         kRevisionEpochMs + (clock.newest_revision() >> kRevisionCounterBits);
}

}  // namespace

void TokenDate::recall() {
  if (!runtime_.seams().keeps_last_policy) return;
  const auto read =
      read_marker(*runtime_.seams().files, runtime_.options().data_dir, Marker::kTokenDate);
  if (!read)
    return runtime_.log(LogLine::Level::kWarning,
                        "tokens expire by the clock alone: " + read.error().message());
  const std::string text = read->value_or("0");
  std::from_chars(text.data(), text.data() + text.size(), stored_ms_);
  is_unconfirmed_ = text.ends_with(kUnconfirmedSuffix);
  if (stored_ms_ != 0)
    runtime_.cluster_clock().set_token_floor(stored_ms_, stored_ms_ + kStoredAheadMs);
  // Log the warnings too, because a user who is locked out cannot read the status.
  std::vector<NodeWarning> warnings;
  add_warnings(warnings);
  for (const NodeWarning& warning : warnings) runtime_.log(LogLine::Level::kWarning, warning.text);
}

void TokenDate::tick(const Policy& policy) {
  if (!runtime_.seams().keeps_last_policy) return;
  ClusterClock& clock = runtime_.cluster_clock();
  const bool is_reviewed = is_unconfirmed_ && has_plausible_date(clock);
  if ((clocks_went_back() || is_reviewed) && stored_ms_ > clock.date_ms()) {
    clock.set_token_floor(0, 0);
    is_ahead_ = true;
  }
  if (storing_ || runtime_.now() < next_store_) return;
  const std::uint64_t now_ms = clock.token_date_ms();
  const auto is_due = [&](const auto& token) {
    const std::uint64_t end_ms = token.second.expires_ms;
    return end_ms > stored_ms_ + kStoredAheadMs && end_ms <= now_ms + kStoredAheadMs;
  };
  if (is_ahead_ || is_reviewed || std::ranges::any_of(policy.tokens, is_due)) store(now_ms);
}

bool TokenDate::clocks_went_back() {
  const ClusterClock& clock = runtime_.cluster_clock();
  const std::uint64_t agreed_ms = clock.agreed_date_ms();
  if (agreed_ms == 0) return false;
  // Ignore a backward step caused by peers that started with their clocks behind.
  return agreed_ms + kDateToleranceMs < std::exchange(last_agreed_ms_, agreed_ms) &&
         clock.offset() <= std::chrono::milliseconds{kDateToleranceMs};
}

void TokenDate::store(std::uint64_t date_ms) {
  storing_ = true;
  is_ahead_ = false;
  const ClusterClock& clock = runtime_.cluster_clock();
  // A date extrapolated from the stored date is only as certain as the stored date.
  const bool is_unconfirmed = date_ms > clock.date_ms()
                                  ? is_unconfirmed_ && !has_plausible_date(clock)
                                  : !clock.is_confirmed();
  std::string text = std::to_string(date_ms);
  if (is_unconfirmed) text += kUnconfirmedSuffix;
  const auto written = std::make_shared<Result<void>>();
  runtime_.run(
      Worker::kLog,
      [written, text, files = runtime_.seams().files, dir = runtime_.options().data_dir] {
        *written = write_marker(*files, dir, Marker::kTokenDate, text);
      },
      [this, written, date_ms, is_unconfirmed] {
        storing_ = false;
        if (*written) {
          stored_ms_ = date_ms;
          is_unconfirmed_ = is_unconfirmed;
          return;
        }
        is_ahead_ = is_ahead_ || date_ms < stored_ms_;
        next_store_ = runtime_.now() + kTokenDateRetry;
        runtime_.log(LogLine::Level::kWarning,
                     "the date for tokens was not stored: " + written->error().message());
      });
}

void TokenDate::add_warnings(std::vector<NodeWarning>& out) const {
  const ClusterClock& clock = runtime_.cluster_clock();
  if (clock.token_date_ms() <= clock.date_ms() + 3 * kStoredAheadMs) return;
  out.push_back(
      {"its clock is behind a date that it has seen before, so tokens expire by that date: set the "
       "clock; if it was ahead then, stop the node and remove " +
       runtime_.options().data_dir + "/token-date"});
}

}  // namespace cairn::kv
