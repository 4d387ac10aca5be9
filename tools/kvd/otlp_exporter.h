// Sends spans to an OpenTelemetry collector from a thread of its own. The store's loop only adds
// them to a bounded queue, so a collector that is slow or dead costs spans and never time.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "tools/kvd/kvd.h"
#include "wal/port/threads.h"

namespace cairn::tools {

class OtlpExporter {
 public:
  OtlpExporter() = default;
  /// Gives the collector a moment to take what is queued, and then leaves the thread behind.
  ~OtlpExporter();
  OtlpExporter(const OtlpExporter&) = delete;
  OtlpExporter& operator=(const OtlpExporter&) = delete;

  /// If `options` name a collector, has them send spans here, and adds to their `more_metrics`.
  /// Their `log` must be set, and must outlive this. Returns why it cannot start.
  [[nodiscard]] std::optional<std::string> start(KvdOptions& options);

 private:
  class Queue;
  std::shared_ptr<Queue> queue_;
  port::Thread sender_;
};

}  // namespace cairn::tools
