// cmd.exe knows %1 only in batch files. So %1 is replaced by a variable that holds the file's path.
// Unlike the path itself, a variable's value is not searched for further percent signs.
#include "tools/lib/port/shell_command.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cwchar>
#include <vector>

#include "wal/port/paths.h"
#include "wal/port/windows/win32.h"

namespace cairn::tools {
namespace {

constexpr DWORD kPipeBytes = 64u << 10;

std::wstring command_line(std::string command) {
  const std::string file = "\"%CAIRN_SHIPPED_FILE%\"";
  for (const std::string_view word : {"\"%1\"", "%1"})
    for (std::size_t at = 0; (at = command.find(word, at)) != std::string::npos; at += file.size())
      command.replace(at, word.size(), file);
  return port::to_utf16("cmd.exe /d /v:off /s /c \"" + command + '"');
}

/// The path has backslashes, since cmd.exe's own commands take a slash for an option. It has the
/// prefix \\?\ only if it needs that, since many programs do not know it.
std::wstring environment_with(const std::string& file) {
  std::wstring path = port::long_path(file);
  if (path.size() < MAX_PATH) path = port::to_utf16(port::path_text(path));
  std::ranges::replace(path, L'/', L'\\');
  std::wstring block = L"CAIRN_SHIPPED_FILE=" + path + L'\0';
  wchar_t* const own = ::GetEnvironmentStringsW();
  for (const wchar_t* at = own; at != nullptr && *at != 0; at += std::wcslen(at) + 1)
    block.append(at, std::wcslen(at) + 1);
  ::FreeEnvironmentStringsW(own);
  return block;
}

/// Starts the shell suspended. It has a hidden console of its own, and inherits only `streams`,
/// which are its input and its output.
bool spawn_shell(std::wstring line, std::wstring environment, std::array<HANDLE, 2> streams,
                 PROCESS_INFORMATION& child) {
  std::wstring shell(MAX_PATH, L'\0');
  shell.resize(::GetSystemDirectoryW(shell.data(), MAX_PATH));
  shell += L"\\cmd.exe";
  SIZE_T size = 0;
  ::InitializeProcThreadAttributeList(nullptr, 1, 0, &size);
  std::vector<std::byte> attributes(size);
  STARTUPINFOEXW start{};
  start.StartupInfo.cb = sizeof start;
  start.StartupInfo.dwFlags = STARTF_USESTDHANDLES;
  start.StartupInfo.hStdInput = streams[0];
  start.StartupInfo.hStdOutput = start.StartupInfo.hStdError = streams[1];
  start.lpAttributeList = reinterpret_cast<LPPROC_THREAD_ATTRIBUTE_LIST>(attributes.data());
  if (!::InitializeProcThreadAttributeList(start.lpAttributeList, 1, 0, &size)) return false;
  const std::unique_ptr<_PROC_THREAD_ATTRIBUTE_LIST, decltype(&::DeleteProcThreadAttributeList)>
      list(start.lpAttributeList, &::DeleteProcThreadAttributeList);
  constexpr DWORD kFlags = CREATE_SUSPENDED | CREATE_NO_WINDOW | CREATE_UNICODE_ENVIRONMENT |
                           EXTENDED_STARTUPINFO_PRESENT;
  return ::SetHandleInformation(streams[0], HANDLE_FLAG_INHERIT, HANDLE_FLAG_INHERIT) &&
         ::SetHandleInformation(streams[1], HANDLE_FLAG_INHERIT, HANDLE_FLAG_INHERIT) &&
         ::UpdateProcThreadAttribute(list.get(), 0, PROC_THREAD_ATTRIBUTE_HANDLE_LIST,
                                     streams.data(), sizeof streams, nullptr, nullptr) &&
         ::CreateProcessW(shell.c_str(), line.data(), nullptr, nullptr, TRUE, kFlags,
                          environment.data(), nullptr, &start.StartupInfo, &child);
}

class WindowsShellCommand final : public ShellCommand {
 public:
  /// Returns false with GetLastError() set if it fails.
  bool run(const std::string& command, const std::string& file) {
    HANDLE read_end = nullptr, write_end = nullptr;
    const port::Handle input = port::open_handle(L"NUL", GENERIC_READ, OPEN_EXISTING, 0);
    if (!job_ || !input || !::CreatePipe(&read_end, &write_end, nullptr, kPipeBytes)) return false;
    output_.reset(read_end);
    const port::Handle writer(write_end);
    PROCESS_INFORMATION child{};
    if (!spawn_shell(command_line(command), environment_with(file), {input.get(), write_end},
                     child))
      return false;
    process_.reset(child.hProcess);
    const port::Handle thread(child.hThread);
    if (::AssignProcessToJobObject(job_.get(), process_.get()))
      return ::ResumeThread(thread.get()) != DWORD(-1);
    ::TerminateProcess(process_.get(), 1);
    return false;
  }

  wal::Result<std::optional<int>> wait(std::chrono::milliseconds time,
                                       std::string& output) override {
    const DWORD ended = ::WaitForSingleObject(process_.get(), static_cast<DWORD>(time.count()));
    DWORD status = 0;
    if (ended == WAIT_FAILED || !::GetExitCodeProcess(process_.get(), &status))
      return wal::system_error(port::last_errno());
    read_output(output);
    return ended == WAIT_TIMEOUT ? std::nullopt : std::optional(static_cast<int>(status));
  }

  void kill() override {
    ::TerminateJobObject(job_.get(), 1);
    ::WaitForSingleObject(process_.get(), INFINITE);
  }

 private:
  void read_output(std::string& output) const {
    DWORD size = 0;
    if (!::PeekNamedPipe(output_.get(), nullptr, 0, nullptr, &size, nullptr) || size == 0) return;
    std::string piece(size, '\0');
    if (::ReadFile(output_.get(), piece.data(), size, &size, nullptr))
      output.append(piece, 0, size);
  }

  const port::Handle job_{::CreateJobObjectW(nullptr, nullptr)};  // the shell and its descendants
  port::Handle process_;
  port::Handle output_;
};

}  // namespace

std::optional<std::string> ShellCommand::refuse(const std::string& command) {
  if (!command.contains("$1") || command.contains("%1")) return std::nullopt;
  return "on Windows the shell is cmd.exe, which has no $1: write %1 for the file";
}

wal::Result<std::unique_ptr<ShellCommand>> ShellCommand::start(const std::string& command,
                                                               const std::string& file) {
  auto started = std::make_unique<WindowsShellCommand>();
  if (!started->run(command, file)) return wal::system_error(port::last_errno());
  return std::unique_ptr<ShellCommand>(std::move(started));
}

}  // namespace cairn::tools
