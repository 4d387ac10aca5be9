#include "kv/node/service/write/early_puts.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "kv/command/codec/lease_id.h"

namespace cairn::kv {
namespace {

/// The last put of a run applies them all, so longer runs would raise the tail latency.
constexpr std::size_t kEarlyPutsMax = 16;
/// After a read had to go to the event loop for these puts, none is answered early for this long.
constexpr Micros kPauseForReaders = std::chrono::milliseconds{20};

}  // namespace

bool EarlyPuts::has_only_run(const Replica& replica) const {
  return replica.applied() == run_after_ && replica.commit() == run_after_ + keys_.size();
}

bool EarlyPuts::is_possible(const Replica& replica, Micros now) {
  if (replica.read_permit()->has_delayed_a_read()) paused_until_ = now + kPauseForReaders;
  if (!needs_.life.works() || now < paused_until_ || !needs_.driver.is_idle() ||
      !replica.may_answer_early(now) || !needs_.storage.apply().is_home_the_writer())
    return false;
  // Observers need the whole way of a request, and watchers would get their events late.
  if (needs_.gate.is_observed(program_) || needs_.watches.size() != 0) return false;
  if (replica.lacks_answered()) return has_only_run(replica);
  keys_.clear();
  run_after_ = replica.applied();
  return !needs_.storage.event_log()->is_behind();
}

std::optional<std::uint64_t> EarlyPuts::next_version(const Replica& replica,
                                                     std::string_view key) const {
  const auto applied = needs_.storage.engine().version_in_memory(replica.group(), key);
  if (!applied) return std::nullopt;
  return *applied + 1 + std::ranges::count(keys_, key);
}

std::optional<PutResult> EarlyPuts::try_put(std::string_view key, std::string_view value,
                                            Timeout timeout,
                                            const std::function<Callback<Answer>()>& take_over) {
  const Options& options = needs_.runtime.options();
  const bool waits_for_sync = options.storage == Storage::kDurable && !options.caller_syncs;
  if (needs_.runtime.seams().transport != nullptr || waits_for_sync) return std::nullopt;
  Replica* const replica = needs_.replicas.find(partition_group(0));
  const Micros begun = needs_.runtime.now();
  if (replica == nullptr || !is_possible(*replica, begun)) return std::nullopt;
  put_.operations.front().key = key;
  put_.operations.front().value = value;
  put_.epoch = needs_.routes.epoch();
  const std::optional<std::uint64_t> version = next_version(*replica, key);
  if (!version || needs_.pacer.must_wait(*replica, put_)) return std::nullopt;
  if (auto refused = needs_.gate.admit(
          {.kind = Intent::Kind::kWrite, .timeout = timeout, .command = &put_}, program_)) {
    take_over()(std::move(*refused));
    return std::nullopt;
  }
  if (keys_.empty()) (void)needs_.ticker.deadline_of(timeout);  // It asks for the next tick.
  auto [entry, revision] = needs_.driver.log_alone(*replica, encode_entry(put_), *version);
  if (!entry) return std::nullopt;
  if (revision == 0) {
    await_log(*replica, std::move(entry), timeout, take_over());
    return std::nullopt;
  }
  keys_.emplace_back(key);
  ++answered_;
  const Micros took = needs_.runtime.now() - begun;
  needs_.driver.round_took(took);
  needs_.timings.note_logged_write(replica->group(), took);
  if (keys_.size() == kEarlyPutsMax) apply();
  return PutResult{revision, *version, *version == 1};
}

void EarlyPuts::await_log(Replica& replica, std::shared_ptr<const std::string> entry,
                          Timeout timeout, Callback<Answer> done) {
  const Micros deadline = needs_.ticker.deadline_of(timeout);
  needs_.timings.watch({"write", false, replica.group()}, done);
  Replica::ProposeDone ended = needs_.writes.answering(replica.group(), deadline, std::move(done));
  // If this write has faulted the node, its proposals have been ended already.
  if (needs_.life.withdrawn()) return ended({ProposeResult::Kind::kUnknown});
  replica.await_alone(std::move(entry), deadline, std::move(ended));
}

void EarlyPuts::apply() {
  Replica* const replica = needs_.replicas.find(partition_group(0));
  if (replica == nullptr || needs_.life.ended() || !replica->lacks_answered()) return;
  if (has_only_run(*replica)) needs_.driver.apply_answered(*replica);
}

}  // namespace cairn::kv
