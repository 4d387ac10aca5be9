// Windows calls a console's handler on a new thread, which may come at any time until the process
// ends. So the handler stays installed, and its state is never destroyed.
#include "tools/lib/port/signals.h"

#include <mutex>
#include <utility>

#include "wal/port/mutex.h"
#include "wal/port/windows/windows.h"

namespace cairn::tools {

struct SignalListener::State {
  static const std::shared_ptr<State>& of_process() {
    static const auto* const state = new std::shared_ptr<State>(std::make_shared<State>());
    return *state;
  }

  static BOOL WINAPI take_event(DWORD kind) {
    // Only services get this one, and whichever user leaves.
    if (kind == CTRL_LOGOFF_EVENT) return TRUE;
    State& state = *of_process();
    {
      const std::lock_guard lock(state.mutex);
      if (state.on_signal) state.on_signal(Signal::kStop);
    }
    // After any other event, Windows ends the process as soon as this returns. Until then it gives
    // main() about five seconds to finish.
    if (kind != CTRL_C_EVENT && kind != CTRL_BREAK_EVENT) ::Sleep(INFINITE);
    return TRUE;
  }

  port::Mutex mutex;
  std::function<void(Signal)> on_signal CAIRN_GUARDED_BY(mutex);
};

void block_reload_signal() {}

void set_signal_dispositions() {}

SignalListener::SignalListener(std::function<void(Signal)> on_signal)
    : state_(State::of_process()) {
  {
    const std::lock_guard lock(state_->mutex);
    state_->on_signal = std::move(on_signal);
  }
  ::SetConsoleCtrlHandler(State::take_event, TRUE);
  ::SetConsoleCtrlHandler(nullptr, FALSE);  // The parent may have set Ctrl-C to be ignored.
}

SignalListener::~SignalListener() {
  const std::lock_guard lock(state_->mutex);
  state_->on_signal = nullptr;
}

}  // namespace cairn::tools
