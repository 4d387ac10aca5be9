#include "kv/node/disk/background_sync.h"

#include <algorithm>
#include <chrono>
#include <memory>

#include "kv/command/command.h"

namespace cairn::kv {
namespace {

constexpr Micros kSyncAfter = std::chrono::milliseconds{100};

}  // namespace

bool BackgroundSync::admit(std::span<const raft::Entry> entries) {
  for (const raft::Entry& entry : entries) {
    if (entry.kind != raft::EntryKind::kCommand || !entry.data) continue;
    if (const auto view = split_entry(*entry.data))
      written_ = std::max(written_, view->stamp.revision);
  }
  if (written_ - durable_ < kUnsyncedRevisions) {
    sync_soon();
    return true;
  }
  const wal::Result<void> synced = syncs_.sync();
  if (synced)
    durable_ = written_;
  else
    failed_(synced.error());
  return synced.has_value();
}

void BackgroundSync::sync_soon() {
  if (std::exchange(is_due_, true)) return;
  runtime_.after(kSyncAfter, [this] {
    is_due_ = false;
    const auto synced = std::make_shared<wal::Result<void>>();
    runtime_.run(
        Worker::kLog, [syncs = &syncs_, synced] { *synced = syncs->sync(); },
        [this, synced, covered = written_] {
          if (!*synced) return failed_(synced->error());
          durable_ = std::max(durable_, covered);
        });
  });
}

}  // namespace cairn::kv
