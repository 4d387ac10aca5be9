// What stands behind kv::Store: its calls as tasks on the host's loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "cairn/kv/driver.h"
#include "cairn/kv/store.h"
#include "kv/key_value/retry_turns.h"
#include "kv/store/host/host.h"
#include "kv/store/host/one_answer.h"
#include "kv/store/host/stop_tasks.h"
#include "wal/port/system.h"

namespace cairn::kv {

/// It outlives its Store for as long as a handle, a watch or a lock refers to it.
struct Store::Impl final : Driver {
  explicit Impl(std::shared_ptr<Host> h)
      : host(std::move(h)), stop_tasks(std::make_shared<StopTasks>()) {}
  Impl(const Impl& store, Caller guest, bool inner_driver = false)
      : host(store.host),
        stop_tasks(store.stop_tasks),
        turns(store.turns),
        who(std::move(guest)),
        is_inner(inner_driver),
        is_counted(store.is_counted) {}

  /// Says whether this is the store itself, and not a handle from Store::as().
  [[nodiscard]] bool owns_host() const { return who.kind == Caller::Kind::kProgram; }

  /// Stops the host, when the Store goes.
  void close() const {
    if (host->left_behind())
      wal::keep_for_good(host);
    else
      stop();
  }
  void stop() const;

  void put(std::string&& key, std::string&& value, WriteOptions&& options,
           Callback<PutResult>&& done) override;
  void remove(std::string&& key, WriteOptions&& options, Callback<RemoveResult>&& done) override;
  void write(WriteBatch&& batch, WriteOptions&& options, Callback<BatchResult>&& done) override;
  void remove_prefix(std::string&& prefix, RemovePrefixOptions&& options,
                     Callback<RemovePrefixResult>&& done) override;
  void get(std::string&& key, ReadOptions&& options, Callback<ReadResult>&& done) override;
  void scan(ScanOptions&& options, Callback<ScanResult>&& done) override;
  void request(Request&& request, Callback<Reply>&& done) override;
  void after(std::chrono::microseconds delay, Callback<void>&& done) override;
  std::chrono::microseconds now() const override { return host->loop().monotonic(); }
  std::uint64_t random() override { return port::system_random(); }
  std::chrono::milliseconds timeout() const override { return host->timeout(); }
  std::optional<std::chrono::milliseconds> idempotency_window() const override {
    const std::chrono::milliseconds window = host->idempotency_window();
    return window.count() != 0 ? std::optional(window) : std::nullopt;
  }
  Result<void> wait(const std::function<void(Wake)>& begin) override;
  std::shared_ptr<void> before_stop(const std::function<void()>& task) override {
    return host->left_behind() ? nullptr : stop_tasks->add(task);
  }

  std::optional<Result<PutResult>> try_put(std::string_view key, std::string_view value,
                                           WriteOptions& options) override;
  std::optional<Result<RemoveResult>> try_remove(std::string_view key,
                                                 WriteOptions& options) override;
  std::optional<Result<BatchResult>> try_write(const WriteBatch& batch,
                                               WriteOptions& options) override;
  std::optional<Result<Reply>> try_request(Request& request) override;

  std::optional<ReadResult> try_get(std::string_view key, const ReadOptions& options) override;
  std::optional<ScanResult> try_scan(const ScanOptions& options) override;
  std::shared_ptr<DirectSnapshot> try_snapshot() override;
  /// Returns null if the loop has to take the view.
  std::shared_ptr<RevocableView> try_view(const ReadOptions& options);
  bool try_for_each(ScanOptions& options, const std::function<bool(const Item&)>& visit,
                    std::uint64_t& visited) override;
  std::shared_ptr<Driver> inner() override {
    if (!host->options().callback_executor) return nullptr;
    return std::make_shared<Impl>(*this, who, true);
  }
  std::shared_ptr<Driver> traced(const TraceParent& parent) override {
    Caller within = who;
    within.trace = parent.empty() ? TraceParent() : parent;
    return std::make_shared<Impl>(*this, std::move(within), is_inner);
  }
  std::shared_ptr<RetryTurns> retry_turns() override { return turns; }
  /// Only the loop makes spans, so such a read does not run on its caller's thread.
  [[nodiscard]] bool is_sampled() const {
    return who.trace.sampled && host->options().tracing.on_spans;
  }
  void hand_over(std::function<void()>&& task) override { host->hand_over(std::move(task)); }

  /// `what` is a CallMetrics::Kind or a Request.
  [[nodiscard]] CallMetrics::Call begin_call(const auto& what) const {
    return is_counted ? host->call_metrics().begin(what) : CallMetrics::Call();
  }

  template <class T>
  [[nodiscard]] Callback<T> for_caller(Callback<T>&& done) const {
    return is_inner ? std::move(done) : host->for_program(std::move(done));
  }

  /// `begin` is called with the node and a callback, on the loop; `done` runs there too, once.
  /// After stop() there is no loop left and `done` runs inside this call.
  template <class T, class Begin>
  void submit(Committed if_dropped, Callback<T> done, Begin&& begin, Host* embedder = nullptr,
              CallMetrics::Call call = {}) const {
    auto answer = std::make_shared<OneAnswer<T>>(std::move(done), if_dropped, embedder);
    answer->count_as(call);
    if (host->left_behind()) return answer->give(forked_away());
    host->run(task_of(std::move(answer), std::forward<Begin>(begin)));
  }
  template <class T, class Begin>
  [[nodiscard]] auto task_of(std::shared_ptr<OneAnswer<T>> answer, Begin&& begin) const {
    return
        [h = host.get(), answer = std::move(answer), begin = std::forward<Begin>(begin)]() mutable {
          answer->begin();
          begin(h->node(), Callback<T>([answer](Result<T> r) { answer->give(std::move(r)); }));
        };
  }
  /// Is async() for a read of a few keys. A blocking caller may send its question to the peers in a
  /// borrowed turn.
  template <class T, class Begin>
  void begin_read(Callback<T> done, Begin&& begin, CallMetrics::Call call = {}) const {
    if (!PlainCallScope::active() || host->left_behind())
      return async<T>(Committed::kNo, std::move(done), std::forward<Begin>(begin), call);
    auto answer = std::make_shared<OneAnswer<T>>(std::move(done), Committed::kNo, host.get());
    answer->count_as(call);
    const PlainCallScope tasks_of_others(false);
    host->post_plain_call(task_of(std::move(answer), std::forward<Begin>(begin)));
  }
  /// Takes a keep-alive that names no timeout, which need not wake the loop.
  void keep_alive(LeaseId lease, CallMetrics::Call call, Callback<Reply>&& done) const;

  /// For callbacks of the embedding program.
  template <class T, class Begin>
  void async(Committed if_dropped, Callback<T> done, Begin&& begin,
             CallMetrics::Call call = {}) const {
    if (!done) done = [](Result<T>) {};
    submit<T>(if_dropped, for_caller(std::move(done)), std::forward<Begin>(begin), host.get(),
              call);
  }

  [[nodiscard]] std::optional<Error> refuse_waiting() const {
    if (host->left_behind()) return forked_away();
    if (!host->loop().on_loop_thread()) return std::nullopt;
    return Error(Errc::kBadRequest,
                 "a plain call on the store's loop thread would wait for itself: use async_");
  }

  /// A plain call: waits.
  template <class T, class Begin>
  [[nodiscard]] Result<T> wait(Committed if_dropped, Begin begin) const {
    if (auto refused = refuse_waiting()) return std::move(*refused);
    Latch<Result<T>> latch;
    submit<T>(
        if_dropped, [&latch](Result<T> r) { latch.set(std::move(r)); }, std::move(begin));
    Result<T> result = wait_at(latch);
    if (!result) return host->final_if_stopped(std::move(result).error());
    return result;
  }
  /// Without a sync to wait for, a call takes only some tens of microseconds.
  template <class T>
  [[nodiscard]] T wait_at(Latch<T>& latch) const {
    return host->options().storage == Storage::kDurable ? latch.wait() : latch.spin_and_wait();
  }

  /// Something to be seen of the node; `otherwise` when it has stopped.
  template <class T, class Look>
  [[nodiscard]] T look(T otherwise, Look look) const {
    if (host->left_behind()) return otherwise;
    if (host->loop().on_loop_thread()) return look(host->node());
    auto seen =
        wait<T>(Committed::kNo, [&look](Node& node, Callback<T> done) { done(look(node)); });
    return seen ? std::move(*seen) : std::move(otherwise);
  }

  [[nodiscard]] Result<void> wait_ready(std::chrono::milliseconds timeout) const;

  std::shared_ptr<Host> host;
  const std::shared_ptr<StopTasks> stop_tasks;
  const std::shared_ptr<RetryTurns> turns = std::make_shared<RetryTurns>();
  const Caller who{};
  const bool is_inner = false;  // Its callbacks stay on the loop; see Driver::inner().
  bool is_counted = true;  // False in a server's handle, since a server counts its requests itself.
};

/// For the doors that serve on a store's loop, and for tests that give it a disk of theirs.
struct StoreAccess {
  /// With Storage::kMemory, `files` must come from memory_files(), and the options may have a
  /// directory and peers. The store's worker threads call `around_tasks` before and after each
  /// task.
  [[nodiscard]] static Result<Store> open(Options options, std::shared_ptr<wal::FileSystem> files,
                                          const wal::Task& around_tasks = nullptr);
  [[nodiscard]] static std::shared_ptr<wal::FileSystem> memory_files(const Options& options);
  /// Validates options as open() takes them.
  [[nodiscard]] static Result<void> validate_with_files(Options options);
  [[nodiscard]] static const Store::Impl& impl(const Store& store) { return *store.impl_; }
  [[nodiscard]] static Host& host(const Store& store) { return *store.impl_->host; }
  [[nodiscard]] static const Caller& caller(const Store& store) { return store.impl_->who; }
  [[nodiscard]] static Store server_guest(const Store& store, std::shared_ptr<Login> login) {
    Caller who{
        .kind = Caller::Kind::kGuest, .login = std::move(login), .trace = caller(store).trace};
    Store guest(std::make_shared<Store::Impl>(*store.impl_, std::move(who)));
    guest.impl_->is_counted = false;
    return guest;
  }
  [[nodiscard]] static Store on_terms(const Store& guest, CallTerms terms) {
    Caller who = guest.impl_->who;
    who.terms = terms;
    return Store(std::make_shared<Store::Impl>(*guest.impl_, std::move(who)));
  }
};

}  // namespace cairn::kv
