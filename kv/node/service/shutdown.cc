#include "kv/node/service/shutdown.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

#include "kv/node/replica/member/replica.h"

namespace cairn::kv {
namespace {

constexpr Micros kFarewell = std::chrono::milliseconds{20};
/// A leaving node waits so long for its removal, and any node so long for a cluster record that is
/// on its way and may say that it leaves.
constexpr Micros kLeaveMax = std::chrono::seconds{2}, kRecordMax = std::chrono::milliseconds{400};
constexpr Micros kLeaveLook = std::chrono::milliseconds{10};
constexpr Micros kDrainMax = std::chrono::milliseconds{800};
constexpr Micros kHandOverMax = std::chrono::milliseconds{300};
constexpr Micros kFlushMax = std::chrono::milliseconds{900};
/// The node must say what is lost before a supervisor kills it.
constexpr Micros kRescueMax = std::chrono::seconds{30};
constexpr Micros kCloseMax = std::chrono::milliseconds{300};
constexpr Micros kRoomLook = std::chrono::milliseconds{1000};

bool is_leaving(const Services& parts) {
  const ClusterNode* const me = parts.membership.record().node(parts.runtime.self());
  return me != nullptr && me->state == ClusterNode::State::kLeaving;
}

/// Ends all work, so that no caller is left waiting. Calling it again is safe. The order matters: a
/// call that ends may hand its work to a later part. A proposal that ends, for example, is
/// forwarded.
void end_all_calls(Services& parts, const Error& error) {
  WaitRegistry& waits = parts.runtime.waits();
  parts.pacer.end_all(error);
  parts.replicas.end_all(error);
  parts.conflicts.end_all(error);
  waits.end_upto(WaitStage::kQuotaRound, error);
  parts.resharder.stop();

  parts.forwarder.end_all(error);
  parts.keep_alives.end_all(error);
  parts.locks.end_all(error);
  waits.end_upto(WaitStage::kLeasePause, error);

  parts.reads.end_all(error);
  parts.watches.end_all(error);
  waits.end_upto(WaitStage::kNamedRevision, error);
  parts.commits.end_all(error);

  parts.states.end_comparison(error);
  waits.end_upto(WaitStage::kLeaderTransfer, error);
  parts.admin.end_all(error);

  parts.requests.end_all(error);
  waits.end_all(error);

  parts.outbox.stop();
  parts.inbox.stop();
  parts.backups.stop(error);
  parts.backup_cuts.end_all(error);
  parts.states.stop_serving();
  parts.damage.stop();
}

}  // namespace

void Shutdown::stop(std::function<void()> done) {
  if (parts_.life.stopped()) {
    done();
    return;
  }
  if (stopped_ || parts_.life.stopping()) {
    stopped_ = [first = std::move(stopped_), second = std::move(done)] {
      first();
      second();
    };
    return;
  }
  stopped_ = std::move(done);
  stop_after_leaving(parts_.runtime.now());
}

bool Shutdown::awaits_own_removal(Micros waited) const {
  const ClusterRecord& record = parts_.membership.record();
  if (!parts_.life.works() || !parts_.links.any_up() || parts_.membership.removed()) return false;
  if (is_leaving(parts_) || parts_.admin.awaits_record()) return waited < kLeaveMax;
  const Replica* const metadata = parts_.replicas.find(kMetadataGroup);
  if (metadata == nullptr || waited >= kRecordMax) return false;
  if (metadata->applied() < metadata->core().last_index()) return true;
  parts_.records.refresh();
  return parts_.records.applied().epoch > record.epoch;
}

/// Until its removal is done, the old majorities need a leaving node. So it works on for a moment.
void Shutdown::stop_after_leaving(Micros asked_at) {
  if (parts_.life.stop_requested()) return;  // It has failed meanwhile.
  if (!awaits_own_removal(parts_.runtime.now() - asked_at)) return begin_stop();
  if (const auto& tell = parts_.runtime.seams().stop_advances) tell();
  parts_.runtime.set_timer(kLeaveLook, [this, asked_at] { stop_after_leaving(asked_at); });
}

void Shutdown::begin_stop() {
  const bool founded = parts_.life.running();
  parts_.life.begin_stopping();
  // Set these fields first. Later steps may run out of memory, and the failure handler then needs
  // the fields to complete the shutdown.
  step_ = Step::kDraining;
  deadline_ = parts_.runtime.now() + kDrainMax;
  flush_limit_ = parts_.runtime.now() + parts_.runtime.options().stop_flush_wait;
  rescue_limit_ = parts_.runtime.now() + kRescueMax;
  parts_.direct_reads.refresh();
  parts_.ticker.wake_after(0);
  parts_.states.end_comparison(Error(Errc::kShuttingDown, "this node is stopping"));
  if (!founded || parts_.life.failed()) {
    finish();
    return;
  }
  if (is_leaving(parts_))
    parts_.runtime.log(LogLine::Level::kWarning,
                       "it stops before its removal is done: if the cluster has no majority now, "
                       "start this node again");
  advance();
}

void Shutdown::advance() {
  if (parts_.life.failed()) {
    finish();
    return;
  }
  const bool late = parts_.runtime.now() >= deadline_;
  switch (step_) {
    case Step::kDraining: {
      std::size_t waiting = parts_.forwarder.waiting() + parts_.quota_blocked_writes.size();
      for (const auto& [group, r] : parts_.replicas) waiting += r->waiting();
      if (waiting > 0 && !late && !parts_.life.withdrawn()) return;
      step_ = Step::kHandingOver;
      deadline_ = parts_.runtime.now() + kHandOverMax;
      for (auto& [group, r] : parts_.replicas) r->resign();
      parts_.driver.process_ready();
      return;
    }
    case Step::kHandingOver: {
      if (!parts_.storage.apply().idle() && !late) return;
      end_all_calls(parts_, Error(Errc::kShuttingDown, "this node is stopping"));
      parts_.links.stop();
      return begin_flush();
    }
    case Step::kRescuing:
      return await_rescue();
    case Step::kFlushing:
      return await_flush();
    case Step::kClosing:
      if (late) give_up();
      return;
  }
}

/// A log that has lost a file is rescued first.
void Shutdown::begin_flush() {
  deadline_ = parts_.runtime.now() + kFlushMax;
  table_progress_ = parts_.storage.table_progress();
  const bool rescues = !parts_.log_rescue.lets_close() && parts_.log_rescue.under_way();
  step_ = rescues ? Step::kRescuing : Step::kFlushing;
  if (rescues)
    return parts_.runtime.log(LogLine::Level::kWarning,
                              "the stop waits up to 30 s while the node saves its data: a kill "
                              "may lose its last writes");
  if (parts_.life.withdrawn()) return finish();
  if (parts_.disk.exhausted())
    close_log();  // the next start replays what could not be flushed
  else
    parts_.storage.flush_engine([this](bool) { close_log(); });
}

/// Writes are at stake, so only a lack of room or a disk that hangs ends the wait early.
void Shutdown::await_rescue() {
  if (!parts_.log_rescue.under_way()) return begin_flush();
  parts_.disk_monitor.look();
  parts_.stalls.look();
  const Micros limit = parts_.log_rescue.awaits_room() ? deadline_ : rescue_limit_;
  if (parts_.runtime.now() >= limit || parts_.stalls.stalled()) return finish();
  if (const auto& tell = parts_.runtime.seams().stop_advances) tell();
}

/// The flush queues behind a running merge, so it may be late on a sound disk.
void Shutdown::await_flush() {
  if (parts_.life.withdrawn()) return finish();
  const Micros now = parts_.runtime.now();
  const std::uint64_t progress = parts_.storage.table_progress();
  if (std::exchange(table_progress_, progress) != progress) advanced_at_ = now;
  if (now < deadline_) return;
  if (now >= advanced_at_ + kFlushMax) return give_up();
  if (now >= flush_limit_) return close_log(true);
  if (const auto& tell = parts_.runtime.seams().stop_advances; tell && advanced_at_ == now) tell();
}

void Shutdown::give_up() {
  parts_.runtime.write(
      {LogLine::Level::kWarning,
       "stopped before the disk had taken everything: the next start recovers as after a "
       "crash, and loses nothing",
       "stopped"});
  finish();
}

void Shutdown::release() {
  parts_.links.release();
  parts_.replica_manager.release();
  parts_.storage.release();
  parts_.directory.unlock();
}

void Shutdown::on_withdrawn(const Error& error) {
  parts_.direct_reads.refresh();
  parts_.storage.stop_commits();
  for (const auto& [group, replica] : parts_.replicas) replica->resign();
  parts_.driver.process_ready();  // sends the leadership transfers; writes nothing any more
  end_all_calls(parts_, error);
  // Close the connections after a delay, so that the leadership transfers are sent first.
  parts_.runtime.set_timer(kFarewell, [this] { parts_.links.stop(); });
}

void Shutdown::on_awaiting_room(const std::string& why) {
  parts_.runtime.log(LogLine::Level::kError,
                     why + ": the node reopens its data once the disk has free space");
  reopen_with_room();
}

void Shutdown::on_failed(const Error& error) {
  parts_.direct_reads.refresh();
  parts_.storage.stop();
  end_all_calls(parts_, error);
  parts_.links.stop();
  if (stopped_) parts_.life.begin_stopping();
  if (parts_.life.stopping())
    parts_.ticker.wake_after(0);  // the tick that failed may have set no timer
}

void Shutdown::on_report(const Error& error) {
  parts_.runtime.log(LogLine::Level::kError, error.message());
  if (parts_.runtime.options().on_failure) parts_.runtime.options().on_failure(error);
}

void Shutdown::reopen_with_room() {
  parts_.runtime.after(kRoomLook, [this] {
    if (parts_.life.stop_requested()) return;
    if (parts_.disk.lets_start() && parts_.log_rescue.lets_reopen())
      return parts_.runtime.seams().reopen();
    if (parts_.life.lacks_room()) parts_.upkeep.log().drop_flushed();
    reopen_with_room();
  });
}

void Shutdown::close_log(bool gave_up_flush) {
  if (step_ != Step::kFlushing) return;
  step_ = Step::kClosing;
  deadline_ = parts_.runtime.now() + kCloseMax;
  parts_.storage.close_log([this, gave_up_flush](bool clean) {
    const char* const text =
        gave_up_flush ? "stopped while tables were being written: the next start replays the log"
                      : "stopped cleanly";
    if (clean) parts_.runtime.write({LogLine::Level::kInfo, text, "stopped"});
    finish();
  });
}

void Shutdown::finish() {
  if (parts_.life.stopped()) return;
  end_all_calls(parts_, Error(Errc::kShuttingDown, "this node is stopping"));
  parts_.storage.stop();
  parts_.links.stop();
  if (const std::string loss = parts_.log_rescue.loss_at_stop(); !loss.empty())
    parts_.runtime.write({LogLine::Level::kError, "stopped while " + loss, "stopped"});
  parts_.life.finish_stopping();
  if (const auto done = std::exchange(stopped_, {})) done();
}

}  // namespace cairn::kv
