// The backend that is a store, for connections on the store's loop.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/driver.h"
#include "cairn/kv/store.h"
#include "http/handlers/backend.h"
#include "kv/key_value/server_calls.h"

namespace cairn::http {

class StoreBackend : public Backend {
 public:
  /// `store` outlives the server that uses this.
  explicit StoreBackend(kv::Store& store) : store_(store) {}
  explicit StoreBackend(kv::Store&& handle) : handle_(std::move(handle)), store_(*handle_) {}

  net::AsioLoop& loop() const override { return kv::loop_of(store_); }
  std::shared_ptr<net::TlsContext> tls() const override { return kv::client_tls_of(store_); }
  kv::Result<std::vector<std::shared_ptr<Backend>>> on_io_threads(std::size_t count) override;
  void run_on_loop(const std::function<void()>& task) override { kv::run_on_loop(store_, task); }
  std::shared_ptr<Backend> as(const kv::Credentials& credentials, bool is_stranger) override {
    return with_handle(kv::server_guest(store_, credentials, is_stranger));
  }
  std::shared_ptr<Backend> traced(const kv::TraceParent& parent) override {
    return with_handle(store_.traced(parent));
  }
  std::shared_ptr<Backend> on_terms(const kv::CallTerms& terms) override {
    return with_handle(kv::on_terms(store_, terms));
  }
  void allow_time(std::chrono::milliseconds time) override;
  std::uint64_t user() const override { return kv::user_of(store_); }
  kv::LeaderHint leader_hint(std::optional<std::string_view> key) const override {
    return kv::leader_hint(store_, key);
  }
  bool leads_a_partition() const override { return kv::leads_a_partition(store_); }
  bool takes_requests() const override { return store_.takes_requests(); }
  std::uint64_t date_ms() const override { return kv::date_ms_of(store_); }
  kv::PartitionSummary summary() const override { return kv::summary_of(store_); }
  void catch_up(kv::Revision written, kv::Timeout timeout, std::function<void()> done) override {
    kv::catch_up(store_, written, timeout, std::move(done));
  }
  void add_port(const std::weak_ptr<const net::ServerPort>& port) override {
    kv::add_port(store_, port);
  }
  void note_refusal(kv::RefusedAt limit, std::size_t most) override {
    kv::note_refusal(store_, limit, most);
  }
  kv::Result<void> permits(kv::Permission permission) const override {
    return store_.permits(permission);
  }

  void put(std::string key, std::string value, kv::WriteOptions options,
           kv::Callback<kv::PutResult> done) override {
    lengthen(options.timeout);
    store_.async_put(std::move(key), std::move(value), std::move(options), std::move(done));
  }
  void remove(std::string key, kv::WriteOptions options,
              kv::Callback<kv::RemoveResult> done) override {
    lengthen(options.timeout);
    store_.async_remove(std::move(key), std::move(options), std::move(done));
  }
  void remove_prefix(std::string prefix, kv::RemovePrefixOptions options,
                     kv::Callback<kv::RemovePrefixResult> done) override {
    lengthen(options.timeout);
    kv::calls::serve_remove_prefix(store_, std::move(prefix), std::move(options), std::move(done));
  }
  void get(std::string key, kv::ReadOptions options, kv::Callback<kv::ReadResult> done) override {
    lengthen(options.timeout);
    store_.async_get(std::move(key), std::move(options), std::move(done));
  }
  void scan(kv::ScanOptions options, kv::Callback<kv::ScanResult> done) override {
    lengthen(options.read.timeout);
    store_.async_scan(std::move(options), std::move(done));
  }
  void request(kv::Request request, kv::Callback<kv::Reply> done) override {
    lengthen(request);
    kv::calls::serve_request(store_, std::move(request), std::move(done));
  }
  std::size_t operations_max() const override { return store_.options().batch_operations_max; }
  void backup(kv::Callback<std::shared_ptr<kv::BackupStream>> done) override {
    store_.async_backup(std::move(done));
  }

  std::vector<std::string> not_ready_reasons() const override { return store_.not_ready_reasons(); }
  kv::ClusterView cluster() const override { return store_.cluster(); }
  kv::RingView ring(std::string_view key) const override { return store_.ring(key); }
  std::vector<kv::Sample> metrics() const override { return store_.metrics(); }
  kv::NodeStatus status() const override { return store_.status(); }
  std::vector<kv::SlowRequest> slow_requests() const override { return store_.slow_requests(); }
  void drain(bool on) override { store_.drain(on); }
  void set_log_level(kv::LogLine::Level least) override { store_.set_log_level(least); }
  kv::LogLine::Level log_level() const override { return store_.log_level(); }

 protected:
  /// These apply allow_time() to a call that has no timeout of its own.
  void lengthen(kv::Timeout& timeout) const {
    if (allowed_ && !timeout.over()) timeout = timeout.or_else(*allowed_);
  }
  void lengthen(kv::Request& request) const;

 private:
  /// Returns a backend like this one for another handle of the store.
  [[nodiscard]] virtual std::shared_ptr<Backend> with_handle(kv::Store&& handle) const {
    return std::make_shared<StoreBackend>(std::move(handle));
  }

  std::optional<kv::Store> handle_;  // of a guest
  kv::Store& store_;
  std::optional<std::chrono::milliseconds> allowed_;
};

/// `store` outlives the server that uses the result.
[[nodiscard]] std::shared_ptr<Backend> make_store_backend(kv::Store& store);

}  // namespace cairn::http
