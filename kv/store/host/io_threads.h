// A host's pool of I/O threads, which serve clients' connections beside the node's event loop
// (io_thread.h). The pool is empty until a server, such as that for HTTP, asks for threads. All
// servers of the host share them, and they end right after the node's loop.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/members.h"

namespace cairn::kv {

class Host;
class IoThread;

class IoThreads {
 public:
  explicit IoThreads(Host& host);
  ~IoThreads();

  /// Returns `count` threads, and starts those that are missing. Any thread may call this. A task
  /// that is posted to the node's loop afterwards may use the threads.
  [[nodiscard]] Result<std::vector<IoThread*>> start(std::size_t count);
  /// Ends the threads. Call this after the node's loop has stopped.
  void stop();
  /// Says whether too many large answers wait for the threads. Any thread may call this.
  [[nodiscard]] bool is_full() const;
  /// Only the node's loop may call it.
  void add_metrics(std::vector<Sample>& out) const;

 private:
  struct Running;

  Host& host_;
  const std::unique_ptr<Running> running_;
};

}  // namespace cairn::kv
