// Stops a node's parts in order: at shutdown, after a storage fault, and after a fatal error.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/service/services.h"

namespace cairn::kv {

class Shutdown final : private Lifecycle::Observer {
 public:
  explicit Shutdown(Services& parts) : parts_(parts) { parts.life.attach(*this); }

  void stop(std::function<void()> done);
  /// Takes the next shutdown step if it is due. Runs at each tick, and every step has a deadline.
  void advance();
  /// Releases the transport and the data directory. Call it once the node has stopped.
  void release();

 private:
  enum class Step { kDraining, kHandingOver, kRescuing, kFlushing, kClosing };

  void on_withdrawn(const Error& error) override;
  void on_awaiting_room(const std::string& why) override;
  void on_failed(const Error& error) override;
  void on_report(const Error& error) override;

  [[nodiscard]] bool awaits_own_removal(Micros waited) const;
  void stop_after_leaving(Micros asked_at);
  void begin_stop();
  void reopen_with_room();
  void begin_flush();
  void await_rescue();
  void await_flush();
  void close_log(bool gave_up_flush = false);
  void give_up();
  void finish();

  Services& parts_;
  Step step_ = Step::kDraining;
  Micros deadline_{0};
  Micros flush_limit_{0};  // by Options::stop_flush_wait
  Micros rescue_limit_{0};
  Micros advanced_at_{0};  // when `table_progress_` last rose during the flush
  std::uint64_t table_progress_ = 0;
  std::function<void()> stopped_;
};

}  // namespace cairn::kv
