#include "kv/client/link.h"

#include <algorithm>
#include <utility>

namespace cairn::kv::client {

Link::Link(LinkHost& host, net::AsioLoop& loop, std::uint64_t client_number,
           const std::string& address, std::shared_ptr<net::TlsContext> tls)
    : host_(host),
      client_number_(client_number),
      stream_(std::make_shared<net::FrameStream>(loop, *this, net::FrameDoor::kClient,
                                                 door::kAnswerFrameBytesMax)),
      begun_(host.now()),
      heard_at_(begun_) {
  stream_->dial(address, std::move(tls));
}

Link::~Link() {
  stream_->close();
}

bool Link::has_dialled_for(Micros timeout) {
  if (stream_->is_finding_address()) begun_ = host_.now();
  return host_.now() >= begun_ + timeout;
}

// --- requests ----------------------------------------------------------------------------------

bool Link::has_room(std::size_t bytes) const {
  if (state_ != State::kUp || retired_ || in_flight_ >= limits_.in_flight_max) return false;
  return in_flight_ == 0 || bytes_in_flight_ + bytes <= limits_.bytes_in_flight_max;
}

void Link::send(const CallPtr& call, std::uint32_t left_ms) {
  if (free_.empty()) {
    free_.push_back(static_cast<std::uint32_t>(slots_.size()));
    slots_.emplace_back();
  }
  const std::uint32_t slot = free_.back();
  free_.pop_back();
  Slot& s = slots_[slot];
  ++s.generation;
  s.call = call;
  call->request.id = request_id(slot);
  call->request.deadline_ms = left_ms;
  const std::size_t before = stream_->out().size();
  write(call->request);
  call->sent_bytes = stream_->out().size() - before;
  call->newest = this;
  attach(*call, slot);
}

void Link::attach(Call& call, std::uint32_t slot) {
  call.link = this;
  call.slot = slot;
  call.sent_at = host_.now();
  if (!owes() && (in_flight_ == 0 || !call.waits())) heard_at_ = call.sent_at;
  ++in_flight_;
  waits_ += call.waits() ? 1 : 0;
  bytes_in_flight_ += call.sent_bytes;
}

void Link::write(const door::Request& request) {
  door::encode(request, {host_.cluster_id(), client_number_, node_}, stream_->out());
  stream_->flush_soon();
}

void Link::cancel(const Call& call) {
  cancel_slot(call.slot);
}

void Link::cancel_slot(std::uint32_t slot) {
  if (up()) write({0, 0, door::Cancel{request_id(slot)}});
}

void Link::ping() {
  write({0, 0, door::Ping{}});
  pinged_ = true;
  heard_at_ = host_.now();
}

void Link::detach(Call& call) {
  call.link = nullptr;
  --in_flight_;
  waits_ -= call.waits() ? 1 : 0;
  bytes_in_flight_ -= call.sent_bytes;
}

void Link::free_slot(std::uint32_t slot) {
  free_.push_back(slot);
  slots_[slot].call = nullptr;
}

/// The slot's next use has another generation: a late answer is nobody's.
void Link::forget(Call& call) {
  if (call.waits()) cancel(call);
  detach(call);
  free_slot(call.slot);
}

void Link::set_aside(Call& call) {
  call.earlier.push_back({this, call.slot});
  detach(call);
}

std::optional<std::uint32_t> Link::take_earlier(Call& call) {
  const auto found = std::ranges::find(call.earlier, this, &Call::Earlier::link);
  if (found == call.earlier.end()) return std::nullopt;
  const std::uint32_t slot = found->slot;
  call.earlier.erase(found);
  return slot;
}

bool Link::resume(Call& call) {
  const std::optional<std::uint32_t> slot = take_earlier(call);
  if (!slot) return false;
  attach(call, *slot);
  if (call.is_write()) --call.doubts;
  return true;
}

void Link::forget_earlier(Call& call) {
  for (const auto& [link, slot] : call.earlier) {
    if (call.waits()) link->cancel_slot(slot);
    link->free_slot(slot);
  }
  call.earlier.clear();
}

std::vector<CallPtr> Link::repeatable() const {
  std::vector<CallPtr> found;
  for (const Slot& slot : slots_)
    if (slot.call && slot.call->link == this && slot.call->repeatable()) found.push_back(slot.call);
  return found;
}

// --- what comes --------------------------------------------------------------------------------

void Link::on_connected() {
  state_ = State::kHello;
  door::encode(door::ClientHello{.token = host_.token()}, {host_.cluster_id(), client_number_, 0},
               stream_->out());
  stream_->flush_soon();
}

void Link::on_frame(const net::FrameView& frame) {
  const net::FrameHeader& header = frame.header;
  const std::string_view payload = frame.payload();
  if (!broken_.empty() || state_ == State::kRefused) return;
  if (header.type == net::FrameType::kGoodbye) {
    const auto word = door::decode_goodbye(payload);
    if (!word) {
      broken_ = "garbage";
      return;
    }
    state_ = State::kRefused;
    host_.link_refused(*this, *word);
  } else if (state_ == State::kHello && header.type == net::FrameType::kServerHello) {
    on_hello(header, payload);
  } else if (state_ != State::kUp || header.from != node_ || header.to != client_number_) {
    broken_ = "unexpected";
  } else if (header.type == net::FrameType::kClientAnswer) {
    on_answer(payload);
  } else if (header.type == net::FrameType::kClusterMap) {
    auto map = door::decode_cluster_map(payload);
    if (!map) {
      broken_ = "garbage";
      return;
    }
    map->cluster_id = header.cluster_id;
    host_.map_changed(std::move(*map));
  } else {
    broken_ = "unexpected";
  }
}

void Link::on_hello(const net::FrameHeader& header, std::string_view payload) {
  auto hello = door::decode_server_hello(payload);
  if (!hello || header.to != client_number_ || hello->protocol < door::kProtocolMin ||
      hello->protocol > door::kProtocolMax) {
    broken_ = "garbage";
    return;
  }
  node_ = header.from;
  hello->map.cluster_id = header.cluster_id;
  limits_ = *hello;
  limits_.map = {};
  if (!host_.hello(*this, header.cluster_id, node_, std::move(*hello))) {
    broken_ = "foreign_cluster";
    return;
  }
  state_ = State::kUp;
}

void Link::on_answer(std::string_view payload) {
  door::Reply reply;
  if (!door::decode_reply(payload, reply)) {
    broken_ = "garbage";
    return;
  }
  const auto slot = static_cast<std::uint32_t>(reply.id);
  if (slot >= slots_.size() || slots_[slot].generation != reply.id >> 32 || !slots_[slot].call) {
    return;  // of a ping, or of a call that was given up
  }
  CallPtr call = std::move(slots_[slot].call);
  free_slot(slot);
  if (take_earlier(*call)) return host_.answered_late(*this, std::move(call), std::move(reply));
  detach(*call);
  host_.answered(*this, std::move(call), std::move(reply));
}

/// A part of a frame is a sign of life too: a large answer takes long on a thin link.
void Link::on_read_end() {
  heard_at_ = host_.now();
  pinged_ = false;
  if (broken_.empty())
    host_.caught_up(*this);
  else
    lose(std::exchange(broken_, {}));
}

// --- the end -----------------------------------------------------------------------------------

std::vector<CallPtr> Link::close() {
  state_ = State::kClosed;
  stream_->close();
  std::vector<CallPtr> calls;
  for (Slot& slot : slots_) {
    if (!slot.call || take_earlier(*slot.call)) continue;
    slot.call->link = nullptr;
    calls.push_back(std::move(slot.call));
  }
  slots_.clear();
  free_.clear();
  in_flight_ = bytes_in_flight_ = waits_ = 0;
  return calls;
}

void Link::lose(const std::string& why) {
  if (state_ == State::kClosed) return;
  host_.link_lost(*this, close(), why);
}

}  // namespace cairn::kv::client
