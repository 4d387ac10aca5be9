#include "kv/node/replica/rpc/rpc.h"

#include <capnp/message.h>
#include <capnp/serialize.h>
#include <kj/exception.h>
#include <kj/io.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>
#include <limits>
#include <type_traits>

#include "kv/command/codec/lifetime_word.h"
#include "kv/command/codec/message.h"
#include "kv/command/codec/moved.h"
#include "kv/command/util/bytes.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/replica/rpc/rpc.capnp.h"

namespace cairn::kv {
namespace {

/// Of a message's first segment, which is zeroed: most messages are small.
constexpr unsigned kFirstWords = 64;

kj::ArrayPtr<const kj::byte> data_of(std::string_view s) {
  return {reinterpret_cast<const kj::byte*>(s.data()), s.size()};
}

std::string_view view_of(capnp::Data::Reader d) {
  return {reinterpret_cast<const char*>(d.begin()), d.size()};
}

std::string string_of(capnp::Data::Reader d) {
  return std::string(view_of(d));
}

std::string flatten(capnp::MessageBuilder& message) {
  std::string bytes(capnp::computeSerializedSizeInWords(message) * sizeof(capnp::word), '\0');
  kj::ArrayOutputStream out(kj::arrayPtr(bytes.data(), bytes.size()).asBytes());
  capnp::writeMessage(out, message);
  return bytes;
}

/// Runs `read` on the message in `bytes`; nullopt if it is none. The bytes came in a checksummed
/// frame of bounded size; the segment table is checked before Cap'n Proto sees it (hazard H11).
template <class Read>
auto with_message(std::string_view bytes, Read read)
    -> decltype(read(std::declval<capnp::MessageReader&>())) {
  constexpr std::uint32_t kSegmentsMax = 64;
  std::uint32_t segments_minus_one = 0;
  if (bytes.size() < 8 || bytes.size() % sizeof(capnp::word) != 0) return std::nullopt;
  std::memcpy(&segments_minus_one, bytes.data(), sizeof segments_minus_one);
  if (segments_minus_one >= kSegmentsMax) return std::nullopt;
  const std::size_t words = bytes.size() / sizeof(capnp::word);
  kj::ArrayPtr<const capnp::word> aligned(reinterpret_cast<const capnp::word*>(bytes.data()),
                                          words);
  kj::Array<capnp::word> copy;
  if (reinterpret_cast<std::uintptr_t>(bytes.data()) % alignof(capnp::word) != 0) {
    copy = kj::heapArray<capnp::word>(words);
    std::memcpy(copy.begin(), bytes.data(), bytes.size());
    aligned = copy;
  }
  capnp::ReaderOptions limits;
  limits.traversalLimitInWords = words * 2 + 1024;
  limits.nestingLimit = 8;
  try {
    capnp::FlatArrayMessageReader reader(aligned, limits);
    return read(static_cast<capnp::MessageReader&>(reader));
  } catch (const kj::Exception&) {
    return std::nullopt;
  }
}

template <class AnyItem>  // or what a page holds
void write_item(const AnyItem& from, wire::Item::Builder to) {
  to.setKey(data_of(from.key));
  to.setValue(data_of(from.value));
  to.setCreateRevision(from.create_revision);
  to.setModRevision(from.mod_revision);
  to.setVersion(from.version);
  if constexpr (std::is_same_v<AnyItem, Item>)
    to.setLease(lifetime_word(from));
  else
    to.setLease(from.lease);
}

Item read_item(wire::Item::Reader from) {
  Item to;
  to.key = string_of(from.getKey());
  to.value = string_of(from.getValue());
  to.create_revision = from.getCreateRevision();
  to.mod_revision = from.getModRevision();
  to.version = from.getVersion();
  set_lifetime(to, from.getLease());
  return to;
}

template <class Builder>  // of a read or a scan
void write_freshness(const Freshness& from, Builder to) {
  to.setEventual(from.eventual);
  to.setMinRevision(from.min_revision);
  to.setLease(from.lease);
  to.setMaxAgeMs(static_cast<std::uint64_t>(from.max_age.count()));
  to.setRevision(from.revision);
  to.setByTime(from.by_time);
}

template <class Reader>
Freshness read_freshness(Reader from) {
  const std::chrono::milliseconds max_age(static_cast<std::int64_t>(from.getMaxAgeMs()));
  return {from.getEventual(), from.getMinRevision(), from.getLease(), max_age,
          from.getRevision(), from.getByTime()};
}

void write_served(const Served& from, wire::Reply::Builder to) {
  to.setServedBy(static_cast<std::uint8_t>(static_cast<int>(from.path) + 1));
  if (!from.age || from.age->count() > std::numeric_limits<std::uint32_t>::max()) return;
  to.setAgeKnown(true);
  to.setAgeMs(static_cast<std::uint32_t>(from.age->count()));
}

bool is_read_path(int number) {
  return number >= 0 && number <= static_cast<int>(ReadPath::kHistory);
}

Served read_served(wire::Reply::Reader from) {
  if (!is_read_path(from.getServedBy() - 1)) return {ReadPath::kLocal};
  Served to{static_cast<ReadPath>(from.getServedBy() - 1)};
  if (from.getAgeKnown()) to.age = std::chrono::milliseconds(from.getAgeMs());
  return to;
}

template <class Builder>  // of a reply or a joined answer
void write_spans(const PhaseSpans& from, Builder to) {
  to.setLapsGroup(from.group);
  auto spans = to.initLaps(static_cast<unsigned>(from.all().size()));
  for (unsigned i = 0; i < spans.size(); ++i) {
    const PhaseSpan& span = from.all()[i];
    spans[i].setKind(static_cast<std::uint8_t>(span.kind));
    spans[i].setUnfinished(span.unfinished);
    spans[i].setPath(static_cast<std::uint8_t>(span.path));
    spans[i].setNode(span.node);
    spans[i].setMicros(static_cast<std::uint64_t>(span.took.count()));
  }
}

/// Leaves out the spans that only a later release knows, and those of impossible length.
template <class Reader>
void read_spans(Reader from, PhaseSpans& to) {
  constexpr std::chrono::microseconds kLongest = std::chrono::hours{48};
  to.group = from.getLapsGroup();
  for (const auto span : from.getLaps()) {
    if (span.getKind() > static_cast<int>(PhaseSpan::Kind::kRead) ||
        !is_read_path(span.getPath()) ||
        span.getMicros() > static_cast<std::uint64_t>(kLongest.count()))
      continue;
    to.add({static_cast<PhaseSpan::Kind>(span.getKind()), span.getUnfinished(),
            static_cast<ReadPath>(span.getPath()), span.getNode(),
            std::chrono::microseconds(static_cast<std::int64_t>(span.getMicros()))});
  }
}

template <class Part>
std::optional<Joined<Part>> read_joined(auto list, Revision newest, auto read_part) {
  if (list.size() > kJoinedPartsMax) return std::nullopt;
  Joined<Part> joined{std::vector<Part>(list.size()), newest};
  for (unsigned i = 0; i < list.size(); ++i) read_part(list[i], joined.parts[i]);
  return joined;
}

struct ReplyWriter {
  wire::Reply::Builder to;

  void operator()(const Refusal& r) {
    auto f = to.initFailure();
    f.setCode(static_cast<std::uint16_t>(r.error.code));
    f.setCommitted(static_cast<std::uint8_t>(r.error.committed));
    f.setRetryAfterMs(r.error.retry_after_ms);
    f.setRevision(r.error.revision);
    f.setDetail(r.error.detail.c_str());
    f.setLeader(r.leader);
    // That this node was removed is no reason for its peer to give up.
    if (r.error.reason != ErrorReason::kRemoved)
      f.setReason(static_cast<std::uint8_t>(static_cast<int>(r.error.reason) + 1));
  }
  void operator()(const Answer& a) { to.setAnswer(data_of(encode_answer(a))); }
  void operator()(const ReadResult& r) {
    auto i = to.initItem();
    i.setFound(r.item.has_value());
    if (r.item) write_item(*r.item, i.initItem());
    i.setRevision(r.revision);
    write_served(r.served, to);
  }
  void operator()(const PageReply& r) {
    auto p = to.initPage();
    auto items = p.initItems(static_cast<unsigned>(r.page.items.size()));
    for (unsigned i = 0; i < items.size(); ++i) write_item(r.page.items[i], items[i]);
    p.setCount(r.page.count);
    p.setMore(r.page.more);
    p.setLastKey(data_of(r.page.last_key));
    p.setPageRevision(r.revision);
    write_served(r.served, to);
    to.setPinned(r.pinned);
    to.setLastChange(r.last_change ? *r.last_change + 1 : 0);
    to.setUnchanged(r.unchanged);
    to.setEpoch(r.epoch);
  }
  void operator()(const BackupChunk& c) {
    auto b = to.initBackup();
    b.setLast(!c.bytes.has_value());
    if (c.bytes) b.setChunk(data_of(*c.bytes));
  }
  void operator()(const AdminReply& r) {
    to.setAdmin(data_of(r.body));
    to.setEpoch(r.epoch);
  }
};

std::optional<RpcReply> read_failure(wire::Failure::Reader f) {
  if (f.getCode() < static_cast<int>(Errc::kBadRequest) ||
      f.getCode() > static_cast<int>(kErrcLast) ||
      f.getCommitted() > static_cast<int>(Committed::kPartial))
    return std::nullopt;
  Refusal r;
  r.error.code = static_cast<Errc>(f.getCode());
  r.error.committed = static_cast<Committed>(f.getCommitted());
  r.error.retry_after_ms = f.getRetryAfterMs();
  r.error.revision = f.getRevision();
  r.error.detail = f.getDetail().cStr();
  if (f.getReason() != 0) r.error.reason = static_cast<ErrorReason>(f.getReason() - 1);
  r.leader = f.getLeader();
  return r;
}

PageReply read_page(wire::Reply::Reader reply) {
  const auto p = reply.getPage();
  PageReply r{.served = read_served(reply), .pinned = reply.getPinned()};
  for (auto item : p.getItems()) {
    r.page.items.add({view_of(item.getKey()), view_of(item.getValue()), item.getCreateRevision(),
                      item.getModRevision(), item.getVersion(), item.getLease()});
  }
  r.page.count = p.getCount();
  r.page.more = p.getMore();
  r.page.last_key = string_of(p.getLastKey());
  r.revision = p.getPageRevision();
  if (reply.getLastChange() != 0) r.last_change = reply.getLastChange() - 1;
  r.unchanged = reply.getUnchanged();
  r.epoch = reply.getEpoch();
  return r;
}

std::optional<RpcReply> read_reply(wire::Reply::Reader reply) {
  switch (reply.which()) {
    case wire::Reply::FAILURE:
      return read_failure(reply.getFailure());
    case wire::Reply::ANSWER: {
      auto answer = decode_answer(view_of(reply.getAnswer()));
      if (!answer) return std::nullopt;
      return std::move(*answer);
    }
    case wire::Reply::ITEM: {
      ReadResult r;
      if (reply.getItem().getFound()) r.item = read_item(reply.getItem().getItem());
      r.revision = reply.getItem().getRevision();
      r.served = read_served(reply);
      return r;
    }
    case wire::Reply::PAGE:
      return read_page(reply);
    case wire::Reply::BACKUP: {
      BackupChunk c;
      if (!reply.getBackup().getLast()) c.bytes = string_of(reply.getBackup().getChunk());
      return c;
    }
    case wire::Reply::ADMIN:
      return AdminReply{string_of(reply.getAdmin()), reply.getEpoch()};
  }
  return std::nullopt;
}

}  // namespace

std::string encode_write_request(raft::GroupId group, std::string_view command, Revision after) {
  wire::OneSegmentBuilder message(1 + capnp::sizeInWords<wire::WriteRequest>() +
                                  wire::blob_words(command.size()));
  auto to = message.initRoot<wire::WriteRequest>();
  to.setGroup(group);
  to.setCommand(data_of(command));
  to.setAfter(after);
  return message.take();
}

std::string encode_joined(std::span<const JoinedWrite> writes, Revision newest) {
  std::size_t words = 2 + capnp::sizeInWords<wire::JoinedWrites>();
  for (const JoinedWrite& write : writes)
    words += capnp::sizeInWords<wire::JoinedWrites::Write>() + wire::blob_words(write.bytes.size());
  wire::OneSegmentBuilder message(words);
  auto root = message.initRoot<wire::JoinedWrites>();
  root.setNewestRevision(newest);
  auto list = root.initWrites(static_cast<unsigned>(writes.size()));
  for (unsigned i = 0; i < writes.size(); ++i) {
    auto to = list[i];
    to.setId(writes[i].id);
    to.setDeadlineMs(writes[i].deadline_ms);
    to.setGroup(writes[i].group);
    to.setCommand(data_of(writes[i].bytes));
  }
  return message.take();
}

std::string encode_joined(std::span<const JoinedAnswer> answers, Revision newest) {
  std::size_t words = 2 + capnp::sizeInWords<wire::JoinedAnswers>();
  for (const JoinedAnswer& answer : answers)
    words += capnp::sizeInWords<wire::JoinedAnswers::Answer>() +
             wire::blob_words(answer.bytes.size()) + 1 +
             answer.spans.all().size() * capnp::sizeInWords<wire::Lap>();
  wire::OneSegmentBuilder message(words);
  auto root = message.initRoot<wire::JoinedAnswers>();
  root.setNewestRevision(newest);
  auto list = root.initAnswers(static_cast<unsigned>(answers.size()));
  for (unsigned i = 0; i < answers.size(); ++i) {
    auto to = list[i];
    to.setId(answers[i].id);
    to.setAnswer(data_of(answers[i].bytes));
    write_spans(answers[i].spans, to);
  }
  return message.take();
}

std::optional<Joined<JoinedWrite>> decode_joined_writes(std::string_view bytes) {
  return with_message(bytes, [](capnp::MessageReader& message) {
    const auto root = message.getRoot<wire::JoinedWrites>();
    return read_joined<JoinedWrite>(
        root.getWrites(), root.getNewestRevision(), [](auto from, JoinedWrite& to) {
          to = {from.getId(), from.getDeadlineMs(), from.getGroup(), string_of(from.getCommand())};
        });
  });
}

std::optional<Joined<JoinedAnswer>> decode_joined_answers(std::string_view bytes) {
  return with_message(bytes, [](capnp::MessageReader& message) {
    const auto root = message.getRoot<wire::JoinedAnswers>();
    return read_joined<JoinedAnswer>(root.getAnswers(), root.getNewestRevision(),
                                     [](auto from, JoinedAnswer& to) {
                                       to.id = from.getId();
                                       to.bytes = string_of(from.getAnswer());
                                       read_spans(from, to.spans);
                                     });
  });
}

std::string encode_request(const ReadRequest& request) {
  capnp::MallocMessageBuilder message(kFirstWords);
  auto to = message.initRoot<wire::ReadRequest>();
  to.setGroup(request.group);
  to.setKey(data_of(request.key));
  write_freshness(request.fresh, to);
  return flatten(message);
}

std::string encode_request(const ScanRequest& request) {
  capnp::MallocMessageBuilder message(kFirstWords);
  auto to = message.initRoot<wire::ScanRequest>();
  to.setGroup(request.group);
  to.setStart(data_of(request.range.start));
  to.setEnd(data_of(request.range.end));
  to.setLimit(request.range.limit);
  to.setReverse(request.range.reverse);
  to.setKeysOnly(request.range.keys_only);
  to.setCountOnly(request.range.count_only);
  if (!request.range.delimiter.empty()) {
    to.setDelimiter(data_of(request.range.delimiter));
    to.setPrefixBytes(static_cast<std::uint32_t>(request.range.prefix_bytes));
  }
  write_freshness(request.fresh, to);
  to.setList(request.pin.list);
  to.setPinUse(static_cast<std::uint8_t>(request.pin.use));
  to.setBytesMax(static_cast<std::uint32_t>(request.range.bytes_max));
  return flatten(message);
}

std::string encode_request(const BackupRequest& request) {
  capnp::MallocMessageBuilder message(kFirstWords);
  auto to = message.initRoot<wire::BackupRequest>();
  to.setGroup(request.group);
  to.setStream(request.stream);
  to.setSequence(request.sequence);
  to.setCut(request.cut);
  return flatten(message);
}

std::string encode_list_name(std::uint64_t list) {
  std::string bytes;
  append_le<std::uint64_t>(bytes, list);
  return bytes;
}

std::optional<std::uint64_t> decode_list_name(std::string_view bytes) {
  if (bytes.size() != sizeof(std::uint64_t)) return std::nullopt;
  return ByteReader(bytes).le<std::uint64_t>();
}

std::optional<WriteRequest> decode_write_request(std::string_view bytes) {
  return with_message(bytes, [](capnp::MessageReader& message) -> std::optional<WriteRequest> {
    auto from = message.getRoot<wire::WriteRequest>();
    return WriteRequest{from.getGroup(), string_of(from.getCommand()), from.getAfter()};
  });
}

std::optional<ReadRequest> decode_read_request(std::string_view bytes) {
  return with_message(bytes, [](capnp::MessageReader& message) -> std::optional<ReadRequest> {
    auto from = message.getRoot<wire::ReadRequest>();
    return ReadRequest{from.getGroup(), string_of(from.getKey()), read_freshness(from)};
  });
}

std::optional<ScanRequest> decode_scan_request(std::string_view bytes) {
  return with_message(bytes, [](capnp::MessageReader& message) -> std::optional<ScanRequest> {
    auto from = message.getRoot<wire::ScanRequest>();
    ScanRequest to;
    to.group = from.getGroup();
    to.range.start = string_of(from.getStart());
    to.range.end = string_of(from.getEnd());
    to.range.limit = from.getLimit();
    if (from.getBytesMax() != 0)
      to.range.bytes_max = std::min<std::size_t>(to.range.bytes_max, from.getBytesMax());
    to.range.reverse = from.getReverse();
    to.range.keys_only = from.getKeysOnly();
    to.range.count_only = from.getCountOnly();
    to.range.delimiter = string_of(from.getDelimiter());
    to.range.prefix_bytes = from.getPrefixBytes();
    if (to.range.count_only && !to.range.delimiter.empty()) return std::nullopt;
    to.fresh = read_freshness(from);
    if (from.getPinUse() > static_cast<int>(PinRequest::Use::kAdvance)) return std::nullopt;
    to.pin = {from.getList(), static_cast<PinRequest::Use>(from.getPinUse())};
    return to;
  });
}

std::optional<BackupRequest> decode_backup_request(std::string_view bytes) {
  return with_message(bytes, [](capnp::MessageReader& message) -> std::optional<BackupRequest> {
    auto from = message.getRoot<wire::BackupRequest>();
    return BackupRequest{from.getGroup(), from.getStream(), from.getSequence(), from.getCut()};
  });
}

std::string encode_reply(const RpcReply& reply, const PhaseSpans* spans,
                         std::uint64_t auth_revision, Revision newest) {
  std::array<capnp::word, kFirstWords> first{};
  capnp::MallocMessageBuilder message(kj::arrayPtr(first.data(), first.size()));
  auto to = message.initRoot<wire::Reply>();
  std::visit(ReplyWriter{to}, reply);
  to.setAuthRevision(auth_revision);
  to.setNewestRevision(newest);
  if (spans != nullptr && !spans->all().empty()) write_spans(*spans, to);
  return flatten(message);
}

std::optional<RpcReply> decode_reply(std::string_view bytes, PhaseSpans* spans,
                                     std::uint64_t* auth_revision, Revision* newest) {
  return with_message(bytes, [=](capnp::MessageReader& message) -> std::optional<RpcReply> {
    const auto from = message.getRoot<wire::Reply>();
    if (spans != nullptr) read_spans(from, *spans);
    if (auth_revision != nullptr) *auth_revision = from.getAuthRevision();
    if (newest != nullptr) *newest = from.getNewestRevision();
    return read_reply(from);
  });
}

}  // namespace cairn::kv
