#include "kv/node/hosting/disk/background_sync.h"

#include <algorithm>
#include <chrono>
#include <memory>

#include "kv/command/codec/command.h"
#include "kv/command/types/invariant.h"

namespace cairn::kv {
namespace {

constexpr Micros kSyncAfter = std::chrono::milliseconds{100};

}  // namespace

void BackgroundSync::appended(std::span<const raft::Entry> entries) {
  for (const raft::Entry& entry : entries) {
    if (entry.kind != raft::EntryKind::kCommand || !entry.data) continue;
    if (const auto view = split_entry(*entry.data))
      appended_ = std::max(appended_, view->stamp.revision);
  }
}

std::function<void()> BackgroundSync::guard(std::function<void()> done) {
  return
      [this, commit = Held{appended_, std::move(done)}]() mutable { written(std::move(commit)); };
}

void BackgroundSync::passed() {
  CAIRN_INVARIANT(lets_pass(),
                  "an unsynced write is answered only if a restart would skip its revision");
  written_ = appended_;
  is_owed_ = true;
  sync_soon();
}

void BackgroundSync::written(Held commit) {
  written_ = commit.revision;
  is_owed_ = true;
  held_.push_back(std::move(commit));
  release();
}

void BackgroundSync::release() {
  while (!held_.empty() && held_.front().revision < durable_ + kUnsyncedRevisions) {
    const std::function<void()> done = std::move(held_.front().done);
    held_.pop_front();
    done();
  }
  held_.empty() ? sync_soon() : sync_now();
}

void BackgroundSync::sync_soon() {
  if (!is_owed_ || std::exchange(has_timer_, true)) return;
  runtime_.after(kSyncAfter, [this] {
    has_timer_ = false;
    sync_now();
  });
}

void BackgroundSync::sync_now() {
  if (!is_owed_ || std::exchange(is_syncing_, true)) return;
  is_owed_ = false;
  const auto synced = std::make_shared<wal::Result<void>>();
  runtime_.run(
      Worker::kLog, [syncs = &syncs_, synced] { *synced = syncs->sync(); },
      [this, synced, covered = written_] {
        if (!*synced) return failed_(synced->error());
        is_syncing_ = false;
        durable_ = covered;
        if (!has_timer_) sync_now();  // The timer for any newer writes has already fired.
        release();
      });
}

}  // namespace cairn::kv
