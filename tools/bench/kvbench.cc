// kvbench: puts a store under load and says what it saw. The program's manners are here; a run is
// tools/bench/session, a comparison of two tools/bench/verdicts/compare.
#include <sys/resource.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <fstream>
#include <thread>

#include "tools/bench/options/completion.h"
#include "tools/bench/options/help.h"
#include "tools/bench/options/options.h"
#include "tools/bench/session.h"
#include "tools/bench/verdicts/compare.h"
#include "tools/lib/output/console.h"

namespace cairn::tools::bench {
namespace {

void raise_file_limit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
  }
}

/// Ends the nodes and their directory before the process when it is told to stop. Made before all
/// other threads.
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

  /// With `cleans_up` the first signal only interrupts the session.
  void watch(Session& session, bool cleans_up) {
    thread_ = std::thread([this, &session, cleans_up, cluster = session.cluster()] {
      const timespec look{0, 100'000'000};
      while (!over_) {
        const int signal = ::sigtimedwait(&signals_, nullptr, &look);
        // A terminal that closes often sends SIGHUP twice.
        if (signal <= 0 || (signal == SIGHUP && signal_ != 0)) continue;
        if (cleans_up && signal_.exchange(signal) == 0) {
          say("cleaning up; a second signal ends kvbench at once");
          session.interrupt();
          continue;
        }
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

int measure_and_report(const Options& options, Session& session, const Interrupts& interrupts) {
  for (const auto step : {&Session::load, &Session::measure, &Session::judge}) {
    const auto trouble = (session.*step)();
    if (interrupts.signal() != 0) return kFailed;
    if (trouble) return fail(trouble->status, trouble->text);
  }
  if (const int status = printed(report_text(options, session.report()))) return status;
  if (!options.report.empty()) {
    std::ofstream page(options.report);
    page << report_html(session.report());
    if (!page.flush()) return fail(kFailed, options.report + ": cannot be written");
  }
  if (const auto complaint = session.complaint()) return fail(kFailed, *complaint);
  return kDone;
}

int run_session(const Options& options) {
  Interrupts interrupts;
  Session session(options);
  interrupts.watch(session, options.cleanup);
  std::optional<Trouble> trouble = session.open();
  int status = kDone;
  if (!trouble) {
    status = measure_and_report(options, session, interrupts);
    trouble = session.clean_up();
  }
  if (trouble) fail(trouble->status, trouble->text);
  if (trouble && status == kDone) status = trouble->status;
  interrupts.end();  // Its thread uses the session.
  return interrupts.signal() != 0 ? 128 + interrupts.signal() : status;
}

int kvbench_main(const std::vector<std::string>& arguments) {
  open_missing_streams();
  if (!arguments.empty() && arguments[0] == "compare") {
    return compare_main({arguments.begin() + 1, arguments.end()});
  }
  if (!arguments.empty() && arguments[0] == "completion") {
    const std::string text = completion(arguments.size() == 2 ? arguments[1] : "");
    if (text.empty()) return fail(kUsage, "completion is for bash or zsh: kvbench completion bash");
    return printed(text);
  }
  Settings settings(bench_settings());
  if (auto error = settings.load(arguments, Settings::process_environment())) {
    return fail(kUsage, *error);
  }
  if (settings.on("help")) return printed(help_text(settings));
  if (auto wrong = settings.unexpected()) return fail(kUsage, *wrong);
  Options options;
  if (auto error = read_bench_options(settings, options)) return fail(kUsage, *error);
  std::signal(SIGPIPE, SIG_IGN);
  raise_file_limit();
  return run_session(options);
}

}  // namespace
}  // namespace cairn::tools::bench

int main(int argc, char** argv) {
  return cairn::tools::bench::kvbench_main(std::vector<std::string>(argv + 1, argv + argc));
}
