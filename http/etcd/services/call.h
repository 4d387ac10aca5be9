// A call as the services see it: who asks, the store with that client's rights, and the answer.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "http/etcd/services/context.h"
#include "http/server/guest.h"
#include "kv/store/host/store_loop.h"

namespace cairn::http::etcd {

/// The state of a call that lasts. The call keeps it until on_end().
class LastingCall {
 public:
  virtual ~LastingCall() = default;
  /// These five are those of Exchange.
  virtual void on_request(std::string_view /*message*/) {}
  virtual void on_requests_end() {}
  virtual void on_room() {}
  virtual void on_tick(Time /*now*/) {}
  virtual void on_end(wire::Code /*code*/) {}
};

class Call final : public Exchange {
 public:
  /// `stream` is used only until the call has ended.
  Call(std::shared_ptr<Context> context, std::shared_ptr<Guest> guest, const net::Stream& stream,
       const CallHead& head);

  [[nodiscard]] Context& context() const { return *context_; }
  [[nodiscard]] Guest& guest() const { return *guest_; }
  [[nodiscard]] Backend& store() const { return guest_->context().backend; }
  [[nodiscard]] Backend& store(kv::CallTerms terms);
  /// Returns the store for the call's next request. The limits judge only the first one.
  [[nodiscard]] Backend& next_step();
  [[nodiscard]] bool has_asked_store() const { return has_asked_store_; }
  /// Says whether the client would rather have an error than wait at a node without a leader.
  [[nodiscard]] bool needs_leader() const { return needs_leader_; }
  /// Says whether a serializable read here has all the writes that this node has answered.
  [[nodiscard]] bool may_read_locally() const;
  [[nodiscard]] net::SocketView socket() const { return stream_.socket(); }
  /// Returns how long one request to the store may take.
  [[nodiscard]] kv::Timeout timeout() const { return timeout_; }
  /// Without a revision it names the newest that this node has applied.
  [[nodiscard]] wire::ResponseHeader header(kv::Revision revision = 0) const;
  [[nodiscard]] wire::Status status_of(const kv::Error& error) const;

  /// A node with a replica applies a write before it answers, as etcd does.
  template <class Message>
  void reply(const Message& message) {
    const auto revision = static_cast<kv::Revision>(message.header.revision);
    if (method()->method == wire::Method::kRange || !lags_behind(revision))
      return end_with(message);
    await_applied(revision, [this, message] { end_with(message); });
  }
  template <class Message>
  void end_with(const Message& message) {
    send(message);
    finish();
  }
  void fail(const kv::Error& error) { finish(status_of(error)); }

  // The next five return false if the call has ended, and they end it if it cannot go on.

  template <class Message>
  [[nodiscard]] bool decode(std::string_view bytes, Message& message) {
    const auto error = wire::decode(bytes, format(), message);
    if (error) refuse(*error);
    return !ended();
  }
  template <class T>
  [[nodiscard]] bool check(const kv::Result<T>& result) {
    if (!result) fail(result.error());
    return !ended();
  }
  [[nodiscard]] bool permits(kv::Permission permission) {
    return check(store().permits(permission));
  }
  /// Only a read may ask this.
  [[nodiscard]] bool affords(std::size_t more_bytes);
  /// Is for the items in a write's response. A refusal would deny the write, so the call ends with
  /// a timeout, which leaves the outcome open.
  [[nodiscard]] bool affords_after_write(std::size_t more_bytes);

  /// Takes a place among the server's watchers, if one is free. The token is stopped by end_wait()
  /// and by the call's end.
  [[nodiscard]] std::optional<std::stop_token> begin_wait(std::uint64_t id = 0);
  /// Says whether any such place is free. If none is, that counts as a refusal.
  [[nodiscard]] bool may_begin_wait();
  void end_wait(std::uint64_t id) { waits_.stop(id); }
  void attach(std::shared_ptr<LastingCall> state) { lasting_ = std::move(state); }
  [[nodiscard]] bool is_lasting() const override { return lasting_ != nullptr; }

 private:
  void on_begin(const CallHead& head) override;
  void on_request(std::string_view message) override;
  void on_response(std::size_t bytes) override { context_->metrics.sent_bytes += bytes; }
  void on_requests_end() override;
  void on_room() override;
  void on_tick(Time now) override;
  void on_end(wire::Code code) override;
  void refuse(const wire::DecodeError& error);
  void note_watcher_refusal();
  [[nodiscard]] bool misses_leader(Time now) const;
  [[nodiscard]] bool lags_behind(kv::Revision revision) const;
  /// It keeps the call alive, and either runs `then` or ends the call.
  void await_applied(kv::Revision revision, std::function<void()> then);

  const std::shared_ptr<Context> context_;
  const std::shared_ptr<Guest> guest_;
  const net::Stream& stream_;
  const Time began_ = Clock::now();
  const bool shows_token_;
  const bool needs_leader_;
  Time deadline_ = Time::max();
  kv::Timeout timeout_;
  Waits waits_;
  std::shared_ptr<LastingCall> lasting_;
  std::array<std::shared_ptr<Backend>, 4> stores_;  // one for each of the terms, once it is needed
  bool has_asked_store_ = false;
};

using CallPtr = std::shared_ptr<Call>;

/// Sends a request to the store. `then` gets the call and the reply, unless the call has ended
/// meanwhile. An error ends it.
template <class Question, class Then>
void ask_store(const CallPtr& call, Question question, Then then) {
  question.timeout = call->timeout();
  call->next_step().request(std::move(question),
                            [call, then = std::move(then)](kv::Result<kv::Reply> reply) mutable {
                              if (call->check(reply))
                                then(call, std::get<typename Question::Reply>(*reply));
                            });
}

/// A `then` for the methods whose response has only a header.
struct ReplyWithHeader {
  template <class Reply>
  void operator()(const CallPtr& call, const Reply& reply) const {
    call->reply(wire::HeaderResponse{call->header(reply.revision)});
  }
};

}  // namespace cairn::http::etcd
