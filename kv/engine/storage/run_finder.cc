#include "kv/engine/storage/run_finder.h"

#include <cstddef>
#include <new>
#include <utility>

#include "kv/command/util/range.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {
namespace {

/// One in this many deleted keys is sampled as a probe, from which a search for a run starts. A
/// cursor skips this many keys in a fraction of a millisecond.
constexpr std::uint64_t kDeletesPerProbe = 512;
/// The most sampled keys that await a search. Dropping some is fine: one key finds its whole run.
constexpr std::size_t kRunProbesMax = 1024;

}  // namespace

void RunFinder::run_on(wal::Executor& executor) {
  link_ = std::make_shared<Link>();
  const std::lock_guard lock(link_->mutex);
  link_->finder = this;
  executor_ = &executor;
}

void RunFinder::close() {
  if (!link_) return;
  const std::lock_guard lock(link_->mutex);
  link_->finder = nullptr;
}

void RunFinder::note(std::string_view key) {
  if (executor_ == nullptr || ++deletes_ < kDeletesPerProbe) return;
  if (deletes_ % kDeletesPerProbe == 0) batch_probes_.emplace_back(key);
  batch_last_.assign(key);
}

void RunFinder::batch_written() {
  if (batch_last_.empty()) return;
  bool starts_search = false;
  {
    const std::lock_guard lock(mutex_);
    for (std::string& probe : batch_probes_)
      if (probes_.size() < kRunProbesMax) probes_.insert(std::move(probe));
    last_deleted_.swap(batch_last_);
    starts_search = !batch_probes_.empty() && !std::exchange(queued_, true);
  }
  batch_probes_.clear();
  batch_last_.clear();
  if (!starts_search) return;
  executor_->post([link = link_] {
    const std::lock_guard lock(link->mutex);
    if (link->finder != nullptr) link->finder->search();
  });
}

bool RunFinder::has_probes() const {
  const std::lock_guard lock(mutex_);
  return !last_deleted_.empty();
}

void RunFinder::search() {
  std::set<std::string> probes;
  std::string last;
  {
    const std::lock_guard lock(mutex_);
    probes.swap(probes_);
    last.swap(last_deleted_);
    queued_ = false;
  }
  try {
    for (const std::string& probe : probes) search_around(probe);
    if (!last.empty()) search_around(last);
  } catch (const std::bad_alloc&) {
    return;  // Giving up is safe: an unknown run costs only time.
  }
}

/// Walks back to the start of the deleted keys around `probe`, and then forward through all of
/// them, so that the pieces already known are joined into one run.
void RunFinder::search_around(const std::string& probe) const {
  const Moment moment = database_.moment();
  if (database_.failed() || moment->dead->run_around(probe) != nullptr) return;
  Cursor down(database_, {}, moment, false, Cursor::Begin::kNowhere);
  down.leave_values_in_files();
  down.seek_below(probe);
  if (!down.passed()) return;
  Cursor up(database_, {}, nullptr, false, Cursor::Begin::kNowhere);
  up.leave_values_in_files();
  up.seek(down.valid() ? key_after(down.key()) : std::string());
}

}  // namespace cairn::kv
