#include "kv/node/hosting/replication/raft_driver.h"

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <iterator>
#include <memory>
#include <string>
#include <string_view>

#include "kv/command/types/invariant.h"

namespace cairn::kv {
namespace {

constexpr int kPassesMax = 8;
/// A member gets no archived entries while its apply backlog exceeds both memory_bytes /
/// kUnappliedShare and kUnappliedBytesMin.
constexpr std::uint64_t kUnappliedShare = 4, kUnappliedBytesMin = 1u << 20;

std::vector<raft::Entry> raft_entries(std::vector<wal::LogEntry> stored) {
  std::vector<raft::Entry> entries;
  entries.reserve(stored.size());
  for (wal::LogEntry& e : stored)
    entries.push_back({e.index, e.term, static_cast<raft::EntryKind>(e.kind),
                       std::make_shared<const std::string>(std::move(e.data))});
  return entries;
}

}  // namespace

void RaftDriver::process_ready() {
  if (life_.ended()) return;
  pump_scheduled_ = true;  // replicas that become dirty now get another pass, not another task
  const Micros interval = round_interval(round_trips_.to_quorum(), storage_.fastest_sync());
  const bool paced = interval.count() != 0;
  release_writes(interval);
  std::vector<PersistUnderWay> persists;
  for (int pass = 0; pass < kPassesMax && !dirty_.empty(); ++pass) {
    const boost::container::small_vector<Replica*, 8> due(dirty_.begin(), dirty_.end());
    dirty_.clear();
    for (Replica* replica : due) {
      is_dirty_[replica->group()] = 0;
      replica->pump(persists);
    }
  }
  pump_scheduled_ = false;
  if (!dirty_.empty()) schedule_ready();
  if (proposal_batcher_.looks_again()) await_writers();
  if (paced && proposal_batcher_.holds_back()) await_next_round(interval);
  std::move(persists.begin(), persists.end(), std::back_inserter(written_));
  // With pacing, sync without waiting for other leaders: their timed batches are not aligned.
  if (paced || log_batcher_.complete(written_.size()))
    commit_written();
  else if (log_batcher_.begins_to_wait())
    await_peers();
  links_.flush();
  if (storage_.has_engine()) storage_.apply().kick(std::exchange(apply_hurried_, false));
  ticker_.reconsider();
}

bool RaftDriver::is_idle_alone(const Replica& replica) const {
  return runtime_.seams().transport == nullptr && life_.works() && !pump_scheduled_ &&
         written_.empty() && replica.serves() && replica.waiting() == 0 &&
         storage_.apply().idle() && (shares_nothing() || proposal_batcher_.expects_nobody());
}

/// The replica stays dirty, so process_ready() goes on from any step that would have to wait.
std::optional<Answer> RaftDriver::write_directly(
    Replica& replica, const Command& command, Micros deadline, PhaseSpans& spans,
    const std::function<Replica::ProposeDone()>& later) {
  pump_scheduled_ = true;  // process_ready() follows below
  std::optional<Answer> answer;
  const bool plain = is_plain_batch(command);
  if (const raft::Index index = replica.propose_now(encode_entry(command), deadline, plain)) {
    std::vector<ApplyResult> applied;
    if (commit_directly(replica)) applied = storage_.apply().apply_now(index, command);
    if (!applied.empty()) answer = replica.take_answer(applied.front(), spans);
    if (!answer) replica.answer_later(index, later());
    if (!applied.empty()) storage_.apply().report(std::move(applied));
  } else {
    replica.propose_entry(encode_entry(command), deadline, later(), plain);
  }
  if (pump_scheduled_) process_ready();
  return answer;
}

bool RaftDriver::commit_directly(Replica& replica) {
  replica.take_output(written_);
  if (written_.size() != 1 || !storage_.commit_now()) return false;
  PersistUnderWay stored = std::move(written_.front());
  written_.clear();
  replica.persisted(stored.token, std::move(stored.messages_after));
  log_write_begun_();
  replica.take_output(written_);
  return true;
}

bool RaftDriver::shares_nothing() const {
  return runtime_.seams().transport == nullptr && runtime_.options().storage != Storage::kDurable;
}

void RaftDriver::release_writes(Micros interval) {
  const bool paced = interval.count() != 0 && proposal_batcher_.gathers();
  const bool due = paced && write_pace_.is_due(runtime_.now(), interval);
  for (const raft::GroupId group : proposal_batcher_.begin_turn(due || shares_nothing()))
    if (Replica* const stayed = replicas_.find(group)) mark_dirty(*stayed);
  if (paced && proposal_batcher_.open()) write_pace_.left(runtime_.now());
}

void RaftDriver::await_next_round(Micros interval) {
  if (const auto delay = write_pace_.timer(runtime_.now(), interval))
    runtime_.set_timer(*delay, [this] { process_ready(); });
}

/// A follower's read index takes a trip to the leader, which then asks a quorum, so the longer of
/// the two round trips counts.
Micros RaftDriver::read_interval(const Replica& replica) const {
  Micros trip = round_trips_.to_quorum();
  if (!replica.leads())
    trip = std::max(trip, links_.link_to(node_of(replica.core().leader())).round_trip);
  return round_interval(trip, Micros{0});
}

void RaftDriver::mark_dirty_after(Replica& replica, Micros delay) {
  runtime_.after(delay, [this, group = replica.group()] {
    if (Replica* const still = replicas_.find(group)) mark_dirty(*still);
  });
}

void RaftDriver::schedule_ready() {
  if (std::exchange(pump_scheduled_, true)) return;
  runtime_.seams().loop->post(runtime_.guard([this] { process_ready(); }));
}

void RaftDriver::commit_written() {
  if (life_.withdrawn()) written_.clear();  // a faulted node acknowledges nothing
  if (written_.empty() || life_.ended()) return;
  log_batcher_.left();
  auto persists = std::make_shared<std::vector<PersistUnderWay>>(std::exchange(written_, {}));
  storage_.add_commit([this, persists] { log_committed(std::move(*persists)); });
  log_write_begun_();
}

void RaftDriver::entries_applied(const std::vector<ApplyResult>& results) {
  if (life_.ended()) return;
  if (runtime_.seams().witness != nullptr) runtime_.seams().witness->applied(results);
  boost::container::small_vector<Replica*, 8> touched;
  for (const ApplyResult& result : results) {
    Replica* r = replicas_.find(result.group);
    if (r == nullptr) continue;
    r->was_applied(result);
    if (touched.empty() || touched.back() != r) touched.push_back(r);
  }
  for (Replica* r : touched) r->batch_applied();
  process_ready();
}

void RaftDriver::forget(const Replica& replica) {
  std::erase(dirty_, &replica);
  is_dirty_[replica.group()] = 0;
}

void RaftDriver::mark_dirty(Replica& replica) {
  char& flag = is_dirty_[replica.group()];
  if (flag == 0) {
    flag = 1;
    dirty_.push_back(&replica);
  }
  schedule_ready();
}

void RaftDriver::write_log(raft::GroupId group, const raft::Persist& persist) {
  if (life_.withdrawn()) return;
  // Write the term before the entries: a power failure may keep only the start of a batch, and no
  // entry may be newer than the stored term. The core clamps a commit index past the log's end.
  if (persist.hard_state) {
    const raft::HardState& h = *persist.hard_state;
    CAIRN_INVARIANT(persist.entries.empty() || persist.entries.back().term <= h.term,
                    "no entry in the log is newer than the stored term");
    storage_.wal().set_hard_state(group, {h.term, h.vote, h.commit});
  }
  storage_.append(group, persist.entries);
}

void RaftDriver::apply(raft::GroupId group, std::vector<raft::Entry> entries) {
  if (runtime_.seams().witness != nullptr) runtime_.seams().witness->committed(group, entries);
  storage_.apply().add(group, std::move(entries));
}

void RaftDriver::read_log(Replica& replica, const raft::LogRead& read) {
  const raft::GroupId group = replica.group();
  auto was_read = [this, group, read](wal::Result<std::vector<wal::LogEntry>> result) {
    Replica* reader = replicas_.find(group);
    if (reader == nullptr || life_.failed()) return;
    if (result)
      reader->log_was_read(read, raft_entries(std::move(*result)));
    else if (result.error() == boost::system::errc::result_out_of_range)
      reader->log_was_read(read, {});
    else
      storage_.log_read_failed(result.error());
  };
  if (read.from > std::min(archive_.end(group), storage_.wal().start(group)))
    return storage_.wal().read(group, read.from, read.to, read.max_bytes, runtime_.guard(was_read));
  // Drop the read while the member has much to apply; the core retries it. A member acknowledges
  // entries before it applies them, so its log would otherwise grow by the whole archive.
  const raft::Index applied = positions_.applied(group, read.peer).value_or(read.from);
  if (archive_.bytes_between(group, applied, read.from - 1) <=
      std::max(runtime_.options().memory_bytes / kUnappliedShare, kUnappliedBytesMin))
    archive_.read(group, read.from, was_read);
}

void RaftDriver::send_snapshot(raft::GroupId group, raft::NodeId peer, raft::Term term) {
  outbox_.start(group, peer, term);
}

void RaftDriver::on_raft_event(Replica& replica, const raft::Event& event) {
  if (event.kind == raft::Event::Kind::kConfigChanged)
    outbox_.keep_members(replica.group(), replica.core().config());
  gossip_.on_raft_event(replica, event);
}

void RaftDriver::round_took(Micros duration) {
  rounds_.add(duration);
  proposal_batcher_.took(duration);
}

std::uint64_t RaftDriver::log_time_ms(const Replica& leader) {
  const GroupTime time = storage_.engine().maintenance(leader.group()).time;
  if (time.has_timeline) return lease_time_ms(leader) + time.lead_ms;
  return std::max(time.last_entry_ms, revision_at(date_ms()) >> kRevisionCounterBits);
}

void RaftDriver::await_writers() {
  runtime_.set_timer(proposal_batcher_.moment(), [this] {
    proposal_batcher_.looked();
    process_ready();
  });
}

void RaftDriver::await_peers() {
  runtime_.set_timer(4 * proposal_batcher_.moment(), [this, batch = log_batcher_.number()] {
    process_ready();  // adds the entries that have just arrived to the batch
    if (log_batcher_.number() == batch) commit_written();
  });
}

void RaftDriver::log_committed(std::vector<PersistUnderWay> persists) {
  pump_scheduled_ = true;              // process_ready() follows below
  for (PersistUnderWay& p : persists)  // A replica that is being retired must acknowledge nothing.
    if (replicas_.find(p.replica->group()) == p.replica)
      p.replica->persisted(p.token, std::move(p.messages_after));
  process_ready();
}

}  // namespace cairn::kv
