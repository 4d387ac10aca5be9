#include "kv/node/replica/member/lifecycle.h"

#include <utility>

#include "kv/command/types/stopped.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {

void Lifecycle::set_log_full(bool full) {
  if (!withdrawn()) fault_ = full ? Fault::kLogFull : Fault::kNone;
}

bool Lifecycle::withdraw(const std::string& why) {
  if (withdrawn() || stopped()) return false;
  fault_ = Fault::kFaulted;
  fault_reason_ = why;
  if (observer_ != nullptr) observer_->on_withdrawn(Error(Errc::kFenced, why));
  return true;
}

void Lifecycle::await_room(const std::string& why) {
  if (!withdraw(why) || failed()) return;
  fault_ = Fault::kAwaitingRoom;
  if (observer_ != nullptr) observer_->on_awaiting_room(why);
}

void Lifecycle::fail(const std::string& what) {
  if (ended()) return;
  fault_ = Fault::kFailed;
  const Error error(Errc::kInternal, what);
  if (observer_ != nullptr) observer_->on_failed(error);
  report(error);
}

void Lifecycle::report(const Error& error) {
  // Room alone does not end such a fault, so refusals must not say that it will.
  if (fault_ == Fault::kAwaitingRoom) {
    fault_ = Fault::kFaulted;
    fault_reason_ = error.detail;
  }
  if (!std::exchange(reported_, true) && observer_ != nullptr) observer_->on_report(error);
}

std::optional<Error> refuse_changes(const Lifecycle& life, const Membership& membership) {
  if (life.failed()) return Error(Errc::kInternal, "this node has stopped serving");
  if (life.withdrawn() && !life.lacks_room()) return Error(Errc::kFenced, life.fault_reason());
  if (life.stop_requested()) return Error(Errc::kShuttingDown, "this node is stopping");
  if (life.lacks_room())
    return no_disk_space(std::string(kShortage) + "; writes are taken again when that is over");
  if (!life.suspension().empty())
    return no_leader("this node is suspended: " + life.suspension())
        .because(life.displaced() ? ErrorReason::kRemoved : ErrorReason::kNone);
  if (life.joining() || life.listens())
    return no_leader("this node is joining or rejoining its cluster: see /readyz");
  if (membership.has_left()) return removed_for_good();
  if (membership.removed()) return no_leader("this node must rejoin its cluster: ask another");
  return std::nullopt;
}

void Lifecycle::mark_faulted(const std::string& why, Errc code) {
  if (!withdraw(why)) return;
  const char* const still = "; until the node restarts, it serves only eventual reads";
  report(Error(code, code == Errc::kFenced ? why + still : why));
}

}  // namespace cairn::kv
