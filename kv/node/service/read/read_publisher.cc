#include "kv/node/service/read/read_publisher.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

namespace cairn::kv {
namespace {

constexpr unsigned kReaderTasksMax = 256;

/// Returns a function that posts `task` to the event loop, or returns false if too many are queued.
template <class Task>
auto bounded_post(const NodeRuntime& runtime, const std::shared_ptr<std::atomic<unsigned>>& posted,
                  Task task) {
  auto post = runtime.back_home([posted, task = std::move(task)](const auto&... arguments) {
    --*posted;
    task(arguments...);
  });
  return [posted, post = std::move(post)](auto... arguments) {
    if (*posted >= kReaderTasksMax) return false;
    ++*posted;
    post(std::move(arguments)...);
    return true;
  };
}

}  // namespace

ReadPublisher::ReadPublisher(const Needs& needs) : needs_(needs) {
  if (DirectReads* const reads = needs_.runtime.seams().direct_reads)
    needs_.policy.on_revision(std::bind_front(&DirectReads::note_auth_revision, reads));
}

void ReadPublisher::start() {
  started_ = needs_.runtime.seams().direct_reads != nullptr;
  refresh();
}

void ReadPublisher::refresh() {
  if (!started_) return;
  const bool serves = needs_.life.works() && !needs_.life.listens() && needs_.storage.has_engine();
  if (serves ? published_ && is_current(*published_) : !published_) return;
  published_ = serves ? make_source() : nullptr;
  needs_.runtime.seams().direct_reads->publish(published_);
}

ReadSource::Terms ReadPublisher::terms() const {
  const bool awaits_policy =
      needs_.runtime.options().awaits_access_control && needs_.policy.shared()->revision == 0;
  return {.serves_program = !needs_.gate.must_see_reads(Caller::Kind::kProgram),
          .serves_guests = !needs_.gate.must_see_reads(Caller::Kind::kGuest) && !awaits_policy,
          .serves_lists = !needs_.disk.low()};
}

bool ReadPublisher::is_current(const ReadSource& source) const {
  const auto is_listed = [&source](const auto& replica) {
    return replica.first < source.permits.size() &&
           source.permits[replica.first] == replica.second->read_permit();
  };
  // Ignore entries of `source.permits` for removed replicas: those permits are blocked permanently.
  return source.terms == terms() && source.policy == needs_.policy.shared() &&
         source.map.epoch() == needs_.routes.epoch() &&
         source.slow_after == needs_.runtime.options().slow_request &&
         std::all_of(needs_.replicas.begin(), needs_.replicas.end(), is_listed);
}

std::shared_ptr<const ReadSource> ReadPublisher::make_source() {
  const NodeRuntime& runtime = needs_.runtime;
  auto source = std::make_shared<ReadSource>();
  source->terms = terms();
  source->engine = needs_.storage.shared_engine();
  source->map = needs_.routes.map();
  for (const auto& [group, replica] : needs_.replicas) {
    source->permits.resize(group + 1);  // The groups come in rising order.
    source->permits[group] = replica->read_permit();
  }
  source->policy = needs_.policy.shared();
  source->clock = runtime.seams().clock;
  source->cluster_clock = &runtime.cluster_clock();
  source->self = runtime.self();
  source->key_bytes_max = runtime.options().key_bytes_max;
  source->slow_after = runtime.options().slow_request;
  source->pin = bounded_post(runtime, posted_,
                             [this](const ReadSource::FirstPage& page) { keep_pins(page); });
  source->use_pins = bounded_post(
      runtime, posted_,
      [this](std::uint64_t list, const std::vector<raft::GroupId>& groups, bool has_ended) {
        if (!needs_.life.works()) return;
        for (const raft::GroupId group : groups) (void)needs_.pins.resume(list, group);
        if (has_ended) needs_.pins.finish(list);
      });
  source->on_slow = bounded_post(
      runtime, posted_,
      [this](const char* kind, raft::GroupId group, ReadPath path, Micros took, TraceId trace) {
        needs_.timings.note_slow_read({.kind = kind, .group = group, .trace_id = trace}, path,
                                      took);
      });
  return source;
}

/// Pins the view of a first page that was read directly. If a pin is not kept, the scan continues
/// from a new snapshot, as it does when a pin has expired.
void ReadPublisher::keep_pins(const ReadSource::FirstPage& page) {
  if (!needs_.life.works()) return;
  const Micros waited = needs_.runtime.now() - page.begun;
  for (const auto& [group, permit, grant] : page.grants) {
    const Replica* const replica = needs_.replicas.find(group);
    if (replica == nullptr || !permit->unblocked_since(grant)) continue;
    std::optional<Micros> as_of;
    if (const auto& age = grant.served.age) as_of = replica->clock() - waited - *age;
    (void)needs_.pins.keep(page.list, group, {page.view, as_of});
  }
}

}  // namespace cairn::kv
