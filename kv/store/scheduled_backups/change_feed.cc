#include "kv/store/scheduled_backups/change_feed.h"

#include <utility>

#include "kv/command/codec/lifetime_word.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kPollBytes = 1u << 20;
constexpr std::size_t kLeaseTtlsMax = 100'000;
constexpr std::size_t kLeasesInspectedAtOnce = 16;

LeaseId lease_of_put(const Event& event) {
  return event.kind == Event::Kind::kRemove ? 0 : event.item.lease;
}

}  // namespace

void ChangeFeed::begin(Revision after, std::chrono::milliseconds wait) {
  if (ttls_.size() > kLeaseTtlsMax) ttls_.clear();
  after_ = after;
  stop_ = std::stop_source();
  poll_.ask(seams_, EventsRequest{.watch = {.after = after, .bytes_max = kPollBytes},
                                  .wait = wait,
                                  .stop = stop_.get_token()});
}

void ChangeFeed::cancel() {
  stop_.request_stop();
  poll_.forget();
  polled_.reset();
  inspected_.clear();
}

Result<bool> ChangeFeed::learn_ttls(const std::vector<Event>& events) {
  for (auto& [id, call] : inspected_) {
    const std::optional<Result<Lease>> found = call.take();
    if (!found) continue;
    if (!*found && found->error().code != Errc::kLeaseNotFound) return found->error();
    ttls_[id] = *found ? (*found)->ttl : std::chrono::milliseconds{0};
  }
  std::erase_if(inspected_, [](const auto& one) { return !one.second.is_running(); });
  if (!inspected_.empty()) return false;
  for (const Event& event : events) {
    const LeaseId id = lease_of_put(event);
    if (id == 0 || ttls_.contains(id) || inspected_.contains(id)) continue;
    inspected_[id].ask(seams_, LeaseRequest{.id = id});
    if (inspected_.size() == kLeasesInspectedAtOnce) break;
  }
  return inspected_.empty();
}

std::optional<Result<ChangeFeed::Batch>> ChangeFeed::take() {
  if (std::optional<Result<EventBatch>> answer = poll_.take()) {
    if (!*answer) return answer->error();
    polled_ = std::move(**answer);
  }
  if (!polled_) return std::nullopt;
  const Result<bool> is_whole = learn_ttls(polled_->events);
  if (is_whole && !*is_whole) return std::nullopt;
  Batch batch{std::move(*polled_), {}};
  cancel();
  if (!is_whole) return is_whole.error();
  batch.changes.reserve(batch.events.events.size());
  for (const Event& event : batch.events.events) {
    const Item& item = event.item;
    const bool removed = event.kind == Event::Kind::kRemove;
    batch.changes.push_back({{.key = item.key,
                              .value = item.value,
                              .revision = item.mod_revision,
                              .create_revision = item.create_revision,
                              .version = item.version,
                              .lease = removed ? 0 : lifetime_word(item),
                              .removed = removed},
                             ttls_[lease_of_put(event)]});
  }
  return Result<Batch>(std::move(batch));
}

}  // namespace cairn::kv
