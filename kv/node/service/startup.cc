#include "kv/node/service/startup.h"

#include <cstdint>
#include <string>
#include <utility>

#include "cairn/kv/options.h"
#include "kv/cluster/identity/identity.h"
#include "kv/cluster/identity/quarantine.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/command/util/count_text.h"
#include "kv/engine/core/look.h"
#include "kv/node/hosting/disk/recovery.h"
#include "kv/node/hosting/node_ticks.h"
#include "kv/node/replica/member/seams.h"

namespace cairn::kv {
namespace {

/// Searches the database for damage if the node's previous run marked it as doubtful.
Result<void> look_through_engine(Services& parts) {
  const NodeSeams& seams = parts.runtime.seams();
  const std::string& dir = parts.runtime.options().data_dir;
  if (!is_engine_doubted(*seams.files, dir)) return {};
  const std::string at = find_engine_damage(*seams.files, dir + "/engine", ~std::uint64_t{0});
  if (!at.empty()) return Error(Errc::kCorrupt, at);
  parts.damage.found_none();
  return trust_engine(*seams.files, dir);
}

Result<void> open_checked_engine(Services& parts) {
  if (auto whole = look_through_engine(parts); !whole) return whole;
  auto opened = parts.storage.open_engine(parts.directory.identity().founding().cluster_id,
                                          parts.levels.offered());
  if (opened) parts.levels.attach(parts.storage.shared_engine());
  if (!parts.directory.identity().lacks_level(kOldestPeerLevel)) parts.levels.recall_upgrade();
  return opened;
}

/// Replaces a damaged database by an empty one, which the log then fills.
Result<void> rebuild_engine(Services& parts, const std::string& why) {
  const NodeSeams& seams = parts.runtime.seams();
  if (seams.witness != nullptr) seams.witness->distrusts(Distrust::kRebuilds, why);
  const auto folder = set_engine_aside(*seams.files, parts.runtime.options().data_dir, why,
                                       parts.runtime.date_ms());
  if (!folder) return folder.error();
  parts.directory.count_quarantines();
  parts.runtime.log(LogLine::Level::kError, "its database is damaged (" + why + "), was moved to " +
                                                *folder + ", and is made again from the log");
  return open_checked_engine(parts);
}

Result<void> open_founded(Services& parts) {
  const std::uint32_t founded = parts.directory.identity().founding().partitions;
  if (parts.runtime.options().partitions != 0 && parts.runtime.options().partitions != founded &&
      !parts.directory.identity().cluster().resharding.map)
    return Error(Errc::kConfiguration,
                 "partitions: the cluster was bootstrapped with " + std::to_string(founded) +
                     ": start the node with that number or with none, and use kvctl partitions");
  auto opened = open_data(parts);
  if (opened || opened.error().code != Errc::kCorrupt) return opened;
  if (auto spared = parts.damage.found_at_start(opened.error()); !spared) return spared;
  // A suspended node has opened nothing, and the other parts rely on that.
  parts.replica_manager.release();
  parts.storage.release();
  parts.membership.adopt({});
  parts.routes = Routes();
  parts.suspension.damaged(opened.error().detail);
  return {};
}

void say_started(Services& parts) {
  const Options& options = parts.runtime.options();
  std::string text =
      std::string("started: version ") + CAIRN_VERSION + ", data directory " + options.data_dir;
  const std::pair<const char*, const std::string*> doors[] = {{"peers", &options.peer},
                                                              {"HTTP", &options.http},
                                                              {"clients", &options.client},
                                                              {"etcd clients", &options.etcd}};
  for (const auto& [name, address] : doors)
    if (!address->empty()) text += std::string(", ") + name + " at " + *address;
  if (parts.membership.record().epoch != 0)
    text += "; " + count_text(parts.routes.partitions(), "partition") + " on " +
            count_text(parts.membership.record().nodes.size(), "node");
  parts.runtime.write({LogLine::Level::kInfo, std::move(text), "started"});
  if (options.lease_drift_ppm != 0)
    parts.runtime.write(
        {LogLine::Level::kWarning,
         "leases are on: if this is a virtual machine, lease reads may be stale after it "
         "is paused or migrated; drain the node first (kvctl drain)",
         "leases_on"});
}

}  // namespace

Result<void> open_directory(Services& parts) {
  if (auto locked = parts.directory.lock(); !locked) return locked;
  parts.access.stand_in.recall();
  parts.access.token_date.recall();
  auto identified = parts.directory.open_identity();
  if (!identified && identified.error().code == Errc::kCorrupt) {
    const Result<bool> suspends = parts.damage.identity_at_start(identified.error());
    if (!suspends) return suspends.error();
    if (*suspends) return parts.suspension.identity_damaged(identified.error().detail);
    identified = parts.directory.open_identity();
  }
  if (!identified) return identified;
  parts.requests.begin_boot(parts.directory.identity().nonce());
  if (auto decided = parts.suspension.open(); !decided || parts.suspension.active()) return decided;
  if (!parts.directory.identity().founded())
    if (auto recalled = parts.joining.recall_former_life(); !recalled) return recalled;
  if (auto decided = parts.lone_store.open(); !decided || parts.lone_store.opens_later())
    return decided;
  if (parts.directory.identity().founded()) return open_founded(parts);
  if (!parts.runtime.options().cluster.empty() || parts.joining.returns()) return {};
  if (auto founded = parts.directory.found_alone(); !founded) return founded;
  return open_data(parts);
}

Result<void> open_data(Services& parts) {
  wal::FileSystem& files = *parts.runtime.seams().files;
  const std::string& dir = parts.runtime.options().data_dir;
  const Identity& identity = parts.directory.identity();
  parts.records.load();
  if (auto there = look_for_log(files, dir, identity.has_log()); !there) return there;
  const auto recovered_batch = [&parts](std::uint64_t batch) {
    parts.suspension.note_recovered(batch);
  };
  if (auto opened = parts.storage.open_log(identity.founding().cluster_id, recovered_batch);
      !opened)
    return opened;
  if (auto whole = look_at_manifest(files, dir, parts.storage.wal()); !whole) return whole;
  if (auto opened = open_checked_engine(parts); !opened) {
    const bool can_rebuild = opened.error().code == Errc::kCorrupt &&
                             parts.runtime.seams().reopen &&
                             log_has_all(parts.storage.wal(), parts.membership);
    if (!can_rebuild) return opened;
    if (auto rebuilt = rebuild_engine(parts, opened.error().detail); !rebuilt) return rebuilt;
  }
  if (auto recovered = parts.replica_manager.recover(); !recovered) return recovered;
  parts.driver.lease_time().recall(identity.founding().cluster_id);
  parts.life.begin_running();
  return {};
}

Result<void> start_parts(Services& parts, net::PeerEvents& events) {
  if (parts.runtime.seams().transport != nullptr && !parts.runtime.options().peer.empty()) {
    parts.links.open(events, [&parts] {
      const Identity& identity = parts.directory.identity();
      return net::LogPosition{identity.nonce(),
                              parts.storage.has_log() ? parts.storage.wal().durable_batch() : 0};
    });
    parts.links.set_cluster_id(parts.directory.identity().founding().cluster_id);
    if (parts.suspension.active())
      parts.suspension.add_peers();
    else if (parts.life.joining())
      parts.joining.add_peers();
    else
      parts.links.follow_record();
    if (auto started = parts.links.start(); !started) return started;
    parts.lone_store.start();
  }
  say_started(parts);
  if (const auto unused = parts.admission.unused_list_warning())
    parts.runtime.log(LogLine::Level::kWarning, unused->text);
  if (parts.life.joining() && !parts.suspension.active() && !parts.life.listens())
    parts.joining.start();
  if (parts.life.running()) start_running(parts);
  parts.ticker.wake_after(0);
  parts.driver.schedule_ready();
  parts.joining.try_founding();
  return {};
}

Result<bool> has_started(const Services& parts) {
  if (parts.suspension.active()) return Error(Errc::kFenced, parts.suspension.reason());
  if (parts.life.withdrawn() && !parts.life.lacks_room())
    return Error(Errc::kIo, parts.life.fault_reason());
  for (raft::GroupId group = 0; group <= parts.routes.partitions(); ++group) {
    const Replica* const replica = parts.replicas.find(group);
    if (replica == nullptr || replica->core().leader() == raft::kNobody || !replica->caught_up())
      return false;
  }
  return true;
}

}  // namespace cairn::kv
