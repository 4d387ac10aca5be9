#include "kv/node/hosting/disk/log_commits.h"

#include <chrono>
#include <utility>

namespace cairn::kv {
namespace {

constexpr std::chrono::milliseconds kFullRetry{250};

}  // namespace

LogCommits::LogCommits(wal::Wal& log, net::Clock& clock, Events events)
    : log_(log), clock_(clock), events_(std::move(events)) {}

void LogCommits::add(std::function<void()> durable) {
  waiting_.push_back(std::move(durable));
  commit();
}

void LogCommits::hold(bool held) {
  held_ = held;
  if (!held && !stopped_ && !waiting_.empty()) commit();
}

void LogCommits::commit() {
  log_.commit(
      [weak = weak_from_this(), upto = told_ + waiting_.size()](const wal::Result<void>& result) {
        const auto self = weak.lock();
        if (!self || self->stopped_) return;
        if (!result && result.error() == boost::system::errc::no_space_on_device &&
            !self->log_.fenced()) {
          self->wait_for_space();
        } else if (!result) {
          self->events_.failed(result.error());
        } else {
          if (std::exchange(self->full_, false)) self->events_.space(false);
          self->tell(upto);
        }
      });
}

void LogCommits::tell(std::uint64_t upto) {
  while (told_ < upto && !stopped_ && !held_) {
    const auto durable = std::move(waiting_.front());
    waiting_.pop_front();
    ++told_;
    durable();
  }
}

void LogCommits::wait_for_space() {
  if (!std::exchange(full_, true)) events_.space(true);
  if (std::exchange(timer_set_, true)) return;
  clock_.call_after(kFullRetry, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self || self->stopped_) return;
    self->timer_set_ = false;
    self->commit();
  });
}

}  // namespace cairn::kv
