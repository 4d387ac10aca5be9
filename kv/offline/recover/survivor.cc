#include "kv/offline/recover/survivor.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kv/cluster/identity/markers.h"
#include "kv/engine/storage/database.h"
#include "kv/offline/recover/overlay_file_system.h"
#include "kv/offline/recover/rebuilt_log.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kAppliedAtOnceBytes = 4u << 20;

bool names(const ClusterRecord& record, const Identity& who) {
  const ClusterNode* const node = record.node(who.node());
  return node != nullptr && node->incarnation == who.incarnation();
}

}  // namespace

Survivor::~Survivor() {
  release_data();
}

void Survivor::release_data() {
  log.reset();
  disk.drop_all();
  home.drop_all();
  engine.reset();
}

Result<std::unique_ptr<Survivor>> Survivor::open(wal::FileSystem& files, const std::string& dir,
                                                 bool change) {
  auto survivor = std::make_unique<Survivor>();
  survivor->dir = dir;
  auto lock = files.lock(dir + "/LOCK");
  if (!lock) {
    if (lock.error() == boost::system::errc::resource_unavailable_try_again)
      return Error(Errc::kLocked, dir + " is open in another process: stop that node first");
    return Error(Errc::kIo, dir + "/LOCK: " + lock.error().message());
  }
  survivor->lock = std::move(*lock);
  if (!change) survivor->overlay = std::make_unique<OverlayFileSystem>(files);
  survivor->files = change ? &files : survivor->overlay.get();
  if (auto looked = survivor->look(); !looked) return looked.error();
  bool is_damaged = has_damaged_log(*survivor);
  if (!is_damaged) {
    if (auto opened = survivor->open_data(survivor->owner.cluster); !opened) return opened.error();
    is_damaged = has_short_log(*survivor);
  }
  survivor->has_rebuilt_log = is_damaged || has_replaced_log(*survivor);
  if (is_damaged) {
    survivor->release_data();
    if (auto rebuilt = open_with_rebuilt_log(*survivor); !rebuilt) return rebuilt.error();
  }
  for (const EngineGroup& state : survivor->engine->groups()) survivor->states[state.group] = state;
  return survivor;
}

Result<void> Survivor::look() {
  auto found = Identity::look(*files, dir);
  if (!found) {
    const auto said = owner_of_log(*files, dir);
    if (found.error().code != Errc::kCorrupt || !said)
      return Error(found.error().code, dir + ": " + found.error().detail);
    owner = *said;
    return {};
  }
  if (!found->founded())
    return Error(Errc::kForeign, dir + " belongs to no cluster: there is nothing in it");
  owner = {found->founding().cluster_id, found->node()};
  identity = std::make_unique<Identity>(std::move(*found));
  return {};
}

/// Returns the log segment size that the node last used, since the default may not fit on the disk.
std::uint64_t Survivor::segment_bytes() const {
  std::uint64_t bytes = 1u << 20;  // if no segment is left
  const auto names = files->list(dir + "/wal");
  if (!names) return bytes;
  for (const std::string& name : *names)
    if (const auto size = files->file_size(dir + "/wal/" + name);
        name.starts_with("wal-") && size && *size >= 4'096 && *size <= (1u << 30))
      bytes = *size;
  return bytes / 8 * 8;
}

/// Opens the log and the database, and assigns them to `cluster` whatever id they have. The
/// identity file is authoritative, and may be ahead of them after an interrupted recover().
Result<void> Survivor::open_data(std::uint64_t cluster) {
  const Result<void> opened = open_log(cluster);
  return opened ? open_engine(cluster, dir + "/engine") : opened;
}

Result<void> Survivor::open_log(std::uint64_t cluster, const char* folder) {
  wal::WalOptions log_options;
  log_options.cluster_id = cluster;
  log_options.node_id = owner.node;
  log_options.segment_bytes = segment_bytes();
  log_options.takes_over = true;
  std::string detail;
  auto opened = wal::Wal::open(*files, dir + folder, log_options, home, disk, &detail);
  if (!opened) return Error(Errc::kCorrupt, detail.empty() ? opened.error().message() : detail);
  log = std::move(*opened);
  return {};
}

Result<void> Survivor::open_engine(std::uint64_t cluster, const std::string& path) {
  std::string detail;
  EngineOptions engine_options;
  engine_options.takes_over = true;
  engine_options.salvages = salvages;
  auto database = Engine::open(*files, path, cluster, owner.node, engine_options, nullptr, &detail);
  if (!database)
    return Error(
        database.error() == EngineError::kNewerFormat ? Errc::kNewerFormat : Errc::kCorrupt,
        path + ": " + detail);
  engine = std::move(*database);
  return {};
}

Result<void> Survivor::apply_log(raft::GroupId group, raft::Index applied, raft::Index last) {
  Error failure(Errc::kCorrupt, dir + ": the end of its log cannot be applied");
  if (!engine->create_group(group, {}, PartitionMap::kFoundingEpoch)) return failure;
  for (raft::Index next = applied + 1; next <= last;) {
    auto entries = log->read_now(group, next, last, kAppliedAtOnceBytes);
    if (!entries || entries->empty()) return failure;
    std::vector<ApplyItem> items;
    for (wal::LogEntry& entry : *entries)
      items.push_back({group,
                       {next++, entry.term, static_cast<raft::EntryKind>(entry.kind),
                        std::make_shared<const std::string>(std::move(entry.data))}});
    if (!engine->apply(items)) return failure;
  }
  return {};
}

Result<void> Survivor::await_log(void (wal::Wal::*step)(wal::Wal::Done)) {
  wal::Result<void> done = wal::make_error_code(wal::WalError::kClosed);
  (*log.*step)([&done](const wal::Result<void>& result) { done = result; });
  wal::run_until_idle(home, disk);
  if (!done) return Error(Errc::kIo, dir + "/wal could not be written: " + done.error().message());
  return {};
}

Result<void> Survivor::commit_log() {
  return await_log(&wal::Wal::commit);
}

Result<void> Survivor::close_log() {
  const Result<void> committed = commit_log();
  return committed ? await_log(&wal::Wal::close) : committed;
}

Result<void> Survivor::close() {
  if (auto closed = close_log(); !closed) return closed;
  release_data();
  if (auto opened = open_data(identity->founding().cluster_id); !opened) return opened;
  if (auto closed = close_log(); !closed) return closed;
  const Result<void> flushed = flush_engine();
  return flushed ? put_replaced_log_away(*this) : flushed;
}

Result<void> Survivor::flush_engine() {
  bool flushed = false;
  engine->database().flush(
      [&](boost::system::result<FlushPoint> point) { flushed = point.has_value(); });
  if (!flushed) return Error(Errc::kIo, dir + "/engine could not be written");
  return {};
}

Result<void> Survivor::trust_state(raft::GroupId group) {
  if (!engine->mark_odd(group, 0)) return Error(Errc::kIo, dir + "/engine could not be written");
  return flush_engine();
}

Result<void> Survivor::forget_rollbacks(const std::vector<std::unique_ptr<Survivor>>& all) {
  for (const auto& other : all) {
    const Identity& peer = *other->identity;
    const auto met = identity->peers().find(peer.node());
    if (met == identity->peers().end() ||
        std::ranges::count(peer.boots(), met->second.nonce, &net::BootNonce::nonce) != 0)
      continue;
    if (auto forgotten = identity->forget_peer(peer.node()); !forgotten) return forgotten;
  }
  return remove_marker(*files, dir, Marker::kRolledBack);
}

bool belong_together(const Survivor& a, const Survivor& b) {
  if (a.owner.cluster == b.owner.cluster) return true;
  return a.identity && b.identity &&
         (names(a.identity->cluster(), *b.identity) || names(b.identity->cluster(), *a.identity));
}

}  // namespace cairn::kv
