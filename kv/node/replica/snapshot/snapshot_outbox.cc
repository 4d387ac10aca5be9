#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "kv/cluster/placement/member.h"
#include "kv/engine/storage/leveldb/compression.h"
#include "kv/node/replica/snapshot/snapshot_streams.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kSnapshotChunkBytesMin = 4u << 10, kSnapshotChunkBytes = 256u << 10;
constexpr std::uint64_t kWindowChunksMin = 8;
constexpr std::size_t kStreamsMax = 4;
/// What timers that ring late lose may be caught up.
constexpr Micros kSlack = std::chrono::milliseconds{10};
constexpr Micros kOutboxStandstill = std::chrono::seconds{10};
/// Neither side may take a low rate for a standstill, and begin again for ever.
constexpr Micros kChunkAtLeastEvery = std::chrono::seconds{5};
/// A stream that rests looks so often whether the rate has changed.
constexpr Micros kRestMax = std::chrono::milliseconds{250};

}  // namespace

void SnapshotOutbox::set_rate(std::uint64_t bytes_per_second) {
  if (std::exchange(bytes_per_second_, bytes_per_second) != bytes_per_second) next_due_ = {};
}

void SnapshotOutbox::start(raft::GroupId group, raft::NodeId peer, raft::Term term) {
  if (find(group, peer) != nullptr) return;
  Replica* replica = replicas_.find(group);
  if (replica == nullptr) return;
  make_place_for(peer);
  if (streams_.size() >= kStreamsMax || !peers_.bulk_has_room(peer)) {
    replica->snapshot_sent(peer, false, 0);  // the core asks again after its timer
    return;
  }
  auto stream = std::make_shared<Stream>();
  stream->id = ++last_id_;
  stream->group = group;
  stream->peer = peer;
  stream->term = term;
  stream->progress = runtime_.now();
  stream->floor = replica->applied();
  streams_.emplace(stream->id, stream);
  open(stream);
}

void SnapshotOutbox::make_place_for(raft::NodeId peer) {
  if (streams_.size() < kStreamsMax || !peers_.bulk_has_room(peer)) return;
  const auto idle = std::ranges::find_if(streams_, [peer](const auto& one) {
    return one.second->interrupted_at && one.second->peer != peer;
  });
  if (idle != streams_.end()) end(std::shared_ptr(idle->second), false);
}

void SnapshotOutbox::open(const std::shared_ptr<Stream>& stream) {
  auto opened = std::make_shared<std::shared_ptr<SnapshotSource>>();
  stream->reading = true;
  runtime_.run(
      Worker::kScrub,
      [engine = data_.shared_engine(), group = stream->group, opened] {
        if (auto source = engine->snapshot(group)) *opened = std::move(*source);
      },
      [this, stream, opened] {
        stream->reading = false;
        if (streams_.count(stream->id) == 0) return;
        if (!*opened) {
          end(stream, false);
          return;
        }
        stream->source = std::move(*opened);
        advance(stream);
      });
}

/// The least window keeps both engines busy, and the rest is what the link holds at the rate.
std::uint64_t SnapshotOutbox::window(Micros round_trip) const {
  constexpr double kRateWithoutLimit = 1e9;
  const double rate = bytes_per_second_ != 0 ? double(bytes_per_second_) : kRateWithoutLimit;
  const double chunks =
      rate * std::chrono::duration<double>(round_trip).count() / kSnapshotChunkBytes;
  return std::min(kWindowChunksMin + static_cast<std::uint64_t>(chunks), kWindowChunksMax);
}

SnapshotOutbox::Read SnapshotOutbox::read(SnapshotSource& source, std::size_t bytes,
                                          bool compresses) {
  auto chunk = source.next(bytes);
  if (!chunk) return chunk.error();
  if (!*chunk) return std::optional<Piece>();
  std::optional<std::string> packed = compresses ? compress_block(**chunk) : std::nullopt;
  if (!packed) return std::optional(Piece{std::move(**chunk)});
  return std::optional(Piece{std::move(*packed), static_cast<std::uint32_t>((*chunk)->size())});
}

void SnapshotOutbox::advance(const std::shared_ptr<Stream>& stream) {
  for (; stream->to_repeat > 0; --stream->to_repeat) {
    if (!peers_.bulk_has_room(stream->peer) || rests(stream)) return;
    const std::size_t first = stream->unacknowledged.size() - stream->to_repeat;
    if (!transmit(*stream, stream->unacknowledged[first])) return;
  }
  if (stream->reading || stream->ended || !stream->source) return;
  const LinkFacts link = peers_.link_to(node_of(stream->peer));
  if (stream->next >= stream->acknowledged + window(link.round_trip) ||
      !peers_.bulk_has_room(stream->peer))
    return;
  if (rests(stream)) return;
  stream->reading = true;
  const std::size_t bytes =
      bytes_per_second_ == 0
          ? kSnapshotChunkBytes
          : std::clamp(bytes_per_second_, kSnapshotChunkBytesMin, kSnapshotChunkBytes);
  auto chunk = std::make_shared<Read>(std::optional<Piece>());
  runtime_.run(
      Worker::kScrub,
      [source = stream->source, chunk, bytes, link] {
        *chunk = read(*source, bytes, link.compresses);
      },
      [this, stream, chunk] {
        stream->reading = false;
        if (streams_.count(stream->id) != 0) was_read(stream, std::move(*chunk));
      });
}

bool SnapshotOutbox::rests(const std::shared_ptr<Stream>& stream) {
  const Micros rest = next_due_ - runtime_.now();
  if (rest <= Micros{0}) return false;
  if (std::exchange(stream->rests, true)) return true;
  runtime_.after(std::min(rest, kRestMax), [this, stream] {
    stream->rests = false;
    if (streams_.count(stream->id) != 0) advance(stream);
  });
  return true;
}

void SnapshotOutbox::was_read(const std::shared_ptr<Stream>& stream, Read chunk) {
  if (!chunk) {
    end(stream, false);
    return;
  }
  stream->ended = !chunk->has_value();
  const bool is_lost = stream->held && !send(*stream, stream->ended);
  stream->held = std::move(*chunk);
  is_lost ? interrupt(stream) : advance(stream);
}

bool SnapshotOutbox::send(Stream& stream, bool last) {
  net::SnapshotChunk chunk;
  chunk.group = stream.group;
  chunk.stream = stream.id;
  chunk.term = stream.term;
  chunk.meta = stream.source->meta();
  chunk.sequence = stream.next++;
  chunk.last = last;
  Piece piece = std::move(stream.held).value_or(Piece());
  chunk.bytes = std::move(piece.bytes);
  chunk.plain_bytes = piece.plain_bytes;
  stream.bytes += chunk.bytes.size();
  stream.progress = runtime_.now();
  stream.unacknowledged.emplace_back(std::move(chunk));
  return stream.to_repeat == 0 && transmit(stream, stream.unacknowledged.back());
}

bool SnapshotOutbox::transmit(const Stream& stream, const net::PeerMessage& chunk) {
  if (bytes_per_second_ != 0) {
    const Micros worth(std::get<net::SnapshotChunk>(chunk).bytes.size() * 1'000'000 /
                       bytes_per_second_);
    next_due_ = std::max(next_due_, runtime_.now() - kSlack) + worth;
    next_due_ = std::min(next_due_, runtime_.now() + kChunkAtLeastEvery);
  }
  return peers_.send_bulk(stream.peer, chunk);
}

void SnapshotOutbox::interrupt(const std::shared_ptr<Stream>& stream) {
  if (stream->acknowledged == 0) return end(stream, false);
  stream->interrupted_at = runtime_.now();
  stream->to_repeat = stream->unacknowledged.size();
}

void SnapshotOutbox::on_ack(raft::NodeId from, const net::SnapshotAck& ack) {
  const auto it = streams_.find(ack.stream);
  if (it == streams_.end()) return;
  const std::shared_ptr<Stream> stream = it->second;
  if (stream->peer != from || stream->group != ack.group || ack.next > stream->next) return;
  if (ack.failed && ack.no_room) ++counters_.no_room;
  if (ack.failed || ack.done) {
    end(stream, ack.done);
    return;
  }
  if (ack.next > stream->acknowledged) {
    for (; stream->acknowledged < ack.next; ++stream->acknowledged)
      stream->unacknowledged.pop_front();
    stream->to_repeat = std::min(stream->to_repeat, stream->unacknowledged.size());
    stream->interrupted_at.reset();
    stream->progress = runtime_.now();
  }
  advance(stream);
}

void SnapshotOutbox::end(const std::shared_ptr<Stream>& stream, bool ok) {
  streams_.erase(stream->id);
  ++(ok ? counters_.sent : counters_.send_failed);
  const raft::Index index = ok && stream->source ? stream->source->meta().index : 0;
  if (Replica* replica = replicas_.find(stream->group))
    replica->snapshot_sent(stream->peer, ok, index);
}

void SnapshotOutbox::peer_down(raft::NodeId peer) {
  const Streams streams = streams_;
  for (const auto& [id, stream] : streams)
    if (stream->peer == peer) interrupt(stream);
}

void SnapshotOutbox::keep_members(raft::GroupId group, const raft::Configuration& config) {
  const auto named = [&](raft::NodeId peer) {
    for (const auto* list : {&config.voters, &config.voters_outgoing, &config.learners})
      if (std::find(list->begin(), list->end(), peer) != list->end()) return true;
    return false;
  };
  const Streams streams = streams_;
  for (const auto& [id, stream] : streams)
    if (stream->group == group && !named(stream->peer)) end(stream, false);
}

void SnapshotOutbox::tick(bool disk_is_low) {
  const Streams streams = streams_;
  for (const auto& [id, stream] : streams) {
    const Replica* replica = replicas_.find(stream->group);
    const bool leads =
        replica != nullptr && replica->leads() && replica->core().term() == stream->term;
    const Micros still = runtime_.now() - stream->progress;
    // A snapshot is not worth waiting for once the log that follows it is gone.
    if (!leads || stream->grace.is_over(disk_is_low, runtime_.now(), data_) ||
        still > (disk_is_low ? kOutboxStandstill : kInterruptedStreamKept) ||
        (stream->interrupted_at && replica->core().status().start > stream->source->meta().index))
      end(stream, false);
    else if (still > kOutboxStandstill &&
             runtime_.now() - stream->interrupted_at.value_or(stream->progress) > kOutboxStandstill)
      interrupt(stream);
    else
      advance(stream);
  }
}

const SnapshotOutbox::Stream* SnapshotOutbox::find(raft::GroupId group, raft::NodeId peer) const {
  for (const auto& [id, stream] : streams_)
    if (stream->group == group && stream->peer == peer) return stream.get();
  return nullptr;
}

std::optional<raft::Index> SnapshotOutbox::pinned(raft::GroupId group, raft::NodeId peer) const {
  const Stream* const stream = find(group, peer);
  if (stream == nullptr) return std::nullopt;
  return stream->source ? stream->source->meta().index : stream->floor;
}

std::uint64_t SnapshotOutbox::bytes_sent(raft::GroupId group, raft::NodeId peer) const {
  const Stream* const stream = find(group, peer);
  return stream == nullptr ? 0 : stream->bytes;
}

std::vector<std::pair<raft::GroupId, raft::NodeId>> SnapshotOutbox::under_way() const {
  std::vector<std::pair<raft::GroupId, raft::NodeId>> all;
  for (const auto& [id, stream] : streams_) all.emplace_back(stream->group, stream->peer);
  return all;
}

}  // namespace cairn::kv
