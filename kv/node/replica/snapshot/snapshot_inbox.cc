#include <algorithm>
#include <utility>
#include <vector>

#include "kv/engine/storage/database.h"
#include "kv/engine/storage/leveldb/compression.h"
#include "kv/node/replica/snapshot/snapshot_streams.h"

namespace cairn::kv {
namespace {

constexpr Micros kInboxStandstill = std::chrono::seconds{15};
/// What did not fit is tried again only with so much more room than it had.
constexpr std::uint64_t kMoreRoom = 1u << 20;
/// The replica serves only once all of the snapshot is in tables. So they are written while it
/// arrives, after so many chunks, and not only when the write buffer is full.
constexpr std::uint64_t kChunksPerFlush = 32;
constexpr Micros kHeldChunksLookEvery = std::chrono::milliseconds{5};
/// A sender takes ten seconds without an acknowledgement for an interruption.
constexpr Micros kChunkHeldAtMost = std::chrono::seconds{4};

std::uint64_t plain_bytes_of(const net::SnapshotChunk& chunk) {
  return std::max<std::uint64_t>(chunk.bytes.size(), chunk.plain_bytes);
}

}  // namespace

bool SnapshotInbox::current(const std::shared_ptr<Install>& install) const {
  const auto it = installs_.find(install->group);
  return it != installs_.end() && it->second == install;
}

void SnapshotInbox::acknowledge(const Install& install, bool done) {
  net::SnapshotAck ack;
  ack.group = install.group;
  ack.stream = install.stream;
  ack.next = install.stored;  // so the sender's window bounds what waits for the engine
  ack.done = done;
  peers_.send_bulk(install.from, net::PeerMessage(ack));
}

void SnapshotInbox::refuse(raft::NodeId from, raft::GroupId group, std::uint64_t stream,
                           bool no_room) {
  if (no_room) ++counters_.no_room;
  net::SnapshotAck ack;
  ack.group = group;
  ack.stream = stream;
  ack.failed = true;
  ack.no_room = no_room;
  peers_.send_bulk(from, net::PeerMessage(ack));
}

/// Else a disk that is too small would be filled and emptied for ever.
bool SnapshotInbox::may_fit(raft::GroupId group) const {
  const auto outgrown = outgrown_.find(group);
  return outgrown == outgrown_.end() || data_.has_room(group, outgrown->second + kMoreRoom);
}

void SnapshotInbox::on_chunk(raft::NodeId from, net::SnapshotChunk chunk) {
  const auto it = installs_.find(chunk.group);
  // A sender that has restarted may number its streams alike, but it leads in another term.
  const bool known = it != installs_.end() && it->second->from == from &&
                     it->second->stream == chunk.stream && it->second->term == chunk.term;
  if (!known) {
    const bool fits = chunk.sequence != 0 || may_fit(chunk.group);
    if (!fits || !begin(from, chunk)) return refuse(from, chunk.group, chunk.stream, !fits);
  }
  const std::shared_ptr<Install> install = installs_.at(chunk.group);
  if (chunk.meta != install->meta || install->finishing) return;
  if (chunk.sequence < install->stored) acknowledge(*install, false);  // The first one was lost.
  if (chunk.sequence != install->next) return;
  ++install->next;
  install->progress = runtime_.now();
  // Each chunk is word from the leader: it keeps this follower's election timer quiet.
  Replica* replica = replicas_.find(chunk.group);
  if (replica == nullptr || !replica->wants_snapshot(from, chunk.term, chunk.meta) ||
      install->held.size() > kWindowChunksMax) {
    fail(install);
    return;
  }
  const std::uint64_t bytes = plain_bytes_of(chunk);
  install->bytes += bytes;
  if (!data_.has_room(chunk.group, bytes)) {
    outgrown_[chunk.group] = install->bytes;
    fail(install, true);
    return;
  }
  install->held.push_back(std::move(chunk));
  if (install->held.size() == 1) add_held(install);
}

/// A snapshot that outran the merges would block the apply thread, and all other groups with it.
void SnapshotInbox::add_held(const std::shared_ptr<Install>& install) {
  while (current(install) && !install->held.empty()) {
    const std::optional<std::uint64_t> rate = write_rate_();
    const Micros now = runtime_.now(), waited = now - install->added_at;
    if (rate && waited < kChunkHeldAtMost &&
        static_cast<double>(*rate) * std::chrono::duration<double>(waited).count() <
            static_cast<double>(install->added_bytes * installs_.size()))
      return runtime_.after(kHeldChunksLookEvery, [this, install] { add_held(install); });
    net::SnapshotChunk chunk = std::move(install->held.front());
    install->held.pop_front();
    install->added_bytes = plain_bytes_of(chunk);
    install->added_at = install->progress = now;
    add(install, std::move(chunk));
  }
}

bool SnapshotInbox::begin(raft::NodeId from, const net::SnapshotChunk& chunk) {
  const auto it = installs_.find(chunk.group);
  if (it != installs_.end() && it->second->finishing) return false;
  Replica* replica = replicas_.find(chunk.group);
  if (chunk.sequence != 0 || replica == nullptr ||
      !replica->wants_snapshot(from, chunk.term, chunk.meta))
    return false;
  auto install = std::make_shared<Install>();
  install->group = chunk.group;
  install->from = from;
  install->stream = chunk.stream;
  install->term = chunk.term;
  install->meta = chunk.meta;
  install->progress = runtime_.now();
  install->error = std::make_shared<boost::system::error_code>();
  if (it != installs_.end()) drop_sink(it->second);
  installs_[chunk.group] = install;
  on_apply(
      [install](Engine& engine) {
        auto sink = engine.install(install->group, install->meta);
        if (sink)
          install->sink = std::move(*sink);
        else
          *install->error = sink.error();
      },
      [] {});
  return true;
}

void SnapshotInbox::add(const std::shared_ptr<Install>& install, net::SnapshotChunk&& chunk) {
  on_apply(
      [install, bytes = std::move(chunk.bytes), plain_bytes = chunk.plain_bytes,
       flushes = (chunk.sequence + 1) % kChunksPerFlush == 0](Engine& engine) {
        if (*install->error || !install->sink) return;
        // The sink refuses the empty chunk that stands for a damaged one.
        const auto added =
            plain_bytes == 0
                ? install->sink->add(bytes)
                : install->sink->add(uncompress_block(bytes, plain_bytes).value_or(""));
        if (!added) *install->error = added.error();
        if (added && flushes)
          engine.database().flush([](const auto&) {});  // The last flush reports a failure.
      },
      [this, install, last = chunk.last] {
        if (!current(install)) return;
        ++install->stored;
        if (*install->error) {
          fail(install);
        } else if (last) {
          finish(install);
        } else {
          acknowledge(*install, false);
        }
      });
}

void SnapshotInbox::finish(const std::shared_ptr<Install>& install) {
  Replica* replica = replicas_.find(install->group);
  if (replica == nullptr || !replica->wants_snapshot(install->from, install->term, install->meta)) {
    fail(install);
    return;
  }
  install->finishing = true;
  replica->freeze();
  auto state = std::make_shared<EngineGroup>();
  on_apply(
      [install, state](Engine& engine) {
        if (const auto flipped = install->sink->finish(); !flipped) {
          *install->error = flipped.error();
          return;
        }
        install->sink.reset();
        for (EngineGroup& g : engine.groups())
          if (g.group == install->group) *state = std::move(g);
      },
      [this, install, state] {
        if (!current(install)) return;
        if (*install->error)
          fail(install);
        else
          flipped(install, *state);
      });
}

void SnapshotInbox::flipped(const std::shared_ptr<Install>& install, const EngineGroup& state) {
  data_.flush_engine([this, install, state](bool flushed) {
    if (!flushed || !current(install)) return;  // the engine failed: the node is fenced
    data_.reset_log(state.group, install->meta, [this, install, state] {
      if (!current(install)) return;
      ++counters_.installed;
      if (Replica* replica = replicas_.find(state.group))
        replica->snapshot_installed(install->from, install->meta, state);
      acknowledge(*install, true);
      outgrown_.erase(state.group);
      installs_.erase(state.group);
    });
  });
}

void SnapshotInbox::fail(const std::shared_ptr<Install>& install, bool no_room) {
  ++counters_.install_failed;
  refuse(install->from, install->group, install->stream, no_room);
  if (Replica* replica = replicas_.find(install->group)) replica->thaw();
  installs_.erase(install->group);
  drop_sink(install);
}

bool SnapshotInbox::finishing(raft::GroupId group) const {
  const auto it = installs_.find(group);
  return it != installs_.end() && it->second->finishing;
}

void SnapshotInbox::drop(raft::GroupId group) {
  const auto it = installs_.find(group);
  if (it == installs_.end()) return;
  const std::shared_ptr<Install> install = it->second;
  fail(install);
}

/// A sink is made, used and dropped on the apply executor alone.
void SnapshotInbox::drop_sink(const std::shared_ptr<Install>& install) {
  on_apply([install](Engine&) { install->sink.reset(); }, [] {});
}

void SnapshotInbox::stop() {
  for (const auto& [group, install] : std::exchange(installs_, {})) drop_sink(install);
}

void SnapshotInbox::on_apply(std::function<void(Engine&)> work, std::function<void()> done) {
  before_write_();
  data_.on_engine(std::move(work), std::move(done));
}

void SnapshotInbox::tick(bool disk_is_low) {
  std::vector<std::shared_ptr<Install>> stale;
  for (const auto& [group, install] : installs_) {
    const Replica* const replica = replicas_.find(group);
    const bool is_obsolete = replica == nullptr || replica->core().term() != install->term ||
                             replica->commit() >= install->meta.index;
    const Micros timeout = disk_is_low ? kInboxStandstill : kInterruptedStreamKept;
    if (!install->finishing && (is_obsolete || runtime_.now() - install->progress > timeout))
      stale.push_back(install);
  }
  for (const auto& install : stale) fail(install);
}

std::vector<std::pair<raft::GroupId, raft::NodeId>> SnapshotInbox::under_way() const {
  std::vector<std::pair<raft::GroupId, raft::NodeId>> all;
  for (const auto& [group, install] : installs_) all.emplace_back(group, install->from);
  return all;
}

}  // namespace cairn::kv
