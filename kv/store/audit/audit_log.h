// The queue between a node's event loop and its audit sink. The loop only appends to memory.
// Another thread writes the queued lines, and retries whatever the sink did not accept.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/audit.h"
#include "cairn/kv/error.h"
#include "cairn/kv/members.h"
#include "cairn/kv/options.h"
#include "kv/command/requests/audit_record.h"
#include "kv/store/audit/audit_sink.h"
#include "net/clock.h"
#include "wal/executor.h"

namespace cairn::kv {

struct AuditSeams {
  net::Clock* clock = nullptr;
  wal::Executor* loop = nullptr;
  wal::Executor* writer = nullptr;  // where the sink is called
  AuditSink* sink = nullptr;
  std::function<void(const LogLine&)> log{};
};

/// Only the event loop uses this class. Both executors must stop before it is destroyed.
class AuditLog {
 public:
  AuditLog(AuditSeams seams, AuditOptions options, std::uint64_t node);

  [[nodiscard]] const AuditOptions& options() const { return options_; }
  /// With AuditFailure::kRefuse, returns the error for a new request while the sink fails or the
  /// queue is full. Such a refusal is counted, but gets no audit line.
  [[nodiscard]] std::optional<Error> refusal();
  /// Says whether new requests are refused because the sink fails.
  [[nodiscard]] bool refuses() const { return is_strict() && !failure_.empty(); }

  /// Adds the lines of a request that was served. With AuditFailure::kRefuse they are never
  /// dropped: the queue then exceeds its bound by no more than the requests in flight.
  void add_served(const AuditRecord& record);
  /// Adds the lines of a request that was refused, if there is room for them.
  void add_refused(const AuditRecord& record);

  /// Writes what is left. It is the writer's last task, after the event loop has stopped.
  void close();
  void add_metrics(std::vector<Sample>& out) const;

 private:
  /// The lines that the writer works on. The event loop leaves them alone until the writer is done.
  struct Batch {
    std::string lines;
    bool syncs = false;
    AuditSink::Written result;
  };

  [[nodiscard]] bool is_strict() const { return options_.on_failure == AuditFailure::kRefuse; }
  [[nodiscard]] std::size_t queued_bytes() const { return gathered_.size() + batch_.lines.size(); }
  [[nodiscard]] bool is_full() const { return queued_bytes() >= options_.queue_bytes_max; }
  void append(const AuditRecord& record);
  void append_own(const char* action);
  void append_gap();
  void write_after(std::chrono::microseconds delay);
  void fill_batch(bool syncs);
  void write_batch();
  void settle_batch();
  void go_on();
  void say(LogLine::Level level, const std::string& text, const char* event) const;

  const AuditSeams seams_;
  const AuditOptions options_;
  const std::uint64_t node_;

  std::string gathered_;
  Batch batch_;
  bool write_due_ = false;  // a timer is set, or the writer has the batch
  bool writing_ = false;
  bool unsynced_ = false;
  bool sync_timer_set_ = false;
  bool sync_due_ = false;
  std::string failure_;  // why the last batch failed

  std::uint64_t requests_ = 0;
  std::uint64_t lines_ = 0, bytes_written_ = 0, failures_ = 0;
  std::uint64_t lost_ = 0, refused_ = 0;  // requests without lines
  /// How much of `lost_` and `refused_` the audit.gap lines have reported so far.
  std::uint64_t lost_told_ = 0, refused_told_ = 0;
};

}  // namespace cairn::kv
