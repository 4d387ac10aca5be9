// Calls to the etcd that an import reads: it signs in, retries, and moves on to the next endpoint.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "tools/grpc/connection.h"
#include "tools/transfer/etcd_import.h"

namespace cairn::tools::transfer {

namespace wire = grpc::wire;

class EtcdFailure : public Failure {
 public:
  EtcdFailure(const std::string& endpoint, wire::Status failed);

  /// Says whether the same call may succeed later.
  [[nodiscard]] bool is_transient() const;

  wire::Status status;
};

/// Sums up a set of keys with their values and leases, in whatever order they come and go.
struct KeysDigest {
  std::int64_t count = 0;
  std::uint64_t hash = 0;

  void add(const wire::KeyValue& item);
  void remove(const wire::KeyValue& item);
  friend bool operator==(const KeysDigest&, const KeysDigest&) = default;
};

/// For one thread. It only reads, so each call may be repeated.
class EtcdClient {
 public:
  explicit EtcdClient(EtcdAccess access) : access_(std::move(access)) {}

  /// Throws EtcdFailure at a refusal, or when no endpoint has answered within the timeout.
  template <class Response, class Request>
  [[nodiscard]] Response ask(wire::Method method, const Request& request) {
    std::string frame;
    wire::append_frame(frame, request);
    Response response;
    const wire::Status status = ask_until_answered(method, frame)->finish(response);
    if (!status.ok()) throw failure(status);
    expect_cluster(response.header.cluster_id);
    return response;
  }

  /// Returns a request for all the keys that are imported.
  [[nodiscard]] wire::RangeRequest all_keys() const;
  [[nodiscard]] bool has_prefix() const { return !access_.prefix.empty(); }
  /// Throws if an earlier answer came from another cluster. 0 stands for any.
  void expect_cluster(std::uint64_t id);
  [[nodiscard]] std::uint64_t cluster() const { return cluster_; }
  /// Returns how many connections it has made. Between two of them anything may have happened.
  [[nodiscard]] std::uint64_t connections() const { return connections_; }

  /// Returns the present revision, by a linearizable read.
  [[nodiscard]] std::int64_t revision();

  /// Returns the connection, which is made and signed in if need be. It may throw EtcdFailure.
  [[nodiscard]] grpc::Connection& connection();
  /// The next connection goes to the next endpoint.
  void hang_up();
  [[nodiscard]] EtcdFailure failure(wire::Status status) const;

 private:
  std::shared_ptr<grpc::Call> ask_until_answered(wire::Method method, const std::string& frame);
  std::shared_ptr<grpc::Call> ask_once(wire::Method method, const std::string& frame);
  void sign_in();

  EtcdAccess access_;
  std::size_t current_ = 0;
  std::uint64_t cluster_ = 0;
  std::uint64_t connections_ = 0;
  SocketLoop loop_;
  std::unique_ptr<grpc::Connection> connection_;
};

}  // namespace cairn::tools::transfer
