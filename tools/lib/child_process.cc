#include "tools/lib/child_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <fstream>

#include "tools/lib/environment.h"

namespace cairn::tools {
namespace {

constexpr std::array kEndingSignals{SIGINT, SIGTERM, SIGHUP, SIGQUIT};

std::atomic<pid_t> signal_target{0};
std::atomic<int> last_signal{0};
std::array<int, 2> child_ended{-1, -1};  // a pipe that gets a byte for each SIGCHLD

void pass_signal_on(int signal, siginfo_t* info, void* /*context*/) {
  last_signal = signal;
  const pid_t target = signal_target;
  // A terminal has signalled its whole foreground group, and so the command too.
  const bool has_it = target > 0 && info->si_code == SI_KERNEL;
  if (target != 0 && !has_it) ::kill(target, signal);
}

void note_child_ended(int /*signal*/) {
  const int saved = errno;
  [[maybe_unused]] const ssize_t written = ::write(child_ended[1], "", 1);
  errno = saved;
}

/// Signals that the program was started to ignore, as under nohup, stay ignored.
void catch_ending_signals(bool on) {
  for (const int signal : kEndingSignals) {
    struct sigaction action {};
    ::sigaction(signal, nullptr, &action);
    if (action.sa_handler == SIG_IGN) continue;
    action.sa_flags = on ? SA_SIGINFO | SA_RESTART : 0;
    if (on) action.sa_sigaction = pass_signal_on;
    if (!on) action.sa_handler = SIG_DFL;
    ::sigaction(signal, &action, nullptr);
  }
}

std::vector<char*> null_terminated(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

std::vector<std::string> environment_of(const ChildCommand& command) {
  std::vector<std::string> entries = process_variables();
  for (const auto& [name, value] : command.variables) {
    const std::string head = name + "=";
    std::erase_if(entries, [&head](const std::string& entry) { return entry.starts_with(head); });
    entries.push_back(head + value);
  }
  return entries;
}

/// Returns a file in memory with these bytes, so that a command which never reads blocks nobody.
int input_file(const std::string& bytes) {
  const int file = ::memfd_create("input", MFD_CLOEXEC);
  if (file < 0) return file;
  if (::pwrite(file, bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size()))
    return file;
  ::close(file);
  return -1;
}

bool has_terminal() {
  const int terminal = ::open("/dev/tty", O_RDONLY | O_CLOEXEC);
  if (terminal >= 0) ::close(terminal);
  return terminal >= 0 && ::isatty(STDIN_FILENO) == 1;
}

}  // namespace

ChildProcess::ChildProcess(const ChildCommand& command) {
  std::vector<std::string> words = command.words, entries = environment_of(command);
  const std::vector<char*> arguments = null_terminated(words), variables = null_terminated(entries);
  // A command in a group of its own would be stopped as soon as it read from the terminal.
  const bool own_group = command.input || !has_terminal();
  const int input = command.input ? input_file(*command.input) : STDIN_FILENO;
  std::array<int, 2> report{-1, -1};  // carries errno if exec fails
  const bool prepared =
      input >= 0 && ::pipe2(report.data(), O_CLOEXEC) == 0 &&
      (child_ended[0] >= 0 || ::pipe2(child_ended.data(), O_CLOEXEC | O_NONBLOCK) == 0);
  std::signal(SIGCHLD, note_child_ended);
  if (!own_group) ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  const pid_t parent = ::getpid();
  if (prepared) pid_ = ::fork();
  int error = errno;
  if (pid_ == 0) {
    if (own_group) ::setpgid(0, 0);
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    std::signal(SIGPIPE, SIG_DFL);
    if (::getppid() == parent && ::dup2(input, STDIN_FILENO) >= 0)
      ::execvpe(arguments[0], arguments.data(), variables.data());
    error = errno;
    [[maybe_unused]] const ssize_t written = ::write(report[1], &error, sizeof error);
    ::_exit(error == ENOENT ? 127 : 126);
  }
  ::close(report[1]);
  const bool failed = pid_ < 0 || ::read(report[0], &error, sizeof error) > 0;
  ::close(report[0]);
  if (command.input) ::close(input);
  if (failed) failure_ = words[0] + " cannot be run: " + std::strerror(error);
  if (pid_ < 0) status_ = 126;
  if (pid_ > 0) signal_target = target_ = own_group ? -pid_ : pid_;
  catch_ending_signals(true);
}

ChildProcess::~ChildProcess() {
  if (!status_) end_by(std::chrono::steady_clock::now());
  catch_ending_signals(false);
}

std::optional<int> ChildProcess::wait_until(std::chrono::steady_clock::time_point deadline) {
  using std::chrono::milliseconds;
  while (!status_) {
    int status = 0;
    const pid_t reaped = ::waitpid(-1, &status, WNOHANG);
    if (reaped > 0 && reaped != pid_) continue;  // an orphan of the command
    if (reaped == pid_) {
      signal_target = 0;
      status_ = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
      break;
    }
    const auto left = std::chrono::ceil<milliseconds>(deadline - std::chrono::steady_clock::now());
    if (left <= milliseconds{0}) break;
    pollfd ended{child_ended[0], POLLIN, 0};
    ::poll(&ended, 1, static_cast<int>(std::min(left, milliseconds{60'000}).count()));
    for (char byte = 0; ::read(child_ended[0], &byte, 1) > 0;) continue;
  }
  return status_;
}

int ChildProcess::wait() {
  return wait_until(std::chrono::steady_clock::time_point::max()).value_or(126);
}

void ChildProcess::end_by(std::chrono::steady_clock::time_point deadline) {
  if (status_) return;
  ::kill(target_, SIGTERM);
  // What the command has started may live on after it.
  if (!wait_until(deadline) || target_ < 0) ::kill(target_, SIGKILL);
  wait();
  // Without a group of its own, what it has left behind has become this process's children.
  for (pid_t left = 0; target_ > 0 && std::ifstream("/proc/thread-self/children") >> left;) {
    ::kill(left, SIGKILL);
    ::waitpid(left, nullptr, 0);
  }
}

int ChildProcess::signal_passed_on() {
  return last_signal;
}

}  // namespace cairn::tools
