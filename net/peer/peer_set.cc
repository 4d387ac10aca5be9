#include "net/peer/peer_set.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "net/peer/peer_set_impl.h"

namespace cairn::net {
namespace {

/// A batch frame is closed when it is this large, so that a receiver may begin with the first part
/// while the rest is on its way. One message is never split.
constexpr std::size_t kBatchBytes = 4u << 20;
/// Further requests and replies are held back while so many bytes of them wait in the transport.
constexpr std::size_t kCallsQueuedBytesMax = 256u << 10;
/// The transport does not say when its queue has drained, so it is asked: less and less often while
/// nothing leaves.
constexpr std::chrono::milliseconds kHeldPauseMin{1}, kHeldPauseMax{16};

}  // namespace

ConnectionId PeerSet::Impl::up(raft::NodeId peer, Channel channel) const {
  const auto at = peers.find(peer);
  return at == peers.end() ? 0 : at->second.lines[slot(channel)].up;
}

std::size_t PeerSet::Impl::queue_room(ConnectionId id, Channel channel) const {
  const std::size_t max =
      channel == Channel::kControl ? options.control_queue_bytes_max : options.bulk_queue_bytes_max;
  const std::size_t queued = transport.queued_bytes(id);
  return queued < max ? max - queued : 0;
}

bool PeerSet::Impl::transmit(ConnectionId id, std::string frame) {
  const std::size_t bytes = frame.size();
  if (!transport.send(id, std::move(frame))) return false;
  ++metrics.frames_sent;
  metrics.bytes_sent += bytes;
  if (Link* const link = find(id)) link->queued_behind += bytes;
  return true;
}

bool PeerSet::Impl::takes_call(Link& link) const {
  const std::size_t queued = transport.queued_bytes(link.id);
  link.calls_queued = std::min(link.calls_queued, queued - std::min(queued, link.queued_behind));
  return link.calls_queued < kCallsQueuedBytesMax;
}

bool PeerSet::Impl::transmit_call(Link& link, std::string frame) {
  const std::size_t bytes = frame.size();
  if (!transmit(link.id, std::move(frame))) return false;
  link.calls_queued += bytes;
  link.queued_behind = 0;
  return true;
}

bool PeerSet::Impl::transmit_or_hold(Link& link, std::string frame) {
  if (link.held.empty() && takes_call(link)) return transmit_call(link, std::move(frame));
  if (link.held.empty()) release_held(link.id, kHeldPauseMin);
  link.held_bytes += frame.size();
  link.held.push_back(std::move(frame));
  return true;
}

void PeerSet::Impl::release_held(ConnectionId id, std::chrono::milliseconds pause) {
  clock.call_after(pause, [weak = weak_from_this(), id, pause] {
    const auto self = weak.lock();
    Link* const link = self ? self->find(id) : nullptr;
    if (link == nullptr) return;
    const std::size_t before = link->held.size();
    for (; !link->held.empty() && self->takes_call(*link); link->held.pop_front()) {
      link->held_bytes -= link->held.front().size();
      if (!self->transmit_call(*link, std::move(link->held.front())))
        ++self->metrics.messages_dropped;
    }
    if (link->held.empty()) return;
    const bool moved = link->held.size() < before;
    self->release_held(id, moved ? kHeldPauseMin : std::min(2 * pause, kHeldPauseMax));
  });
}

void PeerSet::Impl::send_raft(raft::NodeId to, raft::GroupId group, raft::Message message) {
  const ConnectionId id = up(to, Channel::kControl);
  const std::size_t bytes = id == 0 ? 0 : raft_message_bytes(message);
  if (id == 0 || raft_batch_base_bytes() + bytes > kFrameBytesMax) {
    ++metrics.messages_dropped;
    return;
  }
  Peer& peer = peers.at(to);
  if (peer.gathered_bytes + bytes > queue_room(id, Channel::kControl)) {
    ++metrics.messages_dropped;
    return;
  }
  peer.gathered_bytes += bytes;
  peer.gathered.push_back({group, std::move(message)});
}

void PeerSet::Impl::flush(raft::NodeId id, Peer& peer, std::uint64_t wall_ms, LogPosition durable) {
  const ConnectionId connection = peer.lines[slot(Channel::kControl)].up;
  const Envelope envelope{cluster_id, options.self, id};
  const std::span<const GroupMessage> all(peer.gathered);
  for (std::size_t begin = 0; begin < all.size();) {
    std::size_t end = begin;
    std::size_t bytes = raft_batch_base_bytes();
    while (end < all.size() && end - begin < kRaftMessagesMax) {
      const std::size_t more = raft_message_bytes(all[end].message);
      if (end != begin && bytes + more > kBatchBytes) break;
      bytes += more;
      ++end;
    }
    std::string frame;
    frame.reserve(bytes);
    encode_raft_batch(all.subspan(begin, end - begin), wall_ms, envelope, frame, durable);
    if (!transmit(connection, std::move(frame))) metrics.messages_dropped += end - begin;
    begin = end;
  }
  peer.gathered.clear();
  peer.gathered_bytes = 0;
}

bool PeerSet::Impl::send(raft::NodeId to, Channel channel, const PeerMessage& message) {
  const ConnectionId id = up(to, channel);
  const std::size_t bytes = id == 0 ? 0 : frame_bytes(message);
  const bool is_call =
      std::holds_alternative<Request>(message) || std::holds_alternative<Reply>(message);
  Link* const link = is_call ? find(id) : nullptr;
  const std::size_t held = link != nullptr ? link->held_bytes : 0;
  if (id == 0 || bytes > kFrameBytesMax || held + bytes > queue_room(id, channel)) {
    ++metrics.messages_dropped;
    return false;
  }
  std::string frame;
  encode_frame(message, cluster_id, options.self, to, frame);
  if (link != nullptr ? transmit_or_hold(*link, std::move(frame)) : transmit(id, std::move(frame)))
    return true;
  ++metrics.messages_dropped;
  return false;
}

// --- the public face ---------------------------------------------------------------------------

PeerSet::PeerSet(Transport& transport, Clock& clock, wal::Executor& home, PeerEvents& events,
                 PeerSetOptions options)
    : impl_(std::make_shared<Impl>(transport, clock, home, events, options)) {}

PeerSet::~PeerSet() {
  impl_->stop();
}

boost::system::result<void> PeerSet::start() {
  return impl_->start();
}

void PeerSet::add_peer(raft::NodeId peer, std::string address) {
  impl_->add_peer(peer, std::move(address));
}

void PeerSet::remove_peer(raft::NodeId peer) {
  impl_->remove_peer(peer);
}

void PeerSet::set_cluster_id(std::uint64_t cluster_id) {
  impl_->cluster_id = cluster_id;
}

void PeerSet::send_raft(raft::NodeId to, raft::GroupId group, raft::Message message) {
  impl_->send_raft(to, group, std::move(message));
}

bool PeerSet::send(raft::NodeId to, Channel channel, const PeerMessage& message) {
  return impl_->send(to, channel, message);
}

void PeerSet::flush(LogPosition durable) {
  std::uint64_t wall_ms = 0;
  for (auto& [id, peer] : impl_->peers) {
    if (peer.gathered.empty()) continue;
    if (wall_ms == 0) wall_ms = impl_->clock.wall_ms();
    impl_->flush(id, peer, wall_ms, durable);
  }
}

bool PeerSet::up(raft::NodeId peer, Channel channel) const {
  return impl_->up(peer, channel) != 0;
}

const char* PeerSet::trouble(raft::NodeId peer) const {
  const auto at = impl_->peers.find(peer);
  return at == impl_->peers.end() ? "" : at->second.trouble;
}

std::size_t PeerSet::queued_bytes(raft::NodeId peer, Channel channel) const {
  const ConnectionId id = impl_->up(peer, channel);
  if (id == 0) return 0;
  const std::size_t gathered =
      channel == Channel::kControl ? impl_->peers.at(peer).gathered_bytes : 0;
  return impl_->transport.queued_bytes(id) + gathered;
}

void PeerSet::reset(raft::NodeId peer) {
  impl_->reset(peer);
}

void PeerSet::stop() {
  impl_->stop();
}

PeerMetrics PeerSet::metrics() const {
  return impl_->metrics;
}

}  // namespace cairn::net
