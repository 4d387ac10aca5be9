// Calls Options::on_change when readiness, leaders or members change. It polls the node's state at
// short intervals, so it also sees a node that has failed or was opened again.
#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "cairn/kv/node_change.h"

namespace cairn::kv {

class Host;

/// Only the loop's thread uses this class, or the opening thread before the loop runs.
class ChangeNotifier {
 public:
  explicit ChangeNotifier(Host& host) : host_(host) {}

  void start();
  /// Calls Options::on_change if readiness, leaders or members differ from its last report. That
  /// callback may run on the program's executor. While it still does, the next report waits.
  void look();

 private:
  void look_regularly();
  [[nodiscard]] NodeChange present_state() const;

  Host& host_;
  std::optional<NodeChange> told_;
  const std::shared_ptr<std::atomic<bool>> calling_ = std::make_shared<std::atomic<bool>>(false);
};

}  // namespace cairn::kv
