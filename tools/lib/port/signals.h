// The requests that the system passes to a server: signals on POSIX, and the console's events on
// Windows.
#pragma once

#include <functional>
#include <memory>

namespace cairn::tools {

/// kStop is SIGINT or SIGTERM; on Windows it is Ctrl-C, Ctrl-Break or the closing of the console.
/// kReload is SIGHUP, which Windows does not have.
enum class Signal { kStop, kReload };

/// Keeps SIGHUP pending until a SignalListener takes it.
void block_reload_signal();
/// Makes a broken pipe and a write past the size limit errors like any other, and lets the process
/// learn the exit status of its children.
void set_signal_dispositions();

/// Calls a function on another thread for each signal. A process has one at a time. All other
/// threads must block these signals, and the constructing one does so from now on.
class SignalListener {
 public:
  explicit SignalListener(std::function<void(Signal)> on_signal);
  ~SignalListener();
  SignalListener(const SignalListener&) = delete;
  SignalListener& operator=(const SignalListener&) = delete;

 private:
  struct State;
  const std::shared_ptr<State> state_;
};

}  // namespace cairn::tools
