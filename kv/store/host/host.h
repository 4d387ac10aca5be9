// The production host of a node: real disk, clock, network and threads. Which thread does what
// stands in README.md.
#pragma once

#include <atomic>
#include <condition_variable>
#include <exception>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"
#include "cairn/kv/options.h"
#include "kv/command/types/option_table.h"
#include "kv/native_protocol/door_server.h"
#include "kv/node/service/node.h"
#include "kv/node/service/read/direct_reads.h"
#include "kv/store/host/audit_writer.h"
#include "kv/store/host/borrowed_turns.h"
#include "kv/store/host/call_metrics.h"
#include "kv/store/host/callback_executor.h"
#include "kv/store/host/certificates.h"
#include "kv/store/host/change_notifier.h"
#include "kv/store/host/held_calls.h"
#include "kv/store/host/io_threads.h"
#include "kv/store/host/loop_watchdog.h"
#include "kv/store/host/process.h"
#include "kv/store/host/recent_refusals.h"
#include "kv/store/host/revocable_view.h"
#include "kv/store/host/waiting_calls.h"
#include "net/loop/asio_loop.h"
#include "net/peer/asio_transport.h"
#include "wal/deferred_syncs.h"
#include "wal/file_system.h"
#include "wal/process.h"
#include "wal/read_retries.h"
#include "wal/thread_executor.h"

namespace cairn::kv {

class Host : public std::enable_shared_from_this<Host> {
 public:
  /// Opens and starts the node; its loop runs when this returns. `options` are valid.
  [[nodiscard]] static Result<std::shared_ptr<Host>> open(Options options,
                                                          std::shared_ptr<wal::FileSystem> files,
                                                          const wal::Task& around_tasks);
  Host(const Host&) = delete;
  Host& operator=(const Host&) = delete;
  /// After stop(), or after a failed open().
  ~Host();

  /// This process is a forked child of the one that opened the store: there are no threads here,
  /// and locks that they held stay held. Nothing but options() may be called.
  [[nodiscard]] bool left_behind() const { return made_here_.elsewhere(); }
  [[nodiscard]] const Options& options() const { return options_; }
  [[nodiscard]] wal::FileSystem& files() { return *files_; }
  [[nodiscard]] net::AsioLoop& loop() { return loop_; }
  [[nodiscard]] const Certificates& certificates() const { return certificates_; }
  [[nodiscard]] RecentRefusals& refusals() { return refusals_; }
  [[nodiscard]] const net::AsioLoop& loop() const { return loop_; }
  /// Loop thread only.
  [[nodiscard]] Node& node() { return *node_; }
  /// Loop thread only. The node's, and those of the native door.
  [[nodiscard]] std::vector<Sample> metrics() const;
  /// Any thread.
  void set_log_level(LogLine::Level least) { *log_level_ = least; }
  void reload_files();
  [[nodiscard]] Result<void> flush();
  /// Edits the options of the node, and of one that is opened anew. It replaces the last edit.
  void reconfigure(std::function<void(Options&)> edit);
  /// Tells peers and clients this address of the HTTP API from now on.
  void announce_http(std::string address);
  /// See kv::add_port().
  void add_port(std::weak_ptr<const net::ServerPort> port);
  /// Returns the default timeout of calls, with the last edit.
  [[nodiscard]] std::chrono::milliseconds timeout() const { return timeout_; }
  /// Returns Driver::idempotency_window(), or 0 if commits should get no keys.
  [[nodiscard]] std::chrono::milliseconds idempotency_window() const { return idempotency_window_; }
  [[nodiscard]] LogLine::Level log_level() const { return *log_level_; }

  /// Returns a message in the terms of the program that reads it (Options::name_kvd_flags).
  [[nodiscard]] std::string in_programs_terms(std::string message) const {
    return options_.name_kvd_flags ? std::move(message) : with_option_names(std::move(message));
  }

  /// Makes an error final once stop() has begun. The node cannot know that, because it also stops
  /// in order to be opened anew.
  [[nodiscard]] Error final_if_stopped(Error error) const {
    if (stopped_ && error.retryable()) error.reason = ErrorReason::kStopped;
    return error;
  }

  /// Runs `task` on the loop: now, if this is the loop's thread and the node is not on the stack;
  /// else soon. Dropped once the loop has stopped.
  template <class Work>
  void run(Work&& work) {
    if (!loop_.on_loop_thread() || callbacks_on_stack_ > 0) {
      loop_.post(std::forward<Work>(work));
      return;
    }
    try {
      work();
    } catch (...) {  // an executor's edge: what is broken is ours, not the caller's
      broken(std::current_exception());
    }
  }
  /// Runs a blocking write on its caller's thread, if that may borrow the loop's turn now.
  [[nodiscard]] bool try_own_write(const wal::Task& write);
  /// Queues a blocking call for whoever has the turn, which may be this caller or another.
  void post_plain_call(wal::Task task);
  /// Says whether that task should make a direct write. Only the task may ask.
  [[nodiscard]] bool queued_write_goes_directly() const;
  /// Does what run() does, but a keep-alive of another thread may wait while the node gathers them.
  void run_keep_alive(wal::Task task) {
    loop_.on_loop_thread() ? run(std::move(task)) : keep_alives_.post(std::move(task));
  }
  /// Runs an embedding program's callback: while it runs, the node is on the stack, and what it
  /// throws is its own matter, not a broken invariant of ours.
  template <class F>
  void call_out(F&& callback) noexcept {
    const bool here = loop_.on_loop_thread();
    if (here && callbacks_on_stack_++ == 0) watchdog_.callback_begins();
    try {
      callback();
    } catch (const std::exception& e) {
      log_error(e.what());
    } catch (...) {
      log_error("not a std::exception");
    }
    if (here && --callbacks_on_stack_ == 0) watchdog_.callback_ends();
  }
  /// Returns `done`, or what hands it to the program's executor (callback_executor.h says when).
  template <class T>
  [[nodiscard]] Callback<T> for_program(Callback<T>&& done) const {
    if (!executor_ || PlainCallScope::active() || left_behind() || loop_.on_loop_thread())
      return std::move(done);
    return executor_->wrap(std::move(done));
  }
  /// Runs a task on the program's executor, or here if there is none.
  void hand_over(std::function<void()>&& task) const {
    executor_ && !left_behind() ? executor_->post(std::move(task)) : task();
  }

  /// Makes one step of a read on the caller's thread. Returns nothing if the loop has to make it.
  /// The loop's own thread gets nothing, so that a plain call there always fails in the same way.
  template <class Read>
  [[nodiscard]] auto read_directly(Read&& read) -> decltype(read()) {
    if (stopped_ || loop_.on_loop_thread()) return {};
    try {
      return read();
    } catch (const std::exception&) {  // an executor's edge, as in run()
      broken(std::current_exception());
      return {};
    }
  }
  [[nodiscard]] DirectReads& direct_reads() { return direct_reads_; }
  [[nodiscard]] WaitingCalls& waiting_calls() { return waiting_calls_; }
  [[nodiscard]] CallMetrics& call_metrics() { return call_metrics_; }
  [[nodiscard]] IoThreads& io_threads() { return io_threads_; }
  [[nodiscard]] std::string thread_name(const std::string& what) const;
  /// Is told by any of our threads what has escaped one of its tasks.
  void broken(std::exception_ptr what) noexcept;

  /// What the node's threads have spent. Loop thread.
  void add_thread_metrics(std::vector<Sample>& out) const;

  /// A view that stop() takes back.
  [[nodiscard]] std::shared_ptr<RevocableView> lend(std::shared_ptr<const PartitionsView> view);

  /// Bounded by about three seconds; joins every thread. Should a disk hang for longer, what still
  /// waits for it is left to a thread of its own, and ends when the disk does. Called on the loop's
  /// thread it returns at once, and that thread does it all.
  void stop();
  /// After stop(): says whether everything has ended within this time. The threads that the close
  /// needs do not wait.
  bool await_closed(std::chrono::milliseconds most);
  [[nodiscard]] bool stopped() const { return stopped_; }

 private:
  Host(Options options, std::shared_ptr<wal::FileSystem> files);
  static std::chrono::milliseconds window_of(const Options& options);

  [[nodiscard]] Result<void> start();
  [[nodiscard]] Result<void> start_loop();
  [[nodiscard]] Error with_true_cause(Error failure) const;
  [[nodiscard]] std::optional<DiskSpace> space() const;
  [[nodiscard]] NodeSeams seams();
  [[nodiscard]] Result<std::shared_ptr<Node>> open_node();
  [[nodiscard]] Result<void> open_door();
  void make_transport();
  [[nodiscard]] wal::ThreadExecutor make_worker(const char* name,
                                                wal::ThreadExecutor::Priority priority, bool lasts);
  void log_error(const char* what) noexcept;
  void stop_node();
  /// Calls `wait` with `usual`, and again for as long as Options::stop_flush_wait prolongs the
  /// stop.
  bool await_stop(std::chrono::milliseconds usual,
                  const std::function<bool(std::chrono::milliseconds)>& wait);
  /// The node asks to begin anew over the same directory: loop thread.
  void reopen();
  void open_anew();
  void wait_for_space(const Error& full);
  void tear_down();
  /// `for_good`: what is lent later is revoked at once.
  void revoke_views(bool for_good);
  /// Returns 0 if the program holds no view.
  [[nodiscard]] std::chrono::nanoseconds oldest_view_age() const;

  const wal::MadeHere made_here_;
  // In the order of making; what stands above outlives what stands below.
  const std::shared_ptr<std::atomic<LogLine::Level>> log_level_ =
      std::make_shared<std::atomic<LogLine::Level>>(LogLine::Level::kInfo);
  Options options_;
  std::atomic<std::chrono::milliseconds> timeout_{options_.timeout};
  std::atomic<std::chrono::milliseconds> idempotency_window_{window_of(options_)};
  std::function<void(Options&)> edit_options_;         // loop thread
  std::string http_ = options_.http;                   // as it is announced; loop thread
  std::optional<TableDescriptors> table_descriptors_;  // of the present node
  const std::shared_ptr<wal::FileSystem> files_;
  /// Ties the paths of `files_` to the directory that was opened, also for a node that begins anew.
  std::shared_ptr<const void> pinned_directory_;
  const std::shared_ptr<wal::ReadRetries> read_retries_;
  /// It is null unless syncs are deferred. It must be the outermost layer, where the engine sees
  /// it.
  const std::shared_ptr<wal::DeferredSyncs> deferred_syncs_;
  Certificates certificates_;
  RecentRefusals refusals_;
  CallMetrics call_metrics_;
  net::AsioLoop loop_;
  /// TracingOptions::on_spans is called from inside the node, and must run on the loop's thread.
  const std::shared_ptr<void> no_borrowing_ =
      options_.tracing.on_spans ? loop_.forbid_borrowing() : nullptr;
  const bool callers_borrow_ = callers_may_borrow(options_);
  HeldCalls keep_alives_{loop_};
  WaitingCalls waiting_calls_{options_.memory_bytes};
  DirectReads direct_reads_;
  std::shared_ptr<CallbackExecutor> executor_;  // null without Options::callback_executor
  LoopWatchdog watchdog_{loop_, options_};
  ChangeNotifier changes_{*this};
  wal::ThreadExecutor log_;
  wal::ThreadExecutor background_;
  wal::ThreadExecutor apply_;
  wal::ThreadExecutor read_;
  wal::ThreadExecutor scrub_;
  wal::ThreadExecutor compact_;
  AuditWriter audit_;
  IoThreads io_threads_{*this};
  std::unique_ptr<net::AsioTransport> transport_;
  std::unique_ptr<door::DoorServer> door_;                   // null without Options::client
  std::vector<std::weak_ptr<const net::ServerPort>> ports_;  // loop thread
  std::shared_ptr<Node> node_;
  bool loop_started_ = false;
  int callbacks_on_stack_ = 0;    // loop thread
  bool waits_for_space_ = false;  // to open the node anew; loop thread

  std::atomic<bool> stopped_{false};  // stop() has begun
  std::atomic<std::chrono::steady_clock::time_point> stop_advanced_at_{};
  std::atomic<std::thread::id> closer_{};
  std::mutex mutex_;  // guards the two below
  std::condition_variable closed_cv_;
  bool closed_ = false;  // everything has ended
  mutable std::mutex views_mutex_;
  std::vector<std::weak_ptr<RevocableView>> views_;
  bool views_revoked_ = false;
};

}  // namespace cairn::kv
