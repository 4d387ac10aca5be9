// Who waits for the log to be durable, in the order in which they came. A full disk delays them
// all: what found no room stays in the log's queue, and whatever is written later has it in front.
//
// Home executor only. The log outlives it.
#pragma once

#include <boost/system/error_code.hpp>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>

#include "net/clock.h"
#include "wal/wal.h"

namespace cairn::kv {

class LogCommits : public std::enable_shared_from_this<LogCommits> {
 public:
  struct Events {
    std::function<void(bool full)> space;                   // it waits for room, or grows again
    std::function<void(boost::system::error_code)> failed;  // the log takes nothing any more
  };
  LogCommits(wal::Wal& log, net::Clock& clock, Events events);

  /// Runs `durable` once all that was added to the log so far is on disk.
  void add(std::function<void()> durable);
  [[nodiscard]] bool is_idle() const { return waiting_.empty() && !stopped_ && !held_; }
  /// While `held`, commits are written but nobody is told, so nothing is acknowledged.
  void hold(bool held);
  /// Nothing is tried and nobody told from here on.
  void stop() { stopped_ = true; }

 private:
  void commit();
  void tell(std::uint64_t upto);
  void wait_for_space();

  wal::Wal& log_;
  net::Clock& clock_;
  const Events events_;
  std::deque<std::function<void()>> waiting_;
  std::uint64_t told_ = 0;  // that do not wait any more
  bool full_ = false;
  bool timer_set_ = false;
  bool stopped_ = false;
  bool held_ = false;
};

}  // namespace cairn::kv
