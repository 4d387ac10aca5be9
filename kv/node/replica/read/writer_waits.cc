#include "kv/node/replica/read/writer_waits.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "kv/engine/core/undecided.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr Micros kRefusalAheadMax = std::chrono::milliseconds{100};

}  // namespace

WriterWaits::WriterWaits(Runtime& runtime, const Leaders& leaders, const LocalReplicas& replicas,
                         const LocalData& data)
    : runtime_(runtime),
      leaders_(leaders),
      replicas_(replicas),
      data_(data),
      waits_(
          runtime.waits(), WaitStage::kUndecidedWriter,
          {65'536, "too many reads wait for undecided transactions"}, AtStall::kWaits,
          [](const Wait&) { return still_undecided({}); }, [this] { look(std::nullopt); }) {}

bool WriterWaits::is_over(const Wait& wait, Micros deadline, std::optional<Error>& error) const {
  const raft::GroupId group = wait.group;
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  Replica* const replica = replicas_.find(group);
  if (!engine || replica == nullptr || !replica->may_show()) {
    error = leaders_.naming(group, no_leader());
    return true;
  }
  const auto writer = engine->undecided(group).writer_of(wait.range, engine->revision(group));
  if (!writer || writer->prepared > wait.upto) return true;
  if (runtime_.now() < deadline) {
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
  Wait wait{group, std::move(range), upto, std::move(done)};
  if (std::optional<Error> error; is_over(wait, deadline, error))
    return wait.done(std::move(error));
  waits_.add(deadline, std::move(wait));
}

void WriterWaits::look(std::optional<raft::GroupId> group) {
  std::optional<Error> error;
  const auto ends = [&](const auto& wait) {
    return (!group || wait.group == group) && is_over(wait, wait.deadline, error);
  };
  waits_.take_each(ends, [&](const Wait& wait) { wait.done(std::exchange(error, std::nullopt)); });
}

}  // namespace cairn::kv
