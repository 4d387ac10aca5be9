#include "kv/replica/read/writer_waits.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "kv/engine/core/undecided.h"
#include "kv/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kWriterWaitsMax = 65'536;
constexpr Micros kRefusalAheadMax = std::chrono::milliseconds{100};

}  // namespace

bool WriterWaits::is_over(raft::GroupId group, const Wait& wait,
                          std::optional<Error>& error) const {
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  Replica* const replica = replicas_.find(group);
  if (!engine || replica == nullptr || !replica->may_show()) {
    error = leaders_.naming(group, no_leader());
    return true;
  }
  const auto writer = engine->undecided(group).writer_of(wait.range, engine->revision(group));
  if (!writer || writer->prepared > wait.upto) return true;
  if (runtime_.now() < wait.deadline) {
    replica->apply_promptly();
    // Ask the leader for a read index. An idle follower would otherwise learn only with the next
    // heartbeat that the transaction's Finish entry is committed.
    if (!replica->leads() && replica->core().commit() < replica->core().last_index())
      replica->confirm_again();
    return false;
  }
  error = still_undecided(leaders_.name_of(writer->decider));
  return true;
}

void WriterWaits::await(raft::GroupId group, KeyRange range, Revision upto, Micros deadline,
                        Done done) {
  // Give up early, so that a node that forwarded the read hears the reason before its own deadline.
  deadline -= std::clamp((deadline - runtime_.now()) / 8, Micros{0}, kRefusalAheadMax);
  Wait wait{std::move(range), upto, deadline, std::move(done)};
  if (std::optional<Error> error; is_over(group, wait, error)) return wait.done(std::move(error));
  if (size_ >= kWriterWaitsMax)
    return wait.done(overloaded("too many reads wait for undecided transactions"));
  ++size_;
  waits_[group].push_back(std::move(wait));
}

void WriterWaits::look(raft::GroupId group) {
  auto waiting = waits_.extract(group);
  if (!waiting) return;
  for (Wait& wait : waiting.mapped()) {
    std::optional<Error> error;
    if (!is_over(group, wait, error)) {
      waits_[group].push_back(std::move(wait));
      continue;
    }
    --size_;
    wait.done(std::move(error));
  }
}

void WriterWaits::tick() {
  std::vector<raft::GroupId> groups;
  groups.reserve(waits_.size());
  for (const auto& [group, waiting] : waits_) groups.push_back(group);
  for (const raft::GroupId group : groups) look(group);
}

void WriterWaits::end_all(const Error& error) {
  for (const auto& [group, waiting] : std::exchange(waits_, {})) {
    size_ -= waiting.size();
    for (const Wait& wait : waiting) wait.done(error);
  }
}

}  // namespace cairn::kv
