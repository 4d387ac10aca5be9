// Values to frames: sized exactly, then built in place in the bytes that will be sent.
#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "kv/native_protocol/door.capnp.h"
#include "kv/native_protocol/map_intervals.h"
#include "kv/native_protocol/messages.h"
#include "net/wire/frame_builder.h"

namespace cairn::kv::door {
namespace {

using net::as_data;
using net::list_words;
using net::root_words;
using net::words_of;

net::Envelope envelope_of(const Envelope& e) {
  return {e.cluster_id, e.from, e.to};
}

template <class Builder, class Set>
void set_bytes(const std::string& bytes, Builder& to, Set set) {
  if (!bytes.empty()) (to.*set)(as_data(bytes));
}

bool has_extras(const Command& command) {
  return command.condition.revision_in || is_extended(command);
}

bool has_extras(const ReadOptions& read) {
  return read.max_age.count() != 0 || read.revision != 0 || read.fence;
}

// --- sizes -------------------------------------------------------------------------------------

std::size_t words(const ClusterMap& m) {
  std::size_t n = capnp::sizeInWords<wire::ClusterMap>() + list_words<wire::Door>(m.doors.size()) +
                  list_words<wire::Partition>(m.partitions.size());
  for (const ClusterMap::Door& door : m.doors) n += words_of(door.address.size());
  for (const ClusterMap::Partition& p : m.partitions) n += p.replicas.size();
  if (const std::size_t intervals = intervals_to_tell(m.partition_map))
    n += capnp::sizeInWords<wire::Ownership>() + list_words<wire::Interval>(intervals);
  return n;
}

std::size_t item_words(const Item& item) {
  return capnp::sizeInWords<wire::Item>() + words_of(item.key.size()) + words_of(item.value.size());
}

std::size_t words(const std::optional<Fence>& fence) {
  return fence ? capnp::sizeInWords<wire::Fence>() + words_of(fence->name.size()) : 0;
}

std::size_t words(const SessionStamp& session) {
  return session.client != 0 ? capnp::sizeInWords<wire::Session>() : 0;
}

std::size_t words(const TimingPtr& timing) {
  if (!timing) return 0;
  std::size_t n =
      capnp::sizeInWords<wire::Timing>() + list_words<wire::Phase>(timing->phases.size());
  for (const Phase& p : timing->phases) n += words_of(p.name.size()) + words_of(p.detail.size());
  return n;
}

std::size_t extra_words(const Command& c) {
  if (!has_extras(c)) return 0;
  std::size_t n = capnp::sizeInWords<wire::WriteExtras>() + words(c.fence) +
                  list_words<wire::Requirement>(c.requirements.size());
  for (const auto& requirement : c.requirements) n += words_of(requirement.key.size());
  return n + (c.condition.revision_in ? c.condition.revision_in->revisions.size() : 0);
}

std::size_t extra_words(const ReadOptions& read) {
  return has_extras(read) ? capnp::sizeInWords<wire::ReadExtras>() + words(read.fence) : 0;
}

std::size_t body_words(const Command& c) {
  std::size_t n = capnp::sizeInWords<wire::Write>() + words_of(c.idempotency_key.size()) +
                  list_words<wire::Operation>(c.operations.size());
  n += words(c.session) + extra_words(c);
  for (const Operation& op : c.operations) {
    n += words_of(op.key.size());
    if (op.kind == Operation::Kind::kPut) n += words_of(op.value.size());
  }
  return n;
}
std::size_t body_words(const Get& get) {
  return capnp::sizeInWords<wire::Get>() + words_of(get.key.size()) + extra_words(get.read);
}
std::size_t body_words(const ScanOptions& s) {
  return capnp::sizeInWords<wire::Scan>() + words_of(s.prefix.size()) + words_of(s.start.size()) +
         words_of(s.end.size()) + words_of(s.cursor.size()) + words_of(s.delimiter.size()) +
         extra_words(s.read);
}
std::size_t body_words(const OpenSession&) {
  return capnp::sizeInWords<wire::OpenSession>();
}
std::size_t body_words(const RemovePrefix& r) {
  return capnp::sizeInWords<wire::RemovePrefix>() + words_of(r.prefix.size()) +
         words_of(r.options.cursor.size()) + words_of(r.options.idempotency_key.size()) +
         words(r.options.fence) + words_of(r.options.start.size()) + words_of(r.options.end.size());
}
std::size_t body_words(const Coded& coded) {
  return words_of(coded.bytes.size());
}
std::size_t body_words(const Cancel&) {
  return 0;
}
std::size_t body_words(const Ping&) {
  return 0;
}

std::size_t body_words(const RemovePrefixResult& r) {
  return capnp::sizeInWords<wire::PrefixRemoved>() + (r.next ? words_of(r.next->size()) : 0);
}
std::size_t body_words(const Failure& f) {
  return capnp::sizeInWords<wire::Failure>() + words_of(f.error.detail.size());
}
std::size_t body_words(const Written& w) {
  return capnp::sizeInWords<wire::Written>() + (w.previous ? item_words(*w.previous) : 0);
}
std::size_t body_words(const ReadResult& r) {
  return capnp::sizeInWords<wire::Found>() + (r.item ? item_words(*r.item) : 0);
}
std::size_t body_words(const ScanResult& s) {
  std::size_t n = capnp::sizeInWords<wire::Page>() + (s.next ? words_of(s.next->size()) : 0) +
                  list_words<wire::Item>(s.items.size());
  for (const std::string& folder : s.prefixes) n += 1 + words_of(folder.size());
  for (const Item& item : s.items) n += words_of(item.key.size()) + words_of(item.value.size());
  return n;
}
std::size_t body_words(const Opened&) {
  return 0;
}

template <class Body>
std::size_t visit_words(const Body& body) {
  return std::visit([](const auto& b) { return body_words(b); }, body);
}

std::size_t words(const Request& request) {
  std::size_t n = root_words<wire::Request>() + visit_words(request.body);
  if (!request.trace.empty()) n += net::words_of(request.trace.text().size());
  const auto* coded = std::get_if<Coded>(&request.body);
  return coded ? n + capnp::sizeInWords<wire::Coded>() + words(coded->session) : n;
}

std::size_t words(const Reply& reply) {
  return root_words<wire::Answer>() + visit_words(reply.body) + words(reply.timing);
}

// --- filling -----------------------------------------------------------------------------------

void fill(const ClusterMap& m, wire::ClusterMap::Builder to) {
  to.setEpoch(m.epoch);
  to.setHashId(m.partition_map.hash().id);
  to.setHashSeed(m.partition_map.hash().seed);
  if (intervals_to_tell(m.partition_map) > 0) fill_intervals(m.partition_map, to.initOwnership());
  if (!m.doors.empty()) {
    auto doors = to.initDoors(static_cast<capnp::uint>(m.doors.size()));
    for (capnp::uint i = 0; i < doors.size(); ++i) {
      auto door = doors[i];
      door.setNode(m.doors[i].node);
      set_bytes(m.doors[i].address, door, &wire::Door::Builder::setAddress);
    }
  }
  if (m.partitions.empty()) return;
  auto partitions = to.initPartitions(static_cast<capnp::uint>(m.partitions.size()));
  for (capnp::uint i = 0; i < partitions.size(); ++i) {
    const ClusterMap::Partition& from = m.partitions[i];
    auto partition = partitions[i];
    partition.setLeader(from.leader);
    partition.setTerm(from.term);
    if (from.replicas.empty()) continue;
    auto replicas = partition.initReplicas(static_cast<capnp::uint>(from.replicas.size()));
    for (capnp::uint n = 0; n < replicas.size(); ++n) replicas.set(n, from.replicas[n]);
  }
}

void fill(const Item& from, wire::Item::Builder to) {
  set_bytes(from.key, to, &wire::Item::Builder::setKey);
  set_bytes(from.value, to, &wire::Item::Builder::setValue);
  to.setCreateRevision(from.create_revision);
  to.setModRevision(from.mod_revision);
  to.setVersion(from.version);
  to.setLease(from.lease);
  to.setTtlMs(pack_ttl(ttl_ms_of(from.ttl)));
}

void fill(const Fence& from, wire::Fence::Builder to) {
  set_bytes(from.name, to, &wire::Fence::Builder::setName);
  to.setToken(from.token);
}

void fill(const SessionStamp& from, wire::Session::Builder to) {
  to.setClient(from.client);
  to.setSequence(from.sequence);
  to.setAcknowledged(from.acknowledged);
}

void fill(const Command& from, wire::WriteExtras::Builder to) {
  const auto put =
      std::find_if(from.operations.begin(), from.operations.end(),
                   [](const Operation& op) { return op.kind == Operation::Kind::kPut; });
  if (put != from.operations.end()) {
    to.setLease(put->lease);
    to.setTtlMs(pack_ttl(put->ttl_ms));
    to.setKeepTtl(put->keep_ttl);
  }
  if (from.fence) fill(*from.fence, to.initFence());
  if (const auto& set = from.condition.revision_in) {
    to.setHasRevisions(true);
    to.setAllButRevisions(set->all_but);
    if (!set->revisions.empty())
      to.setRevisions(kj::arrayPtr(set->revisions.data(), set->revisions.size()));
  }
  if (from.requirements.empty()) return;
  auto requirements = to.initRequirements(static_cast<capnp::uint>(from.requirements.size()));
  for (capnp::uint i = 0; i < requirements.size(); ++i) {
    auto requirement = requirements[i];
    set_bytes(from.requirements[i].key, requirement, &wire::Requirement::Builder::setKey);
    requirement.setRevision(from.requirements[i].revision);
  }
}

/// `to` is a Get or a Scan.
template <class Builder>
void fill_read(const ReadOptions& from, Builder to) {
  to.setConsistency(static_cast<std::uint8_t>(from.consistency));
  to.setMinRevision(from.min_revision);
  if (!has_extras(from)) return;
  auto extras = to.initExtras();
  extras.setMaxAgeMs(from.max_age.count());
  extras.setRevision(from.revision);
  extras.setByTime(from.by_time);
  if (from.fence) fill(*from.fence, extras.initFence());
}

/// `to` is a Found or a Page.
template <class Builder>
void fill_served(const Served& from, Builder to) {
  to.setPath(static_cast<std::uint8_t>(from.path));
  if (from.age) to.setAgeMs(from.age->count());
}

void fill(const Timing& from, wire::Timing::Builder to) {
  to.setTotalUs(from.total.count());
  if (from.phases.empty()) return;
  auto phases = to.initPhases(static_cast<capnp::uint>(from.phases.size()));
  for (capnp::uint i = 0; i < phases.size(); ++i) {
    auto phase = phases[i];
    set_bytes(from.phases[i].name, phase, &wire::Phase::Builder::setName);
    set_bytes(from.phases[i].detail, phase, &wire::Phase::Builder::setDetail);
    phase.setDurationUs(from.phases[i].duration.count());
  }
}

struct BodyOfRequest {
  wire::Request::Builder to;

  void operator()(const Command& c) {
    auto w = to.initWrite();
    w.setIfRevision(c.condition.if_revision);
    w.setIfAbsent(c.condition.if_absent);
    w.setReturnPrevious(c.return_previous);
    set_bytes(c.idempotency_key, w, &wire::Write::Builder::setIdempotencyKey);
    if (c.session.client != 0) fill(c.session, w.initSession());
    if (has_extras(c)) fill(c, w.initExtras());
    if (c.operations.empty()) return;
    auto operations = w.initOperations(static_cast<capnp::uint>(c.operations.size()));
    for (capnp::uint i = 0; i < operations.size(); ++i) {
      const Operation& from = c.operations[i];
      auto op = operations[i];
      set_bytes(from.key, op, &wire::Operation::Builder::setKey);
      if (from.kind == Operation::Kind::kRemove)
        op.setRemove();
      else
        op.setPut(as_data(from.value));
    }
  }
  void operator()(const Get& from) {
    auto get = to.initGet();
    set_bytes(from.key, get, &wire::Get::Builder::setKey);
    fill_read(from.read, get);
  }
  void operator()(const ScanOptions& from) {
    auto scan = to.initScan();
    set_bytes(from.prefix, scan, &wire::Scan::Builder::setPrefix);
    set_bytes(from.start, scan, &wire::Scan::Builder::setStart);
    set_bytes(from.end, scan, &wire::Scan::Builder::setEnd);
    set_bytes(from.cursor, scan, &wire::Scan::Builder::setCursor);
    set_bytes(from.delimiter, scan, &wire::Scan::Builder::setDelimiter);
    scan.setLimit(from.limit);
    scan.setReverse(from.reverse);
    scan.setKeysOnly(from.keys_only);
    scan.setCountOnly(from.count_only);
    fill_read(from.read, scan);
  }
  void operator()(const OpenSession& from) {
    auto open = to.initOpenSession();
    open.setPartition(from.partition);
    open.setClient(from.client);
  }
  void operator()(const RemovePrefix& from) {
    auto step = to.initRemovePrefix();
    set_bytes(from.prefix, step, &wire::RemovePrefix::Builder::setPrefix);
    set_bytes(from.options.cursor, step, &wire::RemovePrefix::Builder::setCursor);
    set_bytes(from.options.idempotency_key, step, &wire::RemovePrefix::Builder::setIdempotencyKey);
    step.setLimit(from.options.limit);
    set_bytes(from.options.start, step, &wire::RemovePrefix::Builder::setStart);
    set_bytes(from.options.end, step, &wire::RemovePrefix::Builder::setEnd);
    if (from.options.fence) fill(*from.options.fence, step.initFence());
  }
  void operator()(const Coded& from) {
    auto coded = to.initCoded();
    set_bytes(from.bytes, coded, &wire::Coded::Builder::setBytes);
    if (from.session.client != 0) fill(from.session, coded.initSession());
  }
  void operator()(const Cancel& from) { to.setCancel(from.request); }
  void operator()(const Ping&) { to.setPing(); }
};

void fill(const Failure& from, wire::Failure::Builder failure) {
  failure.setCode(static_cast<std::uint16_t>(from.error.code));
  failure.setCommitted(static_cast<std::uint8_t>(from.error.committed));
  failure.setSessionUnknown(from.session_unknown);
  failure.setUnrecorded(from.unrecorded);
  failure.setRetryAfterMs(from.error.retry_after_ms);
  failure.setRevision(from.error.revision);
  failure.setLeader(from.leader);
  failure.setApplied(from.error.applied);
  failure.setReplayed(from.error.replayed);
  set_bytes(from.error.detail, failure, &wire::Failure::Builder::setDetail);
}

struct BodyOfReply {
  wire::Answer::Builder to;

  void operator()(const Failure& from) { fill(from, to.initFailure()); }
  void operator()(const Written& from) {
    auto written = to.initWritten();
    written.setRevision(from.revision);
    written.setVersion(from.version);
    written.setDeleted(from.deleted);
    written.setCreated(from.created);
    written.setReplayed(from.replayed);
    if (from.previous) fill(*from.previous, written.initPrevious());
  }
  void operator()(const ReadResult& from) {
    auto found = to.initItem();
    found.setRevision(from.revision);
    fill_served(from.served, found);
    if (from.item) fill(*from.item, found.initItem());
  }
  void operator()(const ScanResult& from) {
    auto page = to.initPage();
    page.setCount(from.count);
    page.setFiltered(from.filtered);
    page.setRevision(from.revision);
    fill_served(from.served, page);
    page.setMore(from.next.has_value());
    if (from.next) set_bytes(*from.next, page, &wire::Page::Builder::setNext);
    if (!from.prefixes.empty()) {
      auto prefixes = page.initPrefixes(static_cast<capnp::uint>(from.prefixes.size()));
      for (capnp::uint i = 0; i < prefixes.size(); ++i)
        prefixes.set(i, kj::arrayPtr(from.prefixes[i].data(), from.prefixes[i].size()).asBytes());
    }
    if (from.items.empty()) return;
    auto items = page.initItems(static_cast<capnp::uint>(from.items.size()));
    for (capnp::uint i = 0; i < items.size(); ++i) fill(from.items[i], items[i]);
  }
  void operator()(const Opened&) { to.setOpened(); }
  void operator()(const RemovePrefixResult& from) {
    auto removed = to.initPrefixRemoved();
    removed.setDeleted(from.deleted);
    removed.setRevision(from.revision);
    removed.setReplayed(from.replayed);
    removed.setMore(from.next.has_value());
    if (from.next) set_bytes(*from.next, removed, &wire::PrefixRemoved::Builder::setNext);
  }
  void operator()(const Coded& from) { to.setCoded(as_data(from.bytes)); }
  void operator()(const Ping&) { to.setPong(); }
};

}  // namespace

void encode(const ClientHello& hello, const Envelope& envelope, std::string& out) {
  const std::string_view token = hello.token.reveal();
  const std::size_t size = root_words<wire::ClientHello>() + words_of(token.size());
  net::append_frame<wire::ClientHello>(net::FrameType::kClientHello, envelope_of(envelope), size,
                                       out, [&](auto root) {
                                         if (!token.empty()) root.setToken(as_data(token));
                                         root.setProtocolMin(hello.protocol_min);
                                         root.setProtocolMax(hello.protocol_max);
                                         root.setFrameBytesMax(hello.frame_bytes_max);
                                       });
}

void encode(const ServerHello& hello, const Envelope& envelope, std::string& out) {
  const std::size_t size = root_words<wire::ServerHello>() + words(hello.map) +
                           (hello.refusal ? body_words(Failure{*hello.refusal}) : 0);
  net::append_frame<wire::ServerHello>(net::FrameType::kServerHello, envelope_of(envelope), size,
                                       out, [&](auto root) {
                                         root.setProtocol(hello.protocol);
                                         root.setFrameBytesMax(hello.frame_bytes_max);
                                         root.setInFlightMax(hello.in_flight_max);
                                         root.setBytesInFlightMax(hello.bytes_in_flight_max);
                                         root.setIdleTimeoutMs(hello.idle_timeout_ms);
                                         fill(hello.map, root.initMap());
                                         if (hello.refusal)
                                           fill(Failure{*hello.refusal}, root.initRefusal());
                                       });
}

void encode(const ClusterMap& map, const Envelope& envelope, std::string& out) {
  net::append_frame<wire::ClusterMap>(net::FrameType::kClusterMap, envelope_of(envelope),
                                      1 + words(map), out, [&](auto root) { fill(map, root); });
}

void encode(const Goodbye& goodbye, const Envelope& envelope, std::string& out) {
  net::append_frame<wire::Goodbye>(net::FrameType::kGoodbye, envelope_of(envelope),
                                   root_words<wire::Goodbye>(), out, [&](auto root) {
                                     root.setReason(static_cast<std::uint16_t>(goodbye.reason));
                                     root.setRetryAfterMs(goodbye.retry_after_ms);
                                     root.setProtocolMin(goodbye.protocol_min);
                                     root.setProtocolMax(goodbye.protocol_max);
                                   });
}

void encode(const Request& request, const Envelope& envelope, std::string& out) {
  const std::size_t size = words(request);
  net::append_frame<wire::Request>(net::FrameType::kClientRequest, envelope_of(envelope), size, out,
                                   [&](auto root) {
                                     root.setId(request.id);
                                     root.setDeadlineMs(request.deadline_ms);
                                     root.setExplain(request.explain);
                                     root.setMinRevision(request.min_revision);
                                     if (!request.trace.empty())
                                       root.setTraceparent(as_data(request.trace.text()));
                                     std::visit(BodyOfRequest{root}, request.body);
                                   });
}

void encode(const Reply& reply, const Envelope& envelope, std::string& out) {
  const std::size_t size = words(reply);
  net::append_frame<wire::Answer>(net::FrameType::kClientAnswer, envelope_of(envelope), size, out,
                                  [&](auto root) {
                                    root.setId(reply.id);
                                    if (reply.timing) fill(*reply.timing, root.initTiming());
                                    std::visit(BodyOfReply{root}, reply.body);
                                  });
}

std::size_t frame_bytes(const Request& request) {
  return net::frame_bytes_of(words(request));
}

std::size_t frame_bytes(const Reply& reply) {
  return net::frame_bytes_of(words(reply));
}

const ReadOptions* read_options_of(const Request& request) {
  if (const auto* get = std::get_if<Get>(&request.body)) return &get->read;
  const auto* scan = std::get_if<ScanOptions>(&request.body);
  return scan != nullptr ? &scan->read : nullptr;
}

ReadOptions* read_options_of(Request& request) {
  return const_cast<ReadOptions*>(read_options_of(std::as_const(request)));
}

}  // namespace cairn::kv::door
