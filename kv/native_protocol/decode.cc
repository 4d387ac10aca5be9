// Payloads to validated values; the one place of the door where kj::Exception is caught. What came
// in a frame of bounded size is read once: one segment that fills the payload, a traversal limit of
// that size, every list capped (hazard H11).
#include <capnp/message.h>
#include <kj/exception.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/message.h"
#include "kv/native_protocol/door.capnp.h"
#include "kv/native_protocol/map_intervals.h"
#include "kv/native_protocol/messages.h"

namespace cairn::kv::door {
namespace {

using kv::wire::as_view;

constexpr std::size_t kItemsMax = 10'000;
constexpr std::size_t kReplicasPerPartitionMax = 1024;
constexpr std::size_t kPhasesMax = 4096;
constexpr std::size_t kDetailBytesMax = 4096;
constexpr std::size_t kCursorBytesMax = 64u << 10;

/// `read(root)` of the payload's message; false if it is none.
template <class Root, class Read>
bool with_root(std::string_view payload, Read read) {
  try {
    kv::wire::OneSegment segment;
    if (!segment.open(payload)) return false;
    const kj::ArrayPtr<const capnp::word> words = segment.words();
    capnp::SegmentArrayMessageReader message(kj::arrayPtr(&words, 1), segment.limits());
    return read(message.getRoot<Root>());
  } catch (const kj::Exception&) {
    return false;
  }
}

template <class Data>
void take(Data from, std::string& to) {
  to.assign(as_view(from));
}

bool visible(std::string_view text) {
  for (const char c : text)
    if (c <= ' ' || c > '~') return false;
  return true;
}

bool read_map(wire::ClusterMap::Reader from, ClusterMap& to) {
  // Each list is opened once: the reader counts every word that it is asked for.
  const auto doors = from.getDoors();
  const auto partitions = from.getPartitions();
  if (doors.size() > kNodesMax || partitions.size() > kPartitionsMax) return false;
  to.epoch = from.getEpoch();
  const HashParams hash{from.getHashId(), from.getHashSeed()};
  if (partitions.size() > 0 && hash.id != kHashXxh3) return false;
  to.partition_map = PartitionMap::founding(partitions.size(), hash);
  if (from.hasOwnership() && !read_intervals(from.getOwnership(), to.partition_map)) return false;
  NodeNumber last = 0;
  for (const wire::Door::Reader door : doors) {
    const std::string_view address = as_view(door.getAddress());
    if (door.getNode() <= last || address.empty() || address.size() > kNodeAddressBytesMax ||
        !visible(address)) {
      return false;
    }
    last = door.getNode();
    to.doors.push_back({last, std::string(address)});
  }
  for (const wire::Partition::Reader partition : partitions) {
    ClusterMap::Partition& p = to.partitions.emplace_back(
        ClusterMap::Partition{partition.getLeader(), partition.getTerm(), {}});
    const auto replicas = partition.getReplicas();
    if (replicas.size() > kReplicasPerPartitionMax) return false;
    for (const std::uint64_t node : replicas) p.replicas.push_back(node);
  }
  return true;
}

bool read_item(wire::Item::Reader from, Item& to) {
  const auto key = from.getKey();
  const auto value = from.getValue();
  if (key.size() > kCommandKeyBytesMax || value.size() > kCommandValueBytesMax) return false;
  take(key, to.key);
  take(value, to.value);
  to.create_revision = from.getCreateRevision();
  to.mod_revision = from.getModRevision();
  to.version = from.getVersion();
  to.lease = from.getLease();
  to.ttl = std::chrono::milliseconds(unpack_ttl(from.getTtlMs()));
  return true;
}

// --- requests: a null result means that all is well ---------------------------------------------

Fence fence_of(wire::Fence::Reader from) {
  return {std::string(as_view(from.getName())), from.getToken()};
}

/// `from` is a Get or a Scan.
template <class Reader>
const char* read_options(Reader from, ReadOptions& to) {
  if (from.getConsistency() > static_cast<std::uint8_t>(Consistency::kBounded))
    return "no such consistency level";
  to.consistency = static_cast<Consistency>(from.getConsistency());
  to.min_revision = from.getMinRevision();
  if (!from.hasExtras()) return nullptr;
  const auto extras = from.getExtras();
  to.max_age = std::chrono::milliseconds{extras.getMaxAgeMs()};
  to.revision = extras.getRevision();
  to.by_time = extras.getByTime();
  if (extras.hasFence()) to.fence = fence_of(extras.getFence());
  return nullptr;
}

const char* read_session(wire::Session::Reader from, SessionStamp& to) {
  to = {from.getClient(), from.getSequence(), from.getAcknowledged()};
  const bool sound = to.client != 0 && to.acknowledged < to.sequence;
  return sound ? nullptr : "the session's numbers contradict each other";
}

/// The command's operations have been read.
const char* read_extras(wire::WriteExtras::Reader from, Command& to) {
  for (Operation& op : to.operations) {
    if (op.kind != Operation::Kind::kPut) continue;
    op.lease = from.getLease();
    op.ttl_ms = unpack_ttl(from.getTtlMs());
    op.keep_ttl = from.getKeepTtl();
  }
  if (from.hasFence()) to.fence = fence_of(from.getFence());
  if (from.getHasRevisions()) {
    const auto revisions = from.getRevisions();
    if (revisions.size() > kCommandRevisionsMax) return "the condition lists too many revisions";
    RevisionSet& set = to.condition.revision_in.emplace();
    set.all_but = from.getAllButRevisions();
    for (const std::uint64_t revision : revisions) set.revisions.push_back(revision);
  }
  const auto requirements = from.getRequirements();
  if (requirements.size() > kCommandOperationsMax) return "the batch has too many conditions";
  for (const wire::Requirement::Reader one : requirements)
    to.requirements.push_back({std::string(as_view(one.getKey())), one.getRevision()});
  return nullptr;
}

const char* read_write(wire::Write::Reader from, Command& to) {
  to.kind = CommandKind::kWrite;
  to.condition = {from.getIfAbsent(), from.getIfRevision()};
  to.return_previous = from.getReturnPrevious();
  take(from.getIdempotencyKey(), to.idempotency_key);
  if (from.hasSession()) {
    if (const char* refused = read_session(from.getSession(), to.session)) return refused;
  }
  const auto operations = from.getOperations();
  if (operations.size() > kCommandOperationsMax) return "the batch has too many operations";
  to.operations.reserve(std::min<std::size_t>(operations.size(), 64));
  for (const wire::Operation::Reader op : operations) {
    Operation& o = to.operations.emplace_back();
    take(op.getKey(), o.key);
    switch (op.which()) {
      case wire::Operation::PUT:
        take(op.getPut(), o.value);
        continue;
      case wire::Operation::REMOVE:
        o.kind = Operation::Kind::kRemove;
        continue;
      case wire::Operation::NONE:
        break;
    }
    return "an operation says nothing";
  }
  return from.hasExtras() ? read_extras(from.getExtras(), to) : nullptr;
}

const char* read_get(wire::Get::Reader from, Get& to) {
  take(from.getKey(), to.key);
  return read_options(from, to.read);
}

const char* read_scan(wire::Scan::Reader from, ScanOptions& to) {
  const auto prefix = from.getPrefix();
  const auto start = from.getStart();
  const auto end = from.getEnd();
  const auto cursor = from.getCursor();
  if (prefix.size() > kCommandKeyBytesMax || start.size() > kCommandKeyBytesMax ||
      end.size() > kCommandKeyBytesMax || cursor.size() > kCursorBytesMax) {
    return "the start or the end of the range is too long";
  }
  take(prefix, to.prefix);
  take(start, to.start);
  take(end, to.end);
  take(cursor, to.cursor);
  take(from.getDelimiter(), to.delimiter);
  to.limit = from.getLimit();
  to.reverse = from.getReverse();
  to.keys_only = from.getKeysOnly();
  to.count_only = from.getCountOnly();
  return read_options(from, to.read);
}

const char* read_remove_prefix(wire::RemovePrefix::Reader from, RemovePrefix& to) {
  const auto cursor = from.getCursor();
  if (cursor.size() > kCursorBytesMax) return "the cursor is too long";
  take(from.getPrefix(), to.prefix);
  take(cursor, to.options.cursor);
  take(from.getIdempotencyKey(), to.options.idempotency_key);
  to.options.limit = from.getLimit();
  take(from.getStart(), to.options.start);
  take(from.getEnd(), to.options.end);
  if (from.hasFence()) to.options.fence = fence_of(from.getFence());
  return nullptr;
}

const char* read_coded(wire::Coded::Reader from, Coded& to) {
  take(from.getBytes(), to.bytes);
  return from.hasSession() ? read_session(from.getSession(), to.session) : nullptr;
}

const char* read_request(wire::Request::Reader from, Request& to) {
  switch (from.which()) {
    case wire::Request::WRITE:
      return read_write(from.getWrite(), to.body.emplace<Command>());
    case wire::Request::GET:
      return read_get(from.getGet(), to.body.emplace<Get>());
    case wire::Request::SCAN:
      return read_scan(from.getScan(), to.body.emplace<ScanOptions>());
    case wire::Request::OPEN_SESSION: {
      const auto open = from.getOpenSession();
      to.body = OpenSession{open.getPartition(), open.getClient()};
      return open.getClient() == 0 ? "a session needs a number" : nullptr;
    }
    case wire::Request::REMOVE_PREFIX:
      return read_remove_prefix(from.getRemovePrefix(), to.body.emplace<RemovePrefix>());
    case wire::Request::CODED:
      return read_coded(from.getCoded(), to.body.emplace<Coded>());
    case wire::Request::CANCEL:
      to.body = Cancel{from.getCancel()};
      return nullptr;
    case wire::Request::PING:
      to.body = Ping{};
      return nullptr;
    case wire::Request::NONE:
      break;
  }
  return "no such request";
}

// --- answers -----------------------------------------------------------------------------------

bool read_failure(wire::Failure::Reader from, Failure& to) {
  const auto detail = from.getDetail();
  if (from.getCode() < static_cast<int>(Errc::kBadRequest) ||
      from.getCode() > static_cast<int>(kErrcLast) ||
      from.getCommitted() > static_cast<int>(Committed::kPartial) ||
      detail.size() > kDetailBytesMax) {
    return false;
  }
  to.error.code = static_cast<Errc>(from.getCode());
  to.error.committed = static_cast<Committed>(from.getCommitted());
  to.error.retry_after_ms = from.getRetryAfterMs();
  to.error.revision = from.getRevision();
  to.error.applied = from.getApplied();
  to.error.replayed = from.getReplayed();
  take(detail, to.error.detail);
  to.session_unknown = from.getSessionUnknown();
  to.unrecorded = from.getUnrecorded();
  to.leader = from.getLeader();
  return true;
}

bool read_written(wire::Written::Reader from, Written& to) {
  to.revision = from.getRevision();
  to.version = from.getVersion();
  to.deleted = from.getDeleted();
  to.created = from.getCreated();
  to.replayed = from.getReplayed();
  return !from.hasPrevious() || read_item(from.getPrevious(), to.previous.emplace());
}

/// `from` is a Found or a Page.
template <class Reader>
bool read_served(Reader from, Served& to) {
  if (from.getPath() > static_cast<std::uint8_t>(ReadPath::kHistory)) return false;
  to.path = static_cast<ReadPath>(from.getPath());
  if (from.getAgeMs() >= 0) to.age = std::chrono::milliseconds{from.getAgeMs()};
  return true;
}

bool read_found(wire::Found::Reader from, ReadResult& to) {
  if (!read_served(from, to.served)) return false;
  to.revision = from.getRevision();
  return !from.hasItem() || read_item(from.getItem(), to.item.emplace());
}

bool read_page(wire::Page::Reader from, ScanResult& to) {
  const auto items = from.getItems();
  const auto next = from.getNext();
  if (items.size() > kItemsMax || next.size() > kCursorBytesMax) return false;
  for (const wire::Item::Reader item : items)
    if (!read_item(item, to.items.emplace_back())) return false;
  const auto prefixes = from.getPrefixes();
  if (prefixes.size() > kItemsMax) return false;
  for (const capnp::Data::Reader folder : prefixes) take(folder, to.prefixes.emplace_back());
  if (from.getMore()) take(next, to.next.emplace());
  to.count = from.getCount();
  to.filtered = from.getFiltered();
  to.revision = from.getRevision();
  return read_served(from, to.served);
}

bool read_prefix_removed(wire::PrefixRemoved::Reader from, RemovePrefixResult& to) {
  const auto next = from.getNext();
  if (next.size() > kCursorBytesMax) return false;
  if (from.getMore()) take(next, to.next.emplace());
  to.deleted = from.getDeleted();
  to.revision = from.getRevision();
  to.replayed = from.getReplayed();
  return true;
}

bool read_timing(wire::Timing::Reader from, TimingPtr& to) {
  const auto phases = from.getPhases();
  if (phases.size() > kPhasesMax) return false;
  Timing timing{.total = std::chrono::microseconds{from.getTotalUs()}};
  for (const wire::Phase::Reader phase : phases) {
    timing.phases.push_back({std::string(as_view(phase.getName())),
                             std::chrono::microseconds{phase.getDurationUs()},
                             std::string(as_view(phase.getDetail()))});
  }
  to = std::make_shared<const Timing>(std::move(timing));
  return true;
}

bool read_reply(wire::Answer::Reader from, Reply& to) {
  to.id = from.getId();
  if (from.hasTiming() && !read_timing(from.getTiming(), to.timing)) return false;
  switch (from.which()) {
    case wire::Answer::FAILURE:
      return read_failure(from.getFailure(), to.body.emplace<Failure>());
    case wire::Answer::WRITTEN:
      return read_written(from.getWritten(), to.body.emplace<Written>());
    case wire::Answer::ITEM:
      return read_found(from.getItem(), to.body.emplace<ReadResult>());
    case wire::Answer::PAGE:
      return read_page(from.getPage(), to.body.emplace<ScanResult>());
    case wire::Answer::OPENED:
      to.body = Opened{};
      return true;
    case wire::Answer::PREFIX_REMOVED:
      return read_prefix_removed(from.getPrefixRemoved(), to.body.emplace<RemovePrefixResult>());
    case wire::Answer::CODED:
      take(from.getCoded(), to.body.emplace<Coded>().bytes);
      return true;
    case wire::Answer::PONG:
      to.body = Ping{};
      return true;
    case wire::Answer::NONE:
      break;
  }
  return false;
}

}  // namespace

std::optional<ClientHello> decode_client_hello(std::string_view payload) {
  ClientHello hello;
  const bool ok = with_root<wire::ClientHello>(payload, [&](wire::ClientHello::Reader from) {
    hello = {from.getProtocolMin(), from.getProtocolMax(), from.getFrameBytesMax()};
    const auto token = from.getToken();
    if (token.size() > kTokenBytesMax) return false;
    hello.token = std::string_view(reinterpret_cast<const char*>(token.begin()), token.size());
    return hello.protocol_min != 0 && hello.protocol_min <= hello.protocol_max;
  });
  return ok ? std::optional(hello) : std::nullopt;
}

std::optional<ServerHello> decode_server_hello(std::string_view payload) {
  ServerHello hello;
  const bool ok = with_root<wire::ServerHello>(payload, [&](wire::ServerHello::Reader from) {
    hello.protocol = from.getProtocol();
    hello.frame_bytes_max = from.getFrameBytesMax();
    hello.in_flight_max = from.getInFlightMax();
    hello.bytes_in_flight_max = from.getBytesInFlightMax();
    hello.idle_timeout_ms = from.getIdleTimeoutMs();
    if (Failure refusal; from.hasRefusal()) {
      if (!read_failure(from.getRefusal(), refusal)) return false;
      hello.refusal = std::move(refusal.error);
    }
    return hello.in_flight_max > 0 && hello.bytes_in_flight_max > 0 &&
           hello.frame_bytes_max > net::kFrameHeaderBytes && read_map(from.getMap(), hello.map);
  });
  return ok ? std::optional(std::move(hello)) : std::nullopt;
}

std::optional<ClusterMap> decode_cluster_map(std::string_view payload) {
  ClusterMap map;
  const bool ok = with_root<wire::ClusterMap>(
      payload, [&](wire::ClusterMap::Reader from) { return read_map(from, map); });
  return ok ? std::optional(std::move(map)) : std::nullopt;
}

std::optional<Goodbye> decode_goodbye(std::string_view payload) {
  Goodbye goodbye;
  const bool ok = with_root<wire::Goodbye>(payload, [&](wire::Goodbye::Reader from) {
    if (from.getReason() == 0 || from.getReason() > static_cast<int>(kReasonLast)) return false;
    goodbye = {static_cast<Reason>(from.getReason()), from.getRetryAfterMs(), from.getProtocolMin(),
               from.getProtocolMax()};
    return true;
  });
  return ok ? std::optional(goodbye) : std::nullopt;
}

bool decode_request(std::string_view payload, Request& to, const char*& refused) {
  return with_root<wire::Request>(payload, [&](wire::Request::Reader from) {
    to.id = from.getId();
    to.deadline_ms = from.getDeadlineMs();
    to.explain = from.getExplain();
    to.min_revision = from.getMinRevision();
    refused = read_request(from, to);
    to.trace = {};
    if (from.hasTraceparent()) {
      to.trace = TraceParent::parse(as_view(from.getTraceparent())).value_or(TraceParent());
      if (to.trace.empty()) refused = "the traceparent is malformed";
    }
    return true;
  });
}

bool decode_reply(std::string_view payload, Reply& to) {
  return with_root<wire::Answer>(payload,
                                 [&](wire::Answer::Reader from) { return read_reply(from, to); });
}

const char* name(Reason reason) {
  switch (reason) {
    case Reason::kGarbage:
      return "garbage";
    case Reason::kTooLarge:
      return "too_large";
    case Reason::kProtocol:
      return "protocol";
    case Reason::kForeignCluster:
      return "foreign_cluster";
    case Reason::kBusy:
      return "busy";
    case Reason::kTimeout:
      return "timeout";
    case Reason::kIdle:
      return "idle";
    case Reason::kStopping:
      return "stopping";
    case Reason::kOverflow:
      return "overflow";
  }
  return "unknown";
}

}  // namespace cairn::kv::door
