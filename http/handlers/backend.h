// What the door needs of a store, so that tests can stand in for one.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/auth.h"
#include "cairn/kv/backup_stream.h"
#include "cairn/kv/item.h"
#include "cairn/kv/members.h"
#include "cairn/kv/options.h"
#include "cairn/kv/request.h"
#include "cairn/kv/status.h"
#include "kv/store/host/store_loop.h"
#include "net/loop/asio_loop.h"
#include "net/tls/tls_context.h"

namespace cairn::kv {
struct CallTerms;
}

namespace cairn::http {

/// It belongs to the thread of loop(), which is the store's or an I/O thread. Callbacks come on
/// that thread, at once or later, exactly once; or are dropped when the store goes.
class Backend {
 public:
  virtual ~Backend() = default;

  // Any thread may call these four.
  [[nodiscard]] virtual net::AsioLoop& loop() const = 0;
  /// Returns null without TLS.
  [[nodiscard]] virtual std::shared_ptr<net::TlsContext> tls() const { return nullptr; }
  /// Returns the same store and rights for each of so many I/O threads.
  [[nodiscard]] virtual kv::Result<std::vector<std::shared_ptr<Backend>>> on_io_threads(
      std::size_t /*count*/) {
    return kv::Error(kv::Errc::kConfiguration, "io_threads: this store has none");
  }
  /// Runs a callback of the program on the store's loop, and waits for it.
  virtual void run_on_loop(const std::function<void()>& task) { task(); }

  /// Returns the same store with the rights of whoever `credentials` name. This one outlives it.
  [[nodiscard]] virtual std::shared_ptr<Backend> as(const kv::Credentials& credentials,
                                                    bool is_stranger) = 0;
  /// Returns the same store and rights for calls within a trace, or null if it records no traces.
  [[nodiscard]] virtual std::shared_ptr<Backend> traced(const kv::TraceParent& /*parent*/) {
    return nullptr;
  }
  /// Returns the same store and rights on other terms, or null if it knows of none.
  [[nodiscard]] virtual std::shared_ptr<Backend> on_terms(const kv::CallTerms& /*terms*/) {
    return nullptr;
  }
  /// Gives the following calls this much time, if that is more than the store's own timeout.
  virtual void allow_time(std::chrono::milliseconds /*time*/) {}
  /// Returns the id of the user whose rights this backend has, or 0 if it knows of none.
  [[nodiscard]] virtual std::uint64_t user() const { return 0; }
  /// These two ask for no rights. Without a key only the leader of a sole partition is named.
  [[nodiscard]] virtual kv::LeaderHint leader_hint(std::optional<std::string_view> /*key*/) const {
    return {};
  }
  [[nodiscard]] virtual bool leads_a_partition() const { return false; }
  /// Returns the cluster's date in milliseconds since 1970, or 0 if it is not known.
  [[nodiscard]] virtual std::uint64_t date_ms() const { return 0; }
  [[nodiscard]] virtual kv::PartitionSummary summary() const { return {}; }
  /// See kv::catch_up().
  virtual void catch_up(kv::Revision /*written*/, kv::Timeout /*timeout*/,
                        std::function<void()> done) {
    done();
  }
  /// See kv::add_port().
  virtual void add_port(const std::weak_ptr<const net::ServerPort>& /*port*/) {}
  /// See kv::note_refusal().
  virtual void note_refusal(kv::RefusedAt /*limit*/, std::size_t /*most*/) {}
  /// Returns the refusal of the calls that have no error of their own.
  [[nodiscard]] virtual kv::Result<void> permits(kv::Permission permission) const = 0;

  virtual void put(std::string key, std::string value, kv::WriteOptions options,
                   kv::Callback<kv::PutResult> done) = 0;
  virtual void remove(std::string key, kv::WriteOptions options,
                      kv::Callback<kv::RemoveResult> done) = 0;
  virtual void remove_prefix(std::string prefix, kv::RemovePrefixOptions options,
                             kv::Callback<kv::RemovePrefixResult> done) = 0;
  virtual void get(std::string key, kv::ReadOptions options, kv::Callback<kv::ReadResult> done) = 0;
  virtual void scan(kv::ScanOptions options, kv::Callback<kv::ScanResult> done) = 0;
  /// The reply is of the type that the request names.
  virtual void request(kv::Request request, kv::Callback<kv::Reply> done) = 0;
  /// Returns the most conditions, and the most operations, that a transaction may have.
  [[nodiscard]] virtual std::size_t operations_max() const = 0;

  virtual void backup(kv::Callback<std::shared_ptr<kv::BackupStream>> done) = 0;
  [[nodiscard]] virtual std::vector<std::string> not_ready_reasons() const = 0;
  /// See Store::takes_requests().
  [[nodiscard]] virtual bool takes_requests() const { return not_ready_reasons().empty(); }
  [[nodiscard]] virtual kv::ClusterView cluster() const = 0;
  [[nodiscard]] virtual kv::RingView ring(std::string_view key) const = 0;
  [[nodiscard]] virtual std::vector<kv::Sample> metrics() const = 0;
  [[nodiscard]] virtual kv::NodeStatus status() const = 0;
  [[nodiscard]] virtual std::vector<kv::SlowRequest> slow_requests() const = 0;
  virtual void drain(bool on) = 0;
  virtual void set_log_level(kv::LogLine::Level least) = 0;
  [[nodiscard]] virtual kv::LogLine::Level log_level() const = 0;
};

}  // namespace cairn::http
