#include "tools/transfer/etcd_changes.h"

#include <algorithm>
#include <charconv>
#include <utility>
#include <vector>

#include "tools/transfer/writer.h"

namespace cairn::tools::transfer {
namespace {

// A batch ends at a revision's end once it is half this large, so that revisions stay atomic.
constexpr std::size_t kFeedKeysMax = 1024;
constexpr std::size_t kFeedBytesMax = 4u << 20;

/// Before 3.6 the answer to a progress request could overtake events. Those versions give every
/// revision an event, so the events alone tell how far a watch of all keys is.
bool reports_progress_in_order(std::string_view version) {
  std::pair<int, int> number{};
  const char* const end = version.data() + version.size();
  const char* const dot = std::from_chars(version.data(), end, number.first).ptr;
  if (dot != end) std::from_chars(dot + 1, end, number.second);
  return number >= std::pair(3, 6);
}

std::string watch_frame(const wire::WatchRequest& request) {
  std::string frame;
  wire::append_frame(frame, request);
  return frame;
}

}  // namespace

void ChangeFeed::open_watch() {
  trusts_progress_ = reports_progress_in_order(
      source_.ask<wire::StatusResponse>(wire::Method::kStatus, wire::EmptyRequest{}).version);
  const wire::RangeRequest keys = source_.all_keys();
  const wire::WatchCreateRequest all{.key = keys.key,
                                     .range_end = keys.range_end,
                                     .start_revision = applied() + 1,
                                     .prev_kv = true,
                                     .fragment = true};
  watch_ = source_.connection().start(wire::Method::kWatch, watch_frame({all}), {});
  whole_ = reading_ = applied_;
  heard_ = Clock::now();
}

void ChangeFeed::apply_for(std::chrono::milliseconds time, std::int64_t wanted) {
  try {
    if (!watch_) open_watch();
    receive_until(Clock::now() + time, wanted);
  } catch (const Failure&) {
    watch_.reset();
    source_.hang_up();
    batch_.clear();
    batch_bytes_ = 0;
    throw;
  }
}

void ChangeFeed::receive_until(Clock::time_point end, std::int64_t wanted) {
  grpc::Connection& connection = source_.connection();
  const bool is_behind = applied() < wanted;
  if (is_behind && trusts_progress_)
    connection.send_more(*watch_, watch_frame({wire::WatchProgressRequest{}}));
  while (Clock::now() < end && !(is_behind && applied() >= wanted)) {
    connection.wait(end);
    while (const auto message = watch_->next_message()) {
      wire::WatchResponse response;
      if (auto error = decode(*message, wire::Format::kProtobuf, response, {.elements = 1u << 20}))
        throw source_.failure({wire::Code::kInternal, error->what});
      take(std::move(response));
      heard_ = Clock::now();
    }
    if (whole_.revision >= reading_.revision) write_batch();
    if (const auto& status = watch_->status())
      throw source_.failure(status->ok() ? wire::errors::kStopped : *status);
  }
  if (applied() >= wanted) heard_ = Clock::now();
  if (Clock::now() > heard_ + timeout_)
    throw source_.failure({wire::Code::kUnavailable, "the watch has fallen silent"});
}

void ChangeFeed::take(wire::WatchResponse&& response) {
  if (response.compact_revision != 0) throw source_.failure(wire::errors::kCompacted);
  if (response.canceled)
    throw source_.failure({wire::Code::kUnknown, "the watch has ended: " + response.cancel_reason});
  if (response.events.empty() && !response.created && trusts_progress_)
    is_whole_upto(response.header.revision);
  for (wire::Event& event : response.events) add(std::move(event));
  if (!response.events.empty() && !response.fragment) is_whole_upto(reading_.revision);
}

void ChangeFeed::is_whole_upto(std::int64_t revision) {
  if (revision > whole_.revision) whole_ = {revision, reading_.keys};
}

void ChangeFeed::skip_to(std::int64_t revision) {
  if (whole_.revision < reading_.revision) return;  // A revision has come only in part.
  is_whole_upto(revision);
  applied_ = whole_;
  heard_ = Clock::now();
}

void ChangeFeed::add(wire::Event&& event) {
  if (event.kv.mod_revision <= applied()) return;  // skip_to() has overtaken it.
  const bool begins_revision = event.kv.mod_revision != reading_.revision;
  if (begins_revision) is_whole_upto(reading_.revision);
  const std::size_t share = begins_revision ? 2 : 1;
  if (batch_.size() >= kFeedKeysMax / share || batch_bytes_ >= kFeedBytesMax / share) write_batch();
  newest_ = reading_.revision = event.kv.mod_revision;
  if (event.prev_kv) reading_.keys.remove(*event.prev_kv);
  if (event.type == wire::EventType::kPut) reading_.keys.add(event.kv);

  Change change{.action = event.type == wire::EventType::kPut ? Action::kUpdate : Action::kDelete,
                .record = {.key = std::move(event.kv.key),
                           .value = std::move(event.kv.value),
                           .lease = static_cast<std::uint64_t>(event.kv.lease)}};
  naming_.rename(change.record);
  batch_bytes_ += change.record.bytes();
  Change& place = batch_[change.record.key];
  place = std::move(change);
  ++events_;
}

void ChangeFeed::write_batch() {
  std::vector<Change> changes;
  for (auto& [key, change] : std::exchange(batch_, {})) {
    if (change.record.lease != 0) change.record.lease = leases_.copy_for(change.record);
    changes.push_back(std::move(change));
  }
  batch_bytes_ = 0;
  if (!changes.empty()) write_changes(session_, changes);
  applied_ = whole_;
}

}  // namespace cairn::tools::transfer
