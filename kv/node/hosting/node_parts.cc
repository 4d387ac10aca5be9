#include "kv/node/hosting/node_parts.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "kv/engine/engine.h"

namespace cairn::kv {

NodeParts::NodeParts(const NodeSeams& seams, Options options)
    : runtime(seams, std::move(options), life) {}

void NodeParts::adjust_date() {
  const auto has_clock = [this](const ClusterNode& node) {
    return node.incarnation != 0 && (!node.vacated || links.answers(node.id));
  };
  runtime.cluster_clock().adjust(
      static_cast<std::size_t>(std::ranges::count_if(membership.record().nodes, has_clock)));
}

DiskLoad NodeParts::disk_load(NodeNumber node) const {
  if (node != runtime.self()) return gossip.disk_load(node);
  if (!storage.has_engine()) return {};
  if (merges.is_outrun()) return {disk.room_for_copies(), DiskLoad::Backlog::kFlushing};
  const EngineMetrics engine = storage.engine().metrics();
  return {disk.room_for_copies(),
          backlog_of(engine.buffered_bytes, write_buffer_bytes(runtime.options()),
                     engine.level0_files)};
}

wal::Task NodeParts::before_install() {
  return [this] {
    states.end_comparison(Error(Errc::kTimeout, "the group's state is replaced by a snapshot"));
  };
}

SnapshotInbox::WriteRate NodeParts::install_rate() {
  return [this] {
    merges.tick();
    return merges.own_rate();
  };
}

States::Quarantined NodeParts::on_quarantine() {
  return [this](raft::GroupId group, raft::Index index) {
    outbox.keep_members(group, {});
    storage.mark_diverged(group, index);
  };
}

Damage::LogHooks NodeParts::log_hooks() {
  return {[this](const std::string& what) { log_rescue.log_damaged(what); },
          [this] { return log_rescue.lets_close(); },
          [this] {
            return std::ranges::all_of(replicas.all(), [this](const auto& r) {
              return r.second->has_state() && storage.wal().start(r.first) == 0;
            });
          }};
}

}  // namespace cairn::kv
