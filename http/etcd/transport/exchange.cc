#include "http/etcd/transport/exchange.h"

#include <utility>

#include "http/etcd/transport/protocol.h"
#include "http/etcd/wire/grpc.h"

namespace cairn::http::etcd {
namespace {

constexpr std::size_t kUnsentBytesMax = 256u << 10;
constexpr std::size_t kSmallInputBytes = 4u << 10;  // It is kept even when memory is short.
constexpr std::size_t kUsualResponseBytes = 400;
// About what a call costs here and in nghttp2, without its messages.
constexpr std::size_t kExchangeBytes = 1024;

}  // namespace

void Exchange::send(const wire::MessageType& type, const void* message) {
  if (ended()) return;
  std::string& out = flow_.output;
  if (out.empty()) out.reserve(kUsualResponseBytes + std::exchange(held_, 0));
  const std::size_t before = out.size();
  if (format_ == wire::Format::kProtobuf) {
    wire::append_frame(out, type, message);
  } else {
    if (streams()) out += "{\"result\":";
    wire::encode_json(out, type, message);
    if (streams()) out += "}\n";
  }
  on_response(out.size() - before);
  note_change();
}

void Exchange::send_page(std::string_view page, ContentType type) {
  if (ended()) return;
  flow_.output = page;
  flow_.output_type = type;
}

void Exchange::finish(wire::Status status) {
  if (ended()) return;
  flow_.status = std::move(status);
  held_ = 0;
  note_change();
  on_end(flow_.status->code);
}

bool Exchange::has_room() const {
  return !ended() && flow_.output.size() < kUnsentBytesMax;
}

bool Exchange::may_hold(std::size_t bytes) const {
  return protocol_ != nullptr && protocol_->owner_.may_hold(bytes);
}

void Exchange::hold(std::size_t bytes) {
  held_ = bytes;
  recharge();
}

void Exchange::resume() {
  if (std::exchange(paused_, false)) note_change();
}

void Exchange::note_change() {
  if (protocol_ == nullptr) return;
  recharge();
  if (std::exchange(queued_, true)) return;
  protocol_->changed_.push_back(shared_from_this());
  protocol_->owner_.wake();
}

void Exchange::recharge() {
  if (protocol_ == nullptr) return;
  const std::size_t bytes = kExchangeBytes + flow_.input.size() + flow_.output.size() + held_;
  protocol_->held_ = protocol_->held_ - std::exchange(charged_, bytes) + bytes;
}

bool Exchange::takes_many() const {
  return method_ != nullptr && method_->streaming == wire::Streaming::kBothWays;
}

bool Exchange::awaits_input() const {
  return takes_requests() && !flow_.input_ended && !(takes_many() && flow_.input.empty());
}

/// Returns nothing if no request is complete. It ends the call if none ever will be.
std::optional<std::string_view> Exchange::take_request() {
  const std::string_view rest = std::string_view(flow_.input).substr(flow_.input_taken);
  if (format_ == wire::Format::kJson) {  // Its body comes whole.
    if (!takes_many()) return rest;
    if (rest.find_first_not_of(" \t\r\n") == std::string_view::npos) return std::nullopt;
    const std::size_t size = wire::first_json_message_size(rest).value_or(rest.size());
    flow_.input_taken += size;
    delivered_bytes_ += size;
    return rest.substr(0, size);
  }
  using State = wire::Frame::State;
  const wire::Frame frame = wire::first_frame(rest, protocol_->limits().body_bytes_max);
  if (frame.state == State::kTooLarge) {
    finish(wire::errors::kRequestTooLarge);
  } else if (frame.state == State::kCompressed) {
    finish({wire::Code::kUnimplemented, "send the request without compression"});
  } else if (frame.state == State::kIncomplete) {
    if (flow_.input_ended && !(takes_many() && rest.empty()))
      finish({wire::Code::kInvalidArgument, "the request is not complete"});
  } else if (!takes_many() && frame.size < rest.size()) {
    finish({wire::Code::kInvalidArgument, "this method takes only one request"});
  } else if (takes_many() || flow_.input_ended) {
    flow_.input_taken += frame.size;
    delivered_bytes_ += frame.size;
    return frame.message;
  }
  return std::nullopt;
}

/// Go's clients resume a stream only after kUnavailable.
void Exchange::refuse_for_memory() {
  protocol_->owner_.count_memory_refusal();
  wire::Status status = wire::errors::kTooManyRequests;
  if (streams()) status.code = wire::Code::kUnavailable;
  finish(std::move(status));
}

void Exchange::deliver() {
  if (std::exchange(room_is_news_, false) && !ended()) on_room();
  while (takes_requests() && !all_delivered_) {
    const auto request = take_request();
    if (!request) {
      all_delivered_ = flow_.input_ended;
      if (all_delivered_ && !ended()) on_requests_end();
      break;
    }
    awaits_input_since_.reset();
    all_delivered_ = !takes_many();
    on_request(*request);
  }
  if (all_delivered_ || ended() || flow_.input_taken == flow_.input.size()) {
    std::string().swap(flow_.input);
    flow_.input_taken = 0;
  } else if (flow_.input.size() > kSmallInputBytes && !may_hold(0)) {
    queued_ = false;  // It comes here once more, and then lets go of its input.
    refuse_for_memory();
  } else if (takes_requests()) {
    flow_.input.erase(0, std::exchange(flow_.input_taken, 0));
  }
  recharge();
}

}  // namespace cairn::http::etcd
