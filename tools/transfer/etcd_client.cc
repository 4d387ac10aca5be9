#include "tools/transfer/etcd_client.h"

#include <functional>
#include <thread>

#include "kv/command/util/range.h"
#include "tools/lib/text/text_table.h"

namespace cairn::tools::transfer {
namespace {

std::string advice_on(const wire::Status& status) {
  if (status == wire::errors::kUserEmpty) return "; give --source-user and --source-password-file";
  if (status == wire::errors::kAuthNotEnabled) return "; leave out --source-user";
  if (status.code == wire::Code::kPermissionDenied)
    return "; the user must be able to read all keys, or those of --source-prefix";
  if (status == wire::errors::kCompacted)
    return "; let the source compact less often during the import, and run it again";
  return "";
}

std::uint64_t hash_of_item(const wire::KeyValue& item) {
  const std::hash<std::string> hash;
  return hash(std::to_string(item.lease) + ' ' + std::to_string(hash(item.value)) + ' ' + item.key);
}

}  // namespace

void KeysDigest::add(const wire::KeyValue& item) {
  ++count;
  hash += hash_of_item(item);
}

void KeysDigest::remove(const wire::KeyValue& item) {
  --count;
  hash -= hash_of_item(item);
}

EtcdFailure::EtcdFailure(const std::string& endpoint, wire::Status failed)
    : Failure("the source " + endpoint + ": " + printable(failed.message) + advice_on(failed)),
      status(std::move(failed)) {}

bool EtcdFailure::is_transient() const {
  // A token ends after some minutes, and each new connection signs in again.
  return status.code == wire::Code::kUnavailable || status.code == wire::Code::kDeadlineExceeded ||
         status.code == wire::Code::kCanceled || status == wire::errors::kTooManyRequests ||
         status.message.ends_with(wire::errors::kInvalidAuthToken.message) ||
         status.message.ends_with("revision of auth store is old");
}

EtcdFailure EtcdClient::failure(wire::Status status) const {
  return {access_.endpoints[current_].authority(), std::move(status)};
}

wire::RangeRequest EtcdClient::all_keys() const {
  const auto or_zero_byte = [](const std::string& key) {
    return key.empty() ? std::string(1, '\0') : key;
  };
  return {.key = or_zero_byte(access_.prefix),
          .range_end = or_zero_byte(kv::prefix_end(access_.prefix))};
}

void EtcdClient::expect_cluster(std::uint64_t id) {
  if (cluster_ == 0) cluster_ = id;
  if (id != 0 && id != cluster_)
    throw failure({wire::Code::kFailedPrecondition,
                   "it is another cluster than the one that was copied; check the endpoints, and "
                   "run the import again with --prune"});
}

std::int64_t EtcdClient::revision() {
  const wire::RangeRequest any_key{.key = all_keys().key, .count_only = true};
  return ask<wire::RangeResponse>(wire::Method::kRange, any_key).header.revision;
}

grpc::Connection& EtcdClient::connection() {
  if (connection_) return *connection_;
  ++connections_;
  connection_ = std::make_unique<grpc::Connection>(loop_, access_.endpoints[current_], nullptr,
                                                   access_.timeout);
  if (!access_.user.empty()) sign_in();
  return *connection_;
}

void EtcdClient::hang_up() {
  connection_.reset();
  current_ = (current_ + 1) % access_.endpoints.size();
}

void EtcdClient::sign_in() {
  std::string frame;
  wire::append_frame(frame, wire::AuthenticateRequest{access_.user, access_.password});
  wire::AuthenticateResponse response;
  const wire::Status status = ask_once(wire::Method::kAuthenticate, frame)->finish(response);
  if (!status.ok()) throw failure(status);
  connection_->set_token(std::move(response.token));
}

std::shared_ptr<grpc::Call> EtcdClient::ask_once(wire::Method method, const std::string& frame) {
  const auto deadline = std::chrono::steady_clock::now() + access_.timeout;
  auto call = connection_->start(method, frame, access_.timeout);
  for (;;) {
    if (const auto& status = call->status()) {
      if (status->ok()) return call;
      throw failure(*status);
    }
    if (std::chrono::steady_clock::now() >= deadline)
      connection_->fail("no answer in time; --timeout allows more");
    connection_->wait(deadline);
  }
}

std::shared_ptr<grpc::Call> EtcdClient::ask_until_answered(wire::Method method,
                                                           const std::string& frame) {
  constexpr std::chrono::milliseconds kPause{200};
  const auto deadline = std::chrono::steady_clock::now() + access_.timeout;
  for (std::size_t tries = 1;; ++tries) {
    try {
      (void)connection();
      return ask_once(method, frame);
    } catch (const EtcdFailure& failed) {
      if (!failed.is_transient()) throw;
      hang_up();
      if (tries < access_.endpoints.size()) continue;
      if (std::chrono::steady_clock::now() + kPause >= deadline) throw;
      std::this_thread::sleep_for(kPause);
    }
  }
}

}  // namespace cairn::tools::transfer
