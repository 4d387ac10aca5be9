// kvbench: puts a store under load and says what it saw. The program's manners are here; a run is
// tools/bench/session, a comparison of two tools/bench/verdicts/compare.
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <new>
#include <system_error>
#include <thread>

#include "tools/bench/options/completion.h"
#include "tools/bench/options/help.h"
#include "tools/bench/options/options.h"
#include "tools/bench/options/repeated_flags.h"
#include "tools/bench/options/ycsb.h"
#include "tools/bench/session.h"
#include "tools/bench/verdicts/compare.h"
#include "tools/lib/output/console.h"
#include "tools/lib/port/program.h"
#include "tools/lib/settings/environment.h"
#include "wal/port/system.h"

namespace cairn::tools::bench {
namespace {

/// Takes the signals that tell the process to stop, so that no node or directory is left behind.
/// Made before all other threads.
class Interrupts {
 public:
  Interrupts() {
    sigemptyset(&signals_);
    sigaddset(&signals_, SIGINT);
    sigaddset(&signals_, SIGTERM);
    // Under nohup it stays ignored. A blocked signal would be delivered even so.
    struct sigaction hangup {};
    if (::sigaction(SIGHUP, nullptr, &hangup) == 0 && hangup.sa_handler != SIG_IGN)
      sigaddset(&signals_, SIGHUP);
    ::pthread_sigmask(SIG_BLOCK, &signals_, nullptr);
  }
  ~Interrupts() { end(); }
  Interrupts(const Interrupts&) = delete;
  Interrupts& operator=(const Interrupts&) = delete;

  /// Returns the signal that has interrupted the session, or 0.
  [[nodiscard]] int signal() const { return signal_; }

  /// The first signal only interrupts the session.
  void watch(Session& session) {
    thread_ = std::thread([this, &session, cluster = session.cluster()] {
      const timespec look{0, 100'000'000};
      Clock::time_point first;
      while (!over_) {
        const int signal = ::sigtimedwait(&signals_, nullptr, &look);
        if (signal <= 0) continue;
        if (signal_ == 0) {
          signal_ = signal;
          first = Clock::now();
          session.interrupt();
          say("stopping and cleaning up; a second signal ends kvbench at once");
          continue;
        }
        // A terminal that closes often sends SIGHUP twice, and timeout(1) sends every signal twice.
        if (signal == SIGHUP || Clock::now() < first + std::chrono::milliseconds(300)) continue;
        if (cluster != nullptr) cluster->abandon();
        ::_exit(128 + signal);
      }
    });
  }

  void end() {
    over_ = true;
    if (thread_.joinable()) thread_.join();
  }

 private:
  sigset_t signals_;
  std::atomic<bool> over_{false};
  std::atomic<int> signal_{0};
  std::thread thread_;
};

/// Ends the process with a message if any thread finds no memory, or cannot start another thread.
class MemoryShortage {
 public:
  MemoryShortage() { usual_end = std::set_terminate(end_process); }

  /// Names the nodes whose directory must not be left behind, or null.
  static void watch(Cluster* cluster) { watched = cluster; }

 private:
  static bool is_the_cause() {
    try {
      if (const std::exception_ptr thrown = std::current_exception())
        std::rethrow_exception(thrown);
    } catch (const std::bad_alloc&) {
      return true;
    } catch (const std::system_error& error) {
      return error.code() == std::errc::resource_unavailable_try_again;
    } catch (...) {
      return false;
    }
    return false;
  }

  static void end_process() {
    constexpr std::string_view kText =
        "error: kvbench is out of memory: lower --value-size, --clients, --pipeline, --threads or "
        "--keys\n";
    if (!is_the_cause()) usual_end();
    static std::mutex first_thread;  // Others wait here for the end.
    first_thread.lock();
    [[maybe_unused]] const auto written = ::write(STDERR_FILENO, kText.data(), kText.size());
    if (Cluster* const cluster = watched) cluster->abandon();
    ::_exit(kFailed);
  }

  static inline std::terminate_handler usual_end = nullptr;
  static inline std::atomic<Cluster*> watched{nullptr};
};

std::string report_text(const Options& options, const Report& report) {
  switch (options.output) {
    case Output::kTable:
      break;
    case Output::kJson:
      return report_json(report);
    case Output::kCsv:
      return csv_header() + report_csv(report);
  }
  return report_table(report);
}

int printed(const std::string& text) {
  return print(text) ? kDone : fail(kFailed, "the output cannot be written");
}

/// Tries the file of --report before the run, and leaves it as it was.
std::optional<std::string> why_unwritable(const std::string& report) {
  if (report.empty()) return std::nullopt;
  std::error_code unknown;
  const auto type = std::filesystem::status(report, unknown).type();
  // Opening a pipe would end its reader's input.
  if (type == std::filesystem::file_type::fifo) return std::nullopt;
  if (!std::ofstream(report, std::ios::app))
    return report + ": cannot be written: " + std::generic_category().message(errno);
  if (type == std::filesystem::file_type::not_found)
    std::filesystem::remove(std::filesystem::canonical(report, unknown), unknown);
  return std::nullopt;
}

/// The page comes first, because after a hangup nobody reads stdout.
int write_results(const Options& options, const Report& report) {
  int status = kDone;
  if (!options.report.empty()) {
    std::ofstream page(options.report);
    page << report_html(report);
    if (!page.flush()) status = fail(kFailed, options.report + ": cannot be written");
  }
  return std::max(status, printed(report_text(options, report)));
}

int measure_and_report(const Options& options, Session& session, const Interrupts& interrupts) {
  std::optional<Trouble> trouble = session.load();
  if (!trouble) trouble = session.measure();
  int status = kDone;
  if (session.has_result()) {
    if (auto later = session.judge()) trouble = std::move(later);
    status = write_results(options, session.report());
  }
  if (interrupts.signal() != 0) {
    if (!session.has_result()) say("nothing was measured yet, so there is no result");
    return kFailed;
  }
  if (trouble) return fail(trouble->status, trouble->text);
  const std::string& failure = session.report().failure;
  return failure.empty() ? status : fail(kFailed, failure);
}

int run_session(const Options& options) {
  Interrupts interrupts;
  const MemoryShortage shortage;
  Session session(options);
  MemoryShortage::watch(session.cluster());
  interrupts.watch(session);
  std::optional<Trouble> trouble = session.open();
  int status = kDone;
  if (!trouble) {
    status = measure_and_report(options, session, interrupts);
    trouble = session.clean_up();
  }
  if (trouble) fail(trouble->status, trouble->text);
  if (trouble && status == kDone) status = trouble->status;
  interrupts.end();  // Its thread uses the session.
  MemoryShortage::watch(nullptr);
  return interrupts.signal() != 0 ? 128 + interrupts.signal() : status;
}

/// Keeps a real cluster's variables from the nodes of --cluster, and from kvbench's own settings.
/// It must run before the first thread starts.
void drop_deployment_variables() {
  std::string dropped;
  for (const std::string& entry : process_variables()) {
    const std::string name = entry.substr(0, entry.find('='));
    if (!is_deployment_variable(name)) continue;
    ::unsetenv(name.c_str());
    dropped.append(dropped.empty() ? "" : ", ").append(name);
  }
  if (!dropped.empty())
    say("this run starts its own store, and so ignores " + dropped +
        "; --node-flags gives such settings to the nodes of --cluster");
}

bool starts_own_store(const std::vector<std::string>& arguments) {
  Settings flags(bench_settings());
  const auto no_variables = [](const std::string&) { return std::optional<std::string>(); };
  return !flags.load(arguments, no_variables) &&
         (flags.given("cluster") || flags.text("endpoints").starts_with("embedded:"));
}

int kvbench_main(std::vector<std::string> arguments) {
  prepare_standard_streams();
  if (!arguments.empty() && arguments[0] == "compare") {
    return compare_main({arguments.begin() + 1, arguments.end()});
  }
  if (!arguments.empty() && arguments[0] == "completion") {
    const std::string text = completion(arguments.size() == 2 ? arguments[1] : "");
    if (text.empty()) return fail(kUsage, "completion is for bash or zsh: kvbench completion bash");
    return printed(text);
  }
  Settings settings(bench_settings());
  RepeatedFlags repeated;
  if (auto error = take_repeated_flags(settings, arguments, repeated)) return fail(kUsage, *error);
  if (starts_own_store(arguments)) drop_deployment_variables();
  if (auto error = settings.load(arguments, Settings::process_environment()))
    return fail(kUsage, with_advice_on_words(*error, settings, arguments));
  if (settings.on("help")) return printed(help_text());
  if (settings.on("version")) return printed("kvbench " CAIRN_VERSION "\n");
  for (const std::string& warning : settings.warnings()) say("warning: " + warning);
  if (auto wrong = settings.unexpected()) {
    // The word may be the rest of a header without quotes, and so a secret.
    if (!repeated.headers.empty()) wrong = "unexpected argument: write --header 'Name: value'";
    return fail(kUsage, with_advice_on_words(*wrong, settings, arguments));
  }
  Options options;
  if (auto error = read_headers(repeated.headers, options.headers)) return fail(kUsage, *error);
  if (auto error = read_ycsb_workload(repeated, settings, options)) return fail(kUsage, *error);
  if (auto error = read_bench_options(settings, options)) return fail(kUsage, *error);
  if (auto why = why_unwritable(options.report)) return fail(kFailed, *why);
  std::signal(SIGPIPE, SIG_IGN);
  port::raise_file_limit();
  return run_session(options);
}

}  // namespace
}  // namespace cairn::tools::bench

int main(int argc, char** argv) {
  return cairn::tools::bench::kvbench_main(std::vector<std::string>(argv + 1, argv + argc));
}
