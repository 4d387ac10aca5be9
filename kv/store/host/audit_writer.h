// The audit log of a host, with its output and the thread that writes to it. The host owns it, so
// it stays open when the node is closed and opened again after a disk fault.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/members.h"
#include "cairn/kv/options.h"
#include "kv/node/access/observer.h"
#include "net/loop/asio_loop.h"
#include "wal/thread_executor.h"

namespace cairn::kv {

class AuditLog;
class AuditSink;

class AuditWriter {
 public:
  AuditWriter();
  ~AuditWriter();
  AuditWriter(const AuditWriter&) = delete;
  AuditWriter& operator=(const AuditWriter&) = delete;

  /// Opens the audit log if the options ask for one. Fails with kConfiguration.
  [[nodiscard]] Result<void> open(const Options& options, net::AsioLoop& loop,
                                  std::string thread_name, wal::ThreadExecutor::OnBroken broken);
  /// Opens the sink again, and logs how that went. `options` are those of open().
  void reopen(const Options& options);
  /// Writes the queued lines and ends the log's thread. The loop must have stopped.
  void close();
  /// Returns the object that the node tells of its requests so that they are audited, or null if
  /// there is no audit log.
  [[nodiscard]] RequestObserver* observer() const { return auditor_.get(); }
  void add_metrics(std::vector<Sample>& out) const;

 private:
  std::unique_ptr<AuditSink> sink_;
  std::unique_ptr<AuditLog> log_;
  std::unique_ptr<RequestObserver> auditor_;
  std::unique_ptr<wal::ThreadExecutor> thread_;
};

}  // namespace cairn::kv
