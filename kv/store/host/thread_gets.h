// Serves clients' gets on the I/O thread that received them, so that reads are not limited by the
// node's one event loop (kv/node/service/read/direct_reads.h).
//
// A linearizable get first needs a read index, which only the node's loop can obtain. So the gets
// of one turn share one such request per partition. Anything unusual, and every error, is left to
// the node's loop. Only the I/O thread uses this class.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "cairn/kv/store.h"
#include "raft/types.h"

namespace cairn::kv {

class Host;
class IoThread;
struct Principal;

/// The client on whose behalf an I/O thread calls the store.
struct ThreadCaller {
  Store store;  // a handle with the client's credentials; any thread may use it
  /// The client's user and rights, cached from an earlier get. Only the I/O thread uses it.
  std::shared_ptr<const Principal> known{};
};

class ThreadGets {
 public:
  ThreadGets(Host& host, IoThread& thread);
  ~ThreadGets();

  /// Reads the key. `done` runs on this thread, perhaps before get() returns.
  void get(const std::shared_ptr<ThreadCaller>& caller, std::string&& key, ReadOptions&& options,
           Callback<ReadResult>&& done);
  /// Asks the node's loop for the read indexes that this turn's linearizable gets need. Call this
  /// at the end of each turn of the I/O thread's loop.
  void ask_for_read_indexes();

 private:
  struct Get;
  struct Batch;

  [[nodiscard]] bool draws_sample(const ThreadCaller& caller);
  void gather(Get&& get);
  void read(Get& get);
  void leave_to_loop(Get&& get, bool sampled = false);

  Host& host_;
  IoThread& thread_;
  std::vector<Batch> gathered_;
  std::size_t waiting_ = 0;           // gets that are gathered, or wait for their read index
  std::chrono::nanoseconds cost_{0};  // the moving average of a read's time
  std::uint64_t random_;
};

}  // namespace cairn::kv
