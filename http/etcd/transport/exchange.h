// One call on a connection: its requests as they arrive, and its responses until they are sent.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "http/etcd/transport/call_head.h"
#include "http/wire/response.h"

namespace cairn::http::etcd {

class Protocol;
using Time = std::chrono::steady_clock::time_point;

/// No function calls back at once, except that finish() calls on_end().
class Exchange : public std::enable_shared_from_this<Exchange> {
 public:
  /// What the protocols read and write.
  struct Flow {
    std::int32_t id = 0;
    std::string input;
    std::size_t input_taken = 0;
    std::size_t unacknowledged = 0;  // input for which the client's window is still closed
    bool input_ended = false;
    std::string output;
    std::size_t output_taken = 0;
    ContentType output_type = ContentType::kJson;  // of a page
    bool head_sent = false;
    std::optional<wire::Status> status;  // It is set once the call has ended.
  };

  explicit Exchange(const CallHead& head) : format_(head.format), method_(head.method) {}
  virtual ~Exchange() = default;
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;

  [[nodiscard]] wire::Format format() const { return format_; }
  [[nodiscard]] const wire::MethodInfo* method() const { return method_; }
  [[nodiscard]] bool streams() const {
    return method_ != nullptr && method_->streaming != wire::Streaming::kNone;
  }
  /// After the end, whatever is sent is dropped.
  [[nodiscard]] bool ended() const { return flow_.status.has_value(); }
  /// Says whether the call may wait for ever, so that a drain has to end it.
  [[nodiscard]] virtual bool is_lasting() const = 0;

  template <class Message>
  void send(const Message& message) {
    send(Message::kType, &message);
  }
  /// Answers a GET.
  void send_page(std::string_view page, ContentType type = ContentType::kJson);
  void finish(wire::Status status = {});

  /// While this is false no request is delivered, and a stream should wait for on_room().
  [[nodiscard]] bool has_room() const;
  /// Says whether the server can afford so many more bytes for this connection.
  [[nodiscard]] bool may_hold(std::size_t bytes) const;
  /// Charges the connection for a response that is being put together.
  void hold(std::size_t bytes);

  /// Delivers no request until resume().
  void pause() { paused_ = true; }
  void resume();
  [[nodiscard]] bool takes_requests() const { return !paused_ && has_room(); }
  /// These count the bytes of a stream's requests: those that have been delivered, the present one
  /// included, and those that have arrived.
  [[nodiscard]] std::uint64_t delivered_bytes() const { return delivered_bytes_; }
  [[nodiscard]] std::uint64_t arrived_bytes() const {
    return delivered_bytes_ + flow_.input.size() - flow_.input_taken;
  }

 private:
  friend class Protocol;

  /// The call can be answered from now on.
  virtual void on_begin(const CallHead& head) = 0;
  virtual void on_request(std::string_view message) = 0;
  /// Comes only to methods that take a stream of requests.
  virtual void on_requests_end() = 0;
  virtual void on_response(std::size_t /*bytes*/) {}
  /// All responses so far have been taken.
  virtual void on_room() = 0;
  /// Comes a few times a second.
  virtual void on_tick(Time now) = 0;
  /// Comes once: from finish(), or with kCanceled if the client has gone.
  virtual void on_end(wire::Code code) = 0;

  void send(const wire::MessageType& type, const void* message);
  void note_change();
  void recharge();
  void deliver();
  void refuse_for_memory();
  [[nodiscard]] std::optional<std::string_view> take_request();
  [[nodiscard]] bool takes_many() const;
  [[nodiscard]] bool awaits_input() const;

  const wire::Format format_;
  const wire::MethodInfo* const method_;
  Protocol* protocol_ = nullptr;  // null once the connection has let go of the call
  Flow flow_;
  std::uint64_t delivered_bytes_ = 0;
  std::size_t held_ = 0;
  std::size_t charged_ = 0;
  std::optional<Time> awaits_input_since_;
  std::optional<Time> stalled_since_;
  bool queued_ = false;
  bool paused_ = false;
  bool room_is_news_ = false;
  bool all_delivered_ = false;
};

}  // namespace cairn::http::etcd
