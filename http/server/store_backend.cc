#include "http/server/store_backend.h"

#include <functional>

#include "cairn/kv/driver.h"
#include "kv/command/requests/traits.h"
#include "kv/store/host/io_thread.h"

namespace cairn::http {
namespace {

using kv::Answering;

/// Returns what calls `std::invoke(method, store, arguments..., callback)`, once.
template <class Method, class... Arguments>
auto with(Method method, Arguments... arguments) {
  return [method, ... kept = std::move(arguments)](kv::Store& store, auto callback) mutable {
    std::invoke(method, store, std::move(kept)..., std::move(callback));
  };
}

class ThreadBackupStream final : public kv::BackupStream {
 public:
  ThreadBackupStream(kv::IoThread& thread, std::shared_ptr<kv::BackupStream> backup)
      : thread_(thread), backup_(std::move(backup)) {}

  void async_next(kv::Callback<std::optional<std::string>> done) override {
    auto back = thread_.bring_back<std::optional<std::string>>(std::move(done));
    thread_.ask([backup = backup_, back = std::move(back)] { backup->async_next(back); });
  }

 private:
  kv::IoThread& thread_;
  const std::shared_ptr<kv::BackupStream> backup_;
};

/// The store for connections on an I/O thread. Calls with a callback join that thread's batch, and
/// what every request asks comes from its copy. The rare reports of the base class wait for the
/// store's loop.
class ThreadBackend final : public StoreBackend {
 public:
  ThreadBackend(kv::IoThread& thread, std::shared_ptr<kv::ThreadCaller> caller)
      : StoreBackend(caller->store), thread_(thread), caller_(std::move(caller)) {}

  [[nodiscard]] static std::shared_ptr<Backend> make(kv::IoThread& thread, kv::Store&& handle) {
    return std::make_shared<ThreadBackend>(
        thread, std::make_shared<kv::ThreadCaller>(kv::ThreadCaller{std::move(handle)}));
  }

  net::AsioLoop& loop() const override { return thread_.loop(); }
  std::uint64_t user() const override {
    if (user_ == 0) user_ = StoreBackend::user();
    return user_;
  }
  kv::LeaderHint leader_hint(std::optional<std::string_view> key) const override {
    return thread_.node().leaders->of(key);
  }
  kv::PartitionSummary summary() const override { return thread_.first_partition(); }
  void catch_up(kv::Revision written, kv::Timeout timeout, std::function<void()> done) override {
    call<bool>(
        0, [done = std::move(done)](const kv::Result<bool>&) { done(); }, Answering::kAlways,
        [written, timeout](kv::Store& store, kv::Callback<bool>&& back) {
          kv::catch_up(store, written, timeout, [back = std::move(back)] { back(true); });
        });
  }

  void put(std::string key, std::string value, kv::WriteOptions options,
           kv::Callback<kv::PutResult> done) override {
    lengthen(options.timeout);
    const std::size_t bytes = key.size() + value.size();
    call<kv::PutResult>(
        bytes, std::move(done), Answering::kAlways,
        with(&kv::Store::async_put, std::move(key), std::move(value), std::move(options)));
  }
  void remove(std::string key, kv::WriteOptions options,
              kv::Callback<kv::RemoveResult> done) override {
    lengthen(options.timeout);
    const std::size_t bytes = key.size();
    call<kv::RemoveResult>(bytes, std::move(done), Answering::kAlways,
                           with(&kv::Store::async_remove, std::move(key), std::move(options)));
  }
  void remove_prefix(std::string prefix, kv::RemovePrefixOptions options,
                     kv::Callback<kv::RemovePrefixResult> done) override {
    lengthen(options.timeout);
    const std::size_t bytes = prefix.size();
    call<kv::RemovePrefixResult>(
        bytes, std::move(done), Answering::kAlways,
        with(&kv::calls::serve_remove_prefix, std::move(prefix), std::move(options)));
  }
  void get(std::string key, kv::ReadOptions options, kv::Callback<kv::ReadResult> done) override {
    lengthen(options.timeout);
    thread_.gets().get(caller_, std::move(key), std::move(options), std::move(done));
  }
  void scan(kv::ScanOptions options, kv::Callback<kv::ScanResult> done) override {
    lengthen(options.read.timeout);
    call<kv::ScanResult>(0, std::move(done), Answering::kIfRoom,
                         with(&kv::Store::async_scan, std::move(options)));
  }
  void request(kv::Request request, kv::Callback<kv::Reply> done) override {
    lengthen(request);
    const bool writes = kv::may_write(request);
    const bool is_txn =
        std::holds_alternative<kv::Txn>(request) || std::holds_alternative<kv::RangeTxn>(request);
    const std::size_t bytes = is_txn ? kv::payload_bytes(request) : 0;
    if (auto* events = std::get_if<kv::EventsRequest>(&request); events != nullptr && events->take)
      thread_.relay_events(*events, done);
    call<kv::Reply>(bytes, std::move(done), writes ? Answering::kAlways : Answering::kIfRoom,
                    with(&kv::calls::serve_request, std::move(request)));
  }
  void backup(kv::Callback<std::shared_ptr<kv::BackupStream>> done) override {
    using Backup = std::shared_ptr<kv::BackupStream>;
    auto begun = [&thread = thread_, done = std::move(done)](const kv::Result<Backup>& backup) {
      backup ? done(Backup(std::make_shared<ThreadBackupStream>(thread, *backup))) : done(backup);
    };
    call<Backup>(0, std::move(begun), Answering::kAlways, with(&kv::Store::async_backup));
  }

 private:
  std::shared_ptr<Backend> with_handle(kv::Store&& handle) const override {
    return make(thread_, std::move(handle));
  }

  /// Has the store's loop call `begin(store, callback)`. `bytes` are those of its keys and values.
  template <class T, class Begin>
  void call(std::size_t bytes, kv::Callback<T> done, Answering kind, Begin begin) {
    if (auto refused = thread_.admit(bytes)) return done(std::move(*refused));
    auto task = [caller = caller_, begin = std::move(begin),
                 back = thread_.bring_back<T>(std::move(done), kind)]() mutable {
      begin(caller->store, std::move(back));
    };
    thread_.ask(std::move(task), bytes);
  }

  kv::IoThread& thread_;
  const std::shared_ptr<kv::ThreadCaller> caller_;
  mutable std::uint64_t user_ = 0;  // It only decides whose share a wait takes, so it may be old.
};

}  // namespace

void StoreBackend::allow_time(std::chrono::milliseconds time) {
  allowed_.reset();
  if (time.count() > 0 && time > store_.driver()->timeout()) allowed_ = time;
}

void StoreBackend::lengthen(kv::Request& request) const {
  if (!allowed_ || *allowed_ <= kv::job_timeout_of(request)) return;
  kv::Timeout timeout = kv::timeout_of(request);
  lengthen(timeout);
  kv::set_timeout(request, timeout);
}

kv::Result<std::vector<std::shared_ptr<Backend>>> StoreBackend::on_io_threads(std::size_t count) {
  const auto threads = kv::io_threads_of(store_, count);
  if (!threads) return threads.error();
  std::vector<std::shared_ptr<Backend>> backends;
  for (kv::IoThread* const thread : *threads)
    backends.push_back(ThreadBackend::make(*thread, kv::on_terms(store_, {})));
  return backends;
}

std::shared_ptr<Backend> make_store_backend(kv::Store& store) {
  return std::make_shared<StoreBackend>(store);
}

}  // namespace cairn::http
