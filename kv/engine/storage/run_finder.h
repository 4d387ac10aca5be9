// Finds long runs of deleted keys in the write buffer soon after they are written. Otherwise the
// first cursor to meet such a run would have to step over all of it, and that cursor may be a
// transaction's, which holds up the apply thread.
//
// The finder walks around a sample of the deleted keys, its probes. Its cursors report the runs as
// any cursor does.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "wal/executor.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

class Database;

class RunFinder {
 public:
  explicit RunFinder(const Database& database) : database_(database) {}

  /// Sets the executor for searches; without one, none run. Call it before the first write.
  void run_on(wal::Executor& executor);
  /// Waits for a search that is running on the executor. Queued searches then do nothing.
  void close();

  // --- apply thread
  /// Notes a key that the next batch deletes.
  void note(std::string_view key);
  void batch_written();

  // --- any thread
  /// Says whether there is anything to search. Poll this, because the last few deletes of a burst
  /// start no search.
  [[nodiscard]] bool has_probes() const;
  void search();

 private:
  /// Lets a queued search reach the finder. The search shares the link, and may outlive the finder.
  struct Link {
    port::Mutex mutex;
    RunFinder* finder CAIRN_GUARDED_BY(mutex) = nullptr;
  };

  void search_around(const std::string& probe) const;

  const Database& database_;
  wal::Executor* executor_ = nullptr;
  std::shared_ptr<Link> link_;
  // Only the apply thread uses the next three fields.
  std::uint64_t deletes_ = 0;
  std::vector<std::string> batch_probes_;
  std::string batch_last_;

  mutable port::Mutex mutex_;
  std::set<std::string> probes_ CAIRN_GUARDED_BY(mutex_);
  std::string last_deleted_ CAIRN_GUARDED_BY(mutex_);  // the key deleted last; search() clears it
  bool queued_ CAIRN_GUARDED_BY(mutex_) = false;
};

}  // namespace cairn::kv
