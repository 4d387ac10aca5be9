// Starts a program, and tells it that its console is closed as soon as stdin ends. It returns the
// program's exit status. Windows tells that by running CtrlRoutine() on a new thread of the
// program. Wine has that function but never calls it so, and therefore this program does.
// Before that, each byte of stdin tells the program that some user logs off.
// usage: close_console COMMAND-LINE
#include <windows.h>

#include <cstdio>

namespace {

/// Returns when the process's handler has returned, or the process has ended.
void tell(HANDLE process, DWORD event) {
  // The system's libraries have the same address in every process.
  auto* const routine = reinterpret_cast<void*>(
      ::GetProcAddress(::GetModuleHandleA("kernelbase.dll"), "CtrlRoutine"));
  const HANDLE thread =
      ::CreateRemoteThread(process, nullptr, 0, reinterpret_cast<LPTHREAD_START_ROUTINE>(routine),
                           ULongToPtr(event), 0, nullptr);
  if (thread != nullptr) ::WaitForSingleObject(thread, 20'000);
}

}  // namespace

int main(int argc, char** argv) {
  constexpr int kCannot = 99;
  STARTUPINFOA start{};
  start.cb = sizeof start;
  PROCESS_INFORMATION child{};
  if (argc != 2 || !::CreateProcessA(nullptr, argv[1], nullptr, nullptr, TRUE, 0, nullptr, nullptr,
                                     &start, &child))
    return kCannot;
  for (int byte = std::getchar(); byte != EOF; byte = std::getchar()) {
    tell(child.hProcess, CTRL_LOGOFF_EVENT);
    std::puts("a user has logged off");
    std::fflush(stdout);
  }
  tell(child.hProcess, CTRL_CLOSE_EVENT);
  // Windows ends a process whose handler has returned, or has taken too long.
  if (::WaitForSingleObject(child.hProcess, 100) != WAIT_OBJECT_0)
    ::TerminateProcess(child.hProcess, kCannot);
  ::WaitForSingleObject(child.hProcess, INFINITE);
  DWORD status = kCannot;
  ::GetExitCodeProcess(child.hProcess, &status);
  return static_cast<int>(status);
}
