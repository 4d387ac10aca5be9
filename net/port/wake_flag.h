// A flag that another thread can wait for along with other things. Its user must lock around it.
#pragma once

#include <array>

namespace cairn::port {

class WakeFlag {
 public:
  /// Who waits for the descriptor: port::poll(), or a DescriptorWait of an event loop.
  enum class Waiter { kPoll, kLoop };

  /// Throws std::system_error if the process has no descriptor left.
  explicit WakeFlag(Waiter waiter);
  ~WakeFlag();
  WakeFlag(const WakeFlag&) = delete;
  WakeFlag& operator=(const WakeFlag&) = delete;

  /// The descriptor is ready while the flag is set. It may also end one later wait in vain.
  [[nodiscard]] int descriptor() const { return ends_[0]; }
  [[nodiscard]] bool is_set() const { return is_set_; }
  void set(bool value) noexcept;

 private:
  const Waiter waiter_;
  std::array<int, 2> ends_{};
  bool is_set_ = false;
};

}  // namespace cairn::port
