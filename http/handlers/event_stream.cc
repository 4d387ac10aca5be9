#include "http/handlers/event_stream.h"

#include <cstddef>
#include <utility>

#include "http/handlers/serve.h"
#include "http/json/event_text.h"

namespace cairn::http {
namespace {

constexpr std::chrono::milliseconds kStreamPause{250};
// A node that is cut off for so long lets its watchers go, so that they can resume on another.
constexpr std::chrono::seconds kOutageMax{30};
// A batch of up to this many bytes is sent even while watchers are over their budget.
constexpr std::size_t kSmallBatchBytes = 4u << 10;

std::size_t payload_bytes(const kv::EventBatch& batch) {
  std::size_t bytes = 0;
  for (const kv::Event& event : batch.events) {
    bytes += event.item.key.size() + event.item.value.size();
    if (event.previous) bytes += event.previous->value.size();
  }
  return bytes;
}

}  // namespace

bool is_passing(const kv::Error& error) noexcept {
  if (error.reason == kv::ErrorReason::kRemoved) return false;
  return error == kv::Errc::kNoLeader || error == kv::Errc::kTimeout ||
         error == kv::Errc::kOverloaded;
}

void tell_passing_refusal_in_stream(Response& response) {
  if (response.status != 429 && response.status != 503) return;
  response.body.clear();
  append_comment(response.body, response.status == 429 ? "overloaded" : "unavailable");
  response.status = 200;
  response.type = ContentType::kEvents;
}

EventStream::EventStream(HandlerContext& context, kv::WatchOptions watch, std::stop_token stop)
    : context_(context), watch_(std::move(watch)), stop_(std::move(stop)) {}

void EventStream::begin(const kv::Result<kv::EventBatch>& first) {
  first_piece_ = first ? tell_batch(*first) : tell_error(first.error());
}

void EventStream::next(kv::Callback<std::optional<std::string>> done) {
  if (!first_piece_.empty()) return done(std::optional(std::exchange(first_piece_, {})));
  if (const auto wanted = wanted_.lock()) {
    *wanted = std::move(done);
    return;
  }
  if (!std::exchange(pause_, false)) return fetch(std::move(done));
  context_.backend.loop().call_after(
      kStreamPause, [self = shared_from_this(), done = std::move(done)] { self->fetch(done); });
}

// After a stop the context may be gone, so nothing but the token is looked at.
void EventStream::fetch(Wanted done) {
  if (ended_ || stop_.stop_requested()) return done(std::optional<std::string>());
  // Without an id the client could not resume, so the first position is asked for at once.
  const auto wait = told_ ? context_.options.watch_heartbeat : std::chrono::milliseconds(0);
  const auto self = shared_from_this();
  const auto wanted = std::make_shared<Wanted>(std::move(done));
  wanted_ = wanted;
  kv::EventsRequest request{.watch = watch_, .wait = wait, .stop = stop_};
  request.take = [self, wanted](const kv::EventBatch& batch) { return self->take(batch, *wanted); };
  ask(context_.backend, std::move(request),
      [self, wanted](const kv::Result<kv::EventBatch>& batch) {
        self->answered(batch, std::exchange(*wanted, nullptr));
      });
}

bool EventStream::take(const kv::EventBatch& batch, Wanted& wanted) {
  if (!wanted || stop_.stop_requested() || must_wait(payload_bytes(batch))) return false;
  std::exchange(wanted, nullptr)(std::optional(tell_batch(batch)));
  return true;
}

void EventStream::answered(const kv::Result<kv::EventBatch>& batch, Wanted wanted) {
  wanted_.reset();
  if (!wanted) return;  // The client is behind. The cursor stays, so the batch is read again.
  if (stop_.stop_requested()) return wanted(std::optional<std::string>());
  wanted(std::optional(batch ? tell_batch(*batch) : tell_error(batch.error())));
}

bool EventStream::must_wait(std::size_t bytes) const {
  return bytes > kSmallBatchBytes && context_.watchers_over_budget();
}

std::string EventStream::tell_batch(const kv::EventBatch& batch) {
  failing_since_.reset();
  const std::size_t bytes = payload_bytes(batch);
  if (must_wait(bytes)) {
    pause_ = true;  // The cursor stays, so the batch is read again.
    return {};
  }
  std::string out;
  out.reserve(bytes + 256 * batch.events.size());
  for (std::size_t i = 0; i < batch.events.size(); ++i) {
    const bool more = watch_.cursor_per_event && !batch.initial && i + 1 < batch.events.size() &&
                      batch.events[i + 1].item.mod_revision == batch.events[i].item.mod_revision;
    append_event(out, batch.events[i], watch_.previous, more);
  }
  const bool idle = !batch.initial && batch.events.empty();
  if (idle && told_ && !batch.more) append_comment(out, "idle");
  // Only progress says whether rights hide keys, so a busy stream gets one when that changes.
  const bool news = batch.filtered != told_filtered_ || (idle && told_ != batch.revision);
  if (batch.initial ? !batch.more : news) {
    append_progress(out, batch);
    told_ = batch.revision;
    told_filtered_ = batch.filtered;
  } else if (!batch.initial && !idle) {
    told_ = batch.events.back().item.mod_revision;
  }
  watch_.cursor = batch.cursor;
  return out;
}

std::string EventStream::tell_error(const kv::Error& error) {
  std::string out;
  if (error.code == kv::Errc::kCompacted)
    append_compacted(out, error.revision);
  else
    append_comment(out, kv::name(error.code));
  const auto now = std::chrono::steady_clock::now();
  if (!failing_since_) failing_since_ = now;
  pause_ = is_passing(error) && now - *failing_since_ < kOutageMax;
  ended_ = !pause_;
  return out;
}

}  // namespace cairn::http
