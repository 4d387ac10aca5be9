// The gets of one I/O thread, which reads them itself (kv/service/read/direct_reads.h). The
// linearizable ones of a turn first wait together for one read index of their partition. Whatever
// is unusual goes to the node's loop like any other call. Only that I/O thread uses it.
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

/// Somebody for whom an I/O thread calls the store.
struct ThreadCaller {
  Store store;                               // Any thread may use it.
  std::shared_ptr<const Principal> known{};  // Only the I/O thread uses it.
};

class ThreadGets {
 public:
  ThreadGets(Host& host, IoThread& thread);
  ~ThreadGets();

  /// `done` runs on this thread, perhaps inside the call.
  void get(const std::shared_ptr<ThreadCaller>& caller, std::string&& key, ReadOptions&& options,
           Callback<ReadResult>&& done);
  /// Call it at the end of each turn.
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
  std::chrono::nanoseconds cost_{0};  // of the latest reads, on average
  std::uint64_t random_;
};

}  // namespace cairn::kv
