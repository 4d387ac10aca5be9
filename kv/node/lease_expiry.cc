#include "kv/node/lease_expiry.h"

#include <algorithm>
#include <chrono>

#include "kv/command/lease_command.h"
#include "kv/engine/lease_reader.h"

namespace cairn::kv {
namespace {

/// Lease time that is in no entry is lost with its leader, so it is written at least this often.
constexpr std::uint64_t kCheckpointMs = 600;
constexpr Micros kTickTimeout = std::chrono::seconds{5};

}  // namespace

void LeaseExpiry::tick() {
  busy_ = false;
  lag_ms_ = 0;
  for (const auto& [group, replica] : replicas_) look_at(*replica);
}

void LeaseExpiry::look_at(Replica& leader) {
  if (!life_.works() || life_.lacks_room() || !leader.serves()) return;
  const raft::GroupId group = leader.group();
  const Timers::Shown timers = storage_.engine().leases().timers(group);
  if (timers.count == 0) return;
  busy_ = true;
  const std::uint64_t now_ms = turn_.lease_time_ms(leader);
  const bool due = timers.earliest_ms <= now_ms;
  if (due && timers.earliest_ms != 0) lag_ms_ = std::max(lag_ms_, now_ms - timers.earliest_ms);
  if (!due && now_ms < timers.now_ms + kCheckpointMs) return;
  // One step at a time lets the clients' writes in between.
  if (!ticking_.insert(group).second) return;
  ++ticks_;
  leader.propose(encode_command(lease_table_command({})), runtime_.now() + kTickTimeout,
                 [this, group](const ProposeResult& result) {
                   ticking_.erase(group);
                   if (result.kind != ProposeResult::Kind::kAnswer || !life_.works()) return;
                   Replica* const still = replicas_.find(group);
                   if (still == nullptr) return;
                   // What has become due only since this tick waits for the next look. With many
                   // leases something always has, and the ticks would never pause.
                   const Timers::Shown left = storage_.engine().leases().timers(group);
                   if (left.earliest_ms <= left.now_ms) look_at(*still);
                 });
}

}  // namespace cairn::kv
