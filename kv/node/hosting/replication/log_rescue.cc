#include "kv/node/hosting/replication/log_rescue.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "wal/shortage.h"

namespace cairn::kv {
namespace {

constexpr Micros kRescueStepEvery = std::chrono::milliseconds{20};
constexpr Micros kRescueRetryEvery = std::chrono::milliseconds{250};
/// An entry that cannot be read may yet be committed and applied from memory, so the rescue does
/// not end at the first failure.
constexpr unsigned kFailedCopiesMax = 8;
constexpr std::uint64_t kLogCopiedWholeBytesMax = 16u << 20;
constexpr std::uint64_t kLogCheckStepBytes = 256u << 10;

constexpr const char* kRescueNeedsRoom =
    "; the node needs room on its disk to save its data, and refuses writes until then: free some "
    "space outside its directory, and do not stop it";

/// Reads all that is durable in the log. If it fails for damage, `damage` names the place.
wal::Result<void> check_whole_log(const wal::Wal& log, std::string* damage) {
  for (auto check = log.check_segment(0); check;) {
    const wal::Result<std::uint64_t> read = check->go_on(kLogCheckStepBytes, damage);
    if (!read) return read.error();
    if (*read == 0) check = log.check_segment(check->sequence());
  }
  return {};
}

}  // namespace

void LogRescue::segment_lost(const wal::LiveSegment& segment) {
  begin(segment.sequence, segment.path + " was removed or cut short while this node ran");
}

void LogRescue::log_damaged(const std::string& what) {
  if (!std::exchange(abandons_all_, true)) begin(UINT64_MAX, what);
}

bool LogRescue::lets_close() {
  if (state_ == State::kIdle && may_write())
    if (const auto lost = directory_.lost_segment(storage_.wal())) segment_lost(*lost);
  return state_ == State::kIdle;
}

/// A node that has a group's only copy must not drop its memory for a log that it cannot read.
/// Nothing else would find that out, because the scrub rests while the node waits for room. Any
/// other node leaves the damage to its start, which fetches the data from its peers.
bool LogRescue::lets_reopen() {
  if (!lets_close()) return false;
  const auto is_only_copy = [](const auto& entry) { return entry.second->alone(); };
  if (!may_write() || std::none_of(replicas_.begin(), replicas_.end(), is_only_copy)) return true;
  std::string damage;
  const wal::Result<void> read = check_whole_log(storage_.wal(), &damage);
  if (!damage.empty()) {
    log_damaged(damage);
  } else if (!read && !wal::is_shortage(read.error())) {
    cause_ = "the log could not be read: " + read.error().message();
    strand();
  }
  return read.has_value();
}

/// After an I/O error the disk is not trusted with anything. A full disk is no such error.
bool LogRescue::may_write() const {
  if (!storage_.has_engine()) return false;  // A node that joins may have found no room for data.
  return !life_.ended() && (!life_.withdrawn() || life_.lacks_room()) && !storage_.log_is_closed();
}

void LogRescue::begin(std::uint64_t sequence, const std::string& what) {
  if (state_ != State::kIdle && !under_way()) return;
  if (may_write()) storage_.wal().abandon_segments(sequence);
  if (std::exchange(state_, State::kUnderWay) == State::kUnderWay) return;
  cause_ = what;
  if (!may_write()) return strand();
  failed_copies_ = 0;
  storage_.hold_commits(true);
  runtime_.log(LogLine::Level::kError, what + ": the node saves what that file held");
  step_after(Micros{0});
}

void LogRescue::step_after(Micros delay) {
  runtime_.after(delay, [this] { step(); });
}

/// A log that was never trimmed can rebuild a damaged database, so a small one is copied whole if
/// that is possible. So is any log once the database is known to be damaged.
bool LogRescue::keeps_entries(bool is_database_corrupt) const {
  if (failed_copies_ != 0) return false;
  if (is_database_corrupt) return true;
  std::uint64_t bytes = 0;
  for (const auto& [group, replica] : replicas_) {
    if (storage_.wal().start(group) != 0) return false;
    bytes += storage_.wal().live_bytes(group);
  }
  return bytes <= kLogCopiedWholeBytesMax && disk_.lets_grow(bytes) && !lacks_room_;
}

void LogRescue::step() {
  awaits_room_ = false;
  if (!may_write()) return strand();
  const EngineMetrics engine = storage_.engine().metrics();
  const bool needs_flush = !keeps_entries(engine.corrupt) && retention_.drop_abandoned();
  const bool flush_helps = needs_flush && !engine.failed && !engine.corrupt;
  // A failed flush ends the database. So it waits for room, and no new segment takes that first.
  if (!std::exchange(has_flushed_, false) && flush_helps)
    return disk_.lets_flush() ? flush() : await_room();
  wal::Wal& log = storage_.wal();
  // A commit tells the node why its log is fenced, in case only the rescue has written to it.
  if (log.fenced() && !life_.withdrawn()) storage_.commit_log([] {});
  switch (log.fenced() ? wal::Evacuation::kUnreadable : log.evacuate()) {
    case wal::Evacuation::kDone:
      return runtime_.run(
          Worker::kLog, [] {}, [this] { finish(); });
    case wal::Evacuation::kUnderWay:
      return step_after(kRescueStepEvery);
    case wal::Evacuation::kLacksRoom:
      return await_room();
    case wal::Evacuation::kUnreadable:
      break;
  }
  // LevelDB never writes again after a failed flush, so room would not help then.
  const bool cannot_flush = needs_flush && engine.failed && !engine.corrupt;
  if (!cannot_flush && !disk_.lets_flush()) return await_room();
  if (flush_helps || ++failed_copies_ < kFailedCopiesMax) return step_after(kRescueRetryEvery);
  if (cannot_flush) return strand();
  give_up();
}

/// A log that a full disk has fenced cannot be trimmed, but a start can trim it past an old file.
void LogRescue::give_up() {
  state_ = State::kGivenUp;
  const wal::Wal& log = storage_.wal();
  const auto lost = log.fenced() ? directory_.lost_segment(log) : std::nullopt;
  if (lost && lost->sequence < log.live_segments().back().sequence && runtime_.seams().reopen)
    return runtime_.seams().reopen();
  damage_.give_up_log(cause_);
}

/// It waits for the apply thread first: answered writes may still be on their way to the engine.
void LogRescue::flush() {
  has_flushed_ = true;
  storage_.on_engine([](Engine&) {}, [this] { storage_.flush_engine([this](bool) { step(); }); });
}

void LogRescue::await_room() {
  awaits_room_ = true;
  life_.set_log_full(true);
  if (!std::exchange(lacks_room_, true))
    runtime_.log(LogLine::Level::kError, cause_ + kRescueNeedsRoom);
  step_after(kRescueRetryEvery);
}

void LogRescue::finish() {
  // A further segment may have been lost meanwhile.
  if (!may_write() || storage_.wal().evacuate() != wal::Evacuation::kDone) return step();
  state_ = State::kIdle;
  abandons_all_ = false;
  ++completed_;
  if (std::exchange(lacks_room_, false)) life_.set_log_full(false);
  runtime_.log(LogLine::Level::kWarning, "the log is whole again, and no write was lost");
  storage_.hold_commits(false);
}

void LogRescue::strand() {
  state_ = State::kStranded;
  if (!may_write()) return;  // The node has reported its fault.
  const std::string why =
      cause_ +
      ", and the database cannot be flushed, so this node has its last writes only in memory: "
      "unless other nodes have them, save the keys before you restart it, with kvctl export '' or "
      "a scan in C++; in a cluster the scan must be eventual, as in "
      "kvctl scan --consistency eventual --output json";
  life_.withdraw(why);
  life_.report(Error(Errc::kFenced, why));
}

void LogRescue::add_warnings(std::vector<NodeWarning>& out) const {
  if (under_way() && lacks_room_) out.push_back({cause_ + kRescueNeedsRoom, true});
  if (state_ == State::kStranded) out.push_back({"if it stops now, " + loss_at_stop(), true});
}

std::string LogRescue::loss_at_stop() const {
  if (state_ == State::kIdle || state_ == State::kGivenUp) return {};
  std::uint64_t entries = 0;
  for (const auto& [group, replica] : replicas_)
    entries += replica->applied() - std::min(replica->applied(), storage_.flushed(group));
  return "its log is incomplete (" + cause_ + "), and " +
         (entries == 0 ? "its database has all that it has applied"
                       : "the writes of up to " + std::to_string(entries) +
                             " entries since its last flush are lost on this node") +
         ": without a majority of other nodes, kvctl recover goes on with what is left";
}

}  // namespace cairn::kv
