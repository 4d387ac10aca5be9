#include "http/handlers/item_wait.h"

#include <algorithm>
#include <utility>

#include "http/handlers/event_stream.h"
#include "http/handlers/serve.h"

namespace cairn::http {
namespace {

constexpr std::chrono::milliseconds kItemWaitPause{100};

}  // namespace

ItemWait::ItemWait(Backend& backend, Terms terms, kv::Callback<kv::ReadResult> done)
    : backend_(backend), terms_(std::move(terms)), done_(std::move(done)) {}

void ItemWait::read() {
  backend_.get(terms_.key, terms_.read,
               [self = shared_from_this()](kv::Result<kv::ReadResult> result) {
                 self->on_read(std::move(result));
               });
}

void ItemWait::on_read(kv::Result<kv::ReadResult> result) {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(terms_.deadline -
                                                                 std::chrono::steady_clock::now());
  if (!result || left.count() <= 0 ||
      !terms_.known.names(result->item ? result->item->mod_revision : 0))
    return done_(std::move(result));
  kv::EventsRequest request{.watch = {.key = terms_.key, .after = result->revision, .bytes_max = 1},
                            .wait = left,
                            .stop = terms_.stop};
  ask(backend_, std::move(request),
      [self = shared_from_this()](const kv::Result<kv::EventBatch>& batch) {
        self->on_events(batch);
      });
}

void ItemWait::on_events(const kv::Result<kv::EventBatch>& batch) {
  if (terms_.stop.stop_requested()) return done_(kv::Error(kv::Errc::kCancelled));
  if (batch) {
    // A weak read must not miss the event that has just ended the wait.
    if (!batch->events.empty())
      terms_.read.min_revision =
          std::max(terms_.read.min_revision, batch->events.back().item.mod_revision);
    return read();
  }
  if (!is_passing(batch.error()) && batch.error().code != kv::Errc::kCompacted)
    return done_(batch.error());
  backend_.loop().call_after(kItemWaitPause, [self = shared_from_this()] {
    if (self->terms_.stop.stop_requested()) return self->done_(kv::Error(kv::Errc::kCancelled));
    self->read();
  });
}

}  // namespace cairn::http
