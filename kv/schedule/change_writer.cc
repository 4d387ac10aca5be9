#include "kv/schedule/change_writer.h"

#include <algorithm>
#include <exception>
#include <utility>
#include <vector>

#include "kv/command/lifetime_word.h"
#include "kv/offline/backup_folder.h"
#include "kv/storage/common/hash.h"

namespace cairn::kv {
namespace {

constexpr std::chrono::milliseconds kRenewalMin{1000}, kRenewalMax{10'000};
constexpr int kRenewalsMissedMax = 3;
/// Events gather for this long between two polls, so that a busy store is read in large batches.
constexpr std::chrono::milliseconds kGatherTime{50};
constexpr std::chrono::milliseconds kStandByPause{250}, kIdleWait{1000};
constexpr std::size_t kPollBytes = 1u << 20;
constexpr std::size_t kLeaseTtlsMax = 100'000;

}  // namespace

ChangeWriter::ChangeWriter(Store& store, BackupPlan plan)
    : store_(store),
      plan_(std::move(plan)),
      renewal_(std::clamp(plan_.changes_every, kRenewalMin, kRenewalMax)),
      destination_(plan_.ship ? hash64(plan_.destination) : hash64(plan_.dir, store.node_id())),
      unshipped_after_(change_backup_view(store).status.shipped_upto),
      thread_("cairn-changes", [this] { run(); }) {}

std::uint64_t ChangeWriter::full_backup_wanted() const {
  const std::uint64_t wanted = full_wanted_;
  return has_turn_ && wanted != full_done_ ? wanted : 0;
}

void ChangeWriter::run() {
  std::optional<Error> thrown;
  for (bool is_last = false; !is_last;) {
    is_last = stop_.stop_requested();
    std::chrono::milliseconds pause = kIdleWait;
    try {
      if (is_last) {
        report_change_backup(store_, {});
        if (queue_) (void)queue_->close();
      } else if (thrown) {
        report(*std::exchange(thrown, std::nullopt));
      } else {
        pause = step();
      }
    } catch (const std::exception&) {  // A lack of memory or threads must not end the node.
      // The open file may hold half a batch, so the work begins again as after a restart.
      has_turn_ = false;
      queue_.reset();
      thrown.emplace(Errc::kOverloaded);
    }
    pause_unless_stopped(pause, stop_.get_token());
  }
}

void ChangeWriter::look() {
  const ChangeBackupView now = change_backup_view(store_);
  if (now.status.version != view_.status.version) seen_since_ = Clock::now();
  // A node that was opened anew knows nothing yet.
  if (now.cluster != 0 &&
      (now.cluster != view_.cluster || now.status.version >= view_.status.version))
    view_ = now;
  if (has_turn_ && view_.has_access_control && !std::exchange(has_access_control_, true))
    ++full_wanted_;
}

std::chrono::milliseconds ChangeWriter::step() {
  look();
  if (view_.cluster == 0) {
    report({});
    return kStandByPause;
  }
  if (!queue_ || queue_->cluster() != view_.cluster) {  // A node may join a recovered cluster.
    queue_.emplace(store_, plan_, view_.cluster);
    has_turn_ = false;
  }
  if (view_.status.writer != store_.node_id()) has_turn_ = false;
  Result<void> outcome = !has_turn_ && may_claim() ? claim() : Result<void>();
  const Result<void> room = queue_->make_room(unshipped_after_);  // also for a former writer
  Result<bool> more = false;
  if (has_turn_) more = room ? save_changes() : room.error();
  if (stop_.stop_requested()) return {};
  if (!more) outcome = more.error();
  is_behind_ = !more || *more;
  if (!has_turn_ || queue_->is_due(view_.date_ms)) {
    if (auto closed = queue_->close(); !closed) outcome = closed;
    if (!is_behind_) lease_ttls_.clear();  // An id may be granted again, with another ttl.
    if (has_turn_ && full_backup_wanted() == 0 && has_lost_full_backup()) ++full_wanted_;
  }
  const bool has_saved = has_turn_ && outcome;
  if (const Result<void>& shipped = queue_->ship(); !shipped) outcome = shipped;
  unshipped_after_ = queue_->oldest_ms() != 0 ? queue_->shipped().after : view_.status.shipped_upto;
  if (outcome) worked_ = Clock::now();
  if (has_saved && !queue_->is_stuck()) renew();
  report(outcome);
  if (!has_saved) return kStandByPause;
  return *more ? std::chrono::milliseconds{0} : kGatherTime;
}

bool ChangeWriter::has_lost_full_backup() const {
  if (plan_.ship) return false;  // It may have moved the file.
  const BackupStatus last = backup_status_of(store_);
  const auto is_there = wal::PosixFileSystem().exists(last.file);
  return last.node == store_.node_id() && last.writer == 0 && is_there && !*is_there;
}

// --- the turn ----------------------------------------------------------------------------------

/// The wait is measured on this node's clock, so clocks need not agree.
bool ChangeWriter::may_claim() const {
  const ChangeBackupStatus& status = view_.status;
  return !queue_->is_stuck() &&
         (status.cluster != view_.cluster || status.writer == store_.node_id() ||
          Clock::now() - seen_since_ > kRenewalsMissedMax * renewal_);
}

Result<void> ChangeWriter::claim() {
  ChangeBackupStatus next = view_.status;
  if (next.cluster != view_.cluster)  // Nobody has written yet, or this cluster was recovered.
    next = {.version = next.version, .cluster = view_.cluster, .complete_ms = view_.date_ms};
  next.writer = store_.node_id();
  next.needs_full_backup |= std::exchange(next.destination, destination_) != destination_;
  // A node that still has the turn need not write, which a full disk would refuse.
  if (auto stored = next != view_.status ? replace_change_status(store_, next) : Result<void>();
      !stored)
    return stored.error().code == Errc::kRevisionMismatch ? Result<void>() : stored;
  if (next.quiet_upto > queue_->position())
    queue_->skip_to({next.shipped_upto, next.quiet_upto}, view_.date_ms);
  caught_up_ms_ = next.complete_ms;
  has_access_control_ = next.has_access_control;
  // A chain that has not begun asks for its full backup once the watch has a position.
  if (next.needs_full_backup && next.quiet_upto != 0) ++full_wanted_;
  if (next.quiet_upto == 0) {
    has_access_control_ = view_.has_access_control;
    if (auto begun = begin_chain(); !begun) return begun;
  }
  has_turn_ = true;
  look();
  return {};
}

void ChangeWriter::renew() {
  ChangeBackupStatus next = view_.status;
  if (next.writer != store_.node_id() || view_.cluster != queue_->cluster()) return;
  const ChainPosition shipped = queue_->shipped();
  next.shipped_upto = std::max(next.shipped_upto, shipped.after);
  next.needs_full_backup = full_backup_wanted() != 0;
  // A successor reads the unshipped changes again, and must know what held for them.
  next.has_access_control =
      has_access_control_ || (next.has_access_control && queue_->oldest_ms() != 0 &&
                              next.shipped_upto == view_.status.shipped_upto);
  if (next == view_.status && Clock::now() - renewed_ < renewal_) return;
  next.quiet_upto = std::max(next.quiet_upto, shipped.quiet);
  next.complete_ms = complete_ms();
  if (replace_change_status(store_, next)) renewed_ = Clock::now();
}

// --- the watch ---------------------------------------------------------------------------------

Result<EventBatch> ChangeWriter::poll(std::optional<Revision> after) {
  const bool is_idle = after && queue_->oldest_ms() == 0 && full_backup_wanted() == 0;
  return store_.ask(EventsRequest{.watch = {.after = after, .bytes_max = kPollBytes},
                                  .wait = is_idle ? kIdleWait : kGatherTime,
                                  .stop = stop_.get_token()});
}

Result<void> ChangeWriter::begin_chain() {
  const Result<EventBatch> present = poll(std::nullopt);
  if (!present) return present.error();
  // A watch after revision 0 would begin with whatever event is the oldest.
  const Revision begin = std::max({present->revision, queue_->position(), Revision{1}});
  (void)queue_->close();
  queue_->skip_to({begin, begin}, view_.date_ms);
  ++full_wanted_;
  return {};
}

Result<std::chrono::milliseconds> ChangeWriter::ttl_of(LeaseId lease) {
  if (lease == 0) return std::chrono::milliseconds{0};
  if (const auto known = lease_ttls_.find(lease); known != lease_ttls_.end()) return known->second;
  const Result<Lease> found = store_.inspect_lease(lease);
  if (!found && found.error().code != Errc::kLeaseNotFound) return found.error();
  if (stop_.stop_requested()) return Error(Errc::kCancelled);
  return lease_ttls_[lease] = found ? found->ttl : std::chrono::milliseconds{0};
}

Result<bool> ChangeWriter::save_changes() {
  const ChangeBackupView before = view_;
  const Revision position = queue_->position();
  const Result<EventBatch> batch = poll(position);
  if (!batch && batch.error().code == Errc::kCompacted) {
    if (auto begun = begin_chain(); !begun) return begun.error();
    report_backup_hole(store_, "the continuous backup has a hole after " +
                                   dated_revision_text(position) +
                                   ", because those events are gone; a full backup follows");
    return false;
  }
  if (!batch) return batch.error();
  const Clock::time_point polled = Clock::now();
  std::vector<SavedChange> changes;
  changes.reserve(batch->events.size());
  for (const Event& event : batch->events) {
    const Item& item = event.item;
    const bool removed = event.kind == Event::Kind::kRemove;
    // Many new leases must not cost the turn. The next step gets this batch again, and knows more.
    if (!removed && item.lease != 0 && !lease_ttls_.contains(item.lease) &&
        Clock::now() - polled > kIdleWait)
      return true;
    const Result<std::chrono::milliseconds> lease_ttl = ttl_of(removed ? 0 : item.lease);
    if (!lease_ttl) return lease_ttl.error();
    changes.push_back({{.key = item.key,
                        .value = item.value,
                        .revision = item.mod_revision,
                        .create_revision = item.create_revision,
                        .version = item.version,
                        .lease = removed ? 0 : lifetime_word(item),
                        .removed = removed},
                       *lease_ttl});
  }
  if (lease_ttls_.size() > kLeaseTtlsMax) lease_ttls_.clear();
  look();
  if (view_.cluster != queue_->cluster()) return true;
  if (auto added = queue_->add(changes, batch->revision, view_.date_ms, has_access_control_);
      !added)
    return added.error();
  if (batch->more) {
    caught_up_ms_ = std::max(caught_up_ms_, queue_->oldest_ms());
  } else {
    caught_up_ms_ = before.date_ms;
    has_access_control_ = before.has_access_control || view_.has_access_control;
  }
  return batch->more;
}

// --- reports -----------------------------------------------------------------------------------

std::uint64_t ChangeWriter::complete_ms() const {
  if (full_backup_wanted() != 0) return view_.status.complete_ms;
  return queue_->oldest_ms() != 0 ? queue_->oldest_ms() : caught_up_ms_;
}

void ChangeWriter::report(const Result<void>& outcome) {
  std::string problem;
  // An election or a start is no failure of the backup, unless it lasts.
  const bool may_pass =
      !outcome && outcome.error().code != Errc::kIo &&
      Clock::now() - std::max(worked_, seen_since_) < kRenewalsMissedMax * kRenewalMin;
  if (!outcome && !may_pass)
    problem = outcome.error().code == Errc::kUpgradePending
                  ? "no changes are saved until the cluster has feature level 9"
                  : "changes are not saved: " + outcome.error().message();
  else if (outcome && queue_ && queue_->is_stuck())
    problem = "changes are not saved: shipping a file takes too long";
  if (std::exchange(problem_, problem) != problem && !problem.empty())
    log_backup_event(store_, LogLine::Level::kWarning, problem, "backup_changes_failed");
  const bool lags =
      has_turn_ && (is_behind_ || queue_->oldest_ms() != 0 || full_backup_wanted() != 0);
  report_change_backup(store_, {plan_.changes_every, lags ? complete_ms() : 0, std::move(problem)});
}

}  // namespace cairn::kv
