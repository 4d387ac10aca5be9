#include "kv/command/codec/command.h"

#include <capnp/message.h>
#include <kj/exception.h>

#include <algorithm>
#include <stdexcept>

#include "kv/command/codec/command.capnp.h"
#include "kv/command/codec/extended.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/message.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/command/util/little_endian.h"

namespace cairn::kv {
namespace {

class CommandCategory final : public boost::system::error_category {
 public:
  const char* name() const noexcept override { return "cairn.kv.command"; }
  std::string message(int value) const override {
    switch (static_cast<CommandError>(value)) {
      case CommandError::kMalformed:
        return "malformed command";
      case CommandError::kNewerVersion:
        return "command of a newer version";
    }
    return "unknown command error";
  }
};

bool operations_fit(const std::vector<Operation>& operations) {
  if (operations.size() > kCommandOperationsMax) return false;
  for (const Operation& operation : operations) {
    if (operation.key.empty() || operation.key.size() > kCommandKeyBytesMax) return false;
    if (operation.keep_ttl && (operation.kind != Operation::Kind::kPut || operations.size() > 1))
      return false;
    switch (operation.kind) {
      case Operation::Kind::kPut:
        if (operation.value_bytes().size() > kCommandValueBytesMax) return false;
        break;
      case Operation::Kind::kRemove:
        if (!operation.value.empty() || operation.lease != 0 || operation.ttl_ms != 0) return false;
        break;
      default:
        return false;
    }
  }
  return true;
}

bool is_unused(const TxnBody& txn) {
  return txn.members() == 0 && !txn.attempt && txn.result.empty();
}

/// The body's fields belong to the kind: what a kind does not use must be empty.
bool body_fits(const Command& command) {
  const bool prefix_unused = command.prefix.empty() && command.start_after.empty() &&
                             command.limit == 0 && !has_bounds(command.bounds);
  const bool write_unused = command.operations.empty() && !command.condition.if_absent &&
                            command.condition.if_revision == 0 && !command.condition.revision_in &&
                            !command.return_previous && command.requirements.empty();
  if (command.kind != CommandKind::kTxn && !is_unused(command.txn)) return false;
  switch (command.kind) {
    case CommandKind::kWrite:
      if (!prefix_unused || !command.record.empty()) return false;
      return operations_fit(command.operations) && (!command.operations.empty() || write_unused);
    case CommandKind::kRemovePrefix:
      return write_unused && command.record.empty() && command.limit > 0 &&
             command.limit <= kCommandRemoveLimitMax &&
             command.prefix.size() <= kCommandKeyBytesMax &&
             command.start_after.size() <= kCommandKeyBytesMax && bounds_fit(command.bounds);
    case CommandKind::kOpenSession:
      return write_unused && prefix_unused && command.record.empty() && command.session.client != 0;
    case CommandKind::kRaiseLevel:
    case CommandKind::kEmpty:
      return write_unused && prefix_unused && command.record.empty();
    case CommandKind::kFound:
    case CommandKind::kTable:
    case CommandKind::kSetCluster:
      return write_unused && prefix_unused;
    case CommandKind::kTxn:
      return write_unused && prefix_unused && command.record.empty() && well_formed(command.txn);
  }
  return false;
}

bool well_formed(const Command& command) {
  if (command.session.client == 0 &&
      (command.session.sequence != 0 || command.session.acknowledged != 0)) {
    return false;
  }
  const auto& set = command.condition.revision_in;
  if (set && set->revisions.size() > kCommandRevisionsMax) return false;
  return command.idempotency_key.size() <= kCommandIdempotencyKeyBytesMax && body_fits(command) &&
         wire::extensions_fit(command);
}

std::size_t message_words(const Command& command) {
  std::size_t words = 1 + capnp::sizeInWords<wire::Command>();
  if (command.session.client != 0) words += capnp::sizeInWords<wire::Session>();
  if (is_extended(command)) words += wire::extension_words(command);
  if (!command.decide.empty()) words += wire::decide_words(command);
  if (!command.idempotency_key.empty()) {
    words +=
        capnp::sizeInWords<wire::Idempotency>() + wire::blob_words(command.idempotency_key.size());
  }
  switch (command.kind) {
    case CommandKind::kWrite:
      words += 1;  // the list's tag
      if (const auto& set = command.condition.revision_in)
        words += capnp::sizeInWords<wire::WriteIfIn>() + set->revisions.size();
      for (const Operation& operation : command.operations) {
        words += capnp::sizeInWords<wire::Operation>() + wire::blob_words(operation.key.size()) +
                 wire::blob_words(operation.value.size());
      }
      break;
    case CommandKind::kRemovePrefix:
      words += wire::remove_prefix_words(command);
      break;
    case CommandKind::kFound:
    case CommandKind::kSetCluster:
      words += wire::blob_words(command.record.size());
      break;
    case CommandKind::kTable:
      words += capnp::sizeInWords<wire::TableCommand>() + wire::blob_words(command.record.size());
      break;
    case CommandKind::kTxn:
      words += wire::blob_words(encoded_size(command.txn));
      break;
    case CommandKind::kOpenSession:
    case CommandKind::kEmpty:
    case CommandKind::kRaiseLevel:
      break;
  }
  return words;
}

/// Makes room for the operations, beside the set of revisions if there is one.
capnp::List<wire::Operation>::Builder begin_write(const Command& command,
                                                  wire::Command::Body::Builder body) {
  const auto operations = static_cast<capnp::uint>(command.operations.size());
  const auto& set = command.condition.revision_in;
  if (!set) return body.initWrite(operations);
  auto out = body.initWriteIfIn();
  out.setAllBut(set->all_but);
  out.setRevisions(kj::arrayPtr(set->revisions.data(), set->revisions.size()));
  return out.initOperations(operations);
}

void write_operations(const Command& command, wire::Command::Body::Builder body) {
  auto list = begin_write(command, body);
  capnp::uint i = 0;
  for (const Operation& operation : command.operations) {
    auto out = list[i++];
    out.setKey(wire::as_data(operation.key));
    if (operation.kind == Operation::Kind::kPut) {
      out.setPut(wire::as_data(operation.value));
    } else {
      out.setRemove();
    }
  }
}

void write_body(const Command& command, wire::Command::Body::Builder body) {
  switch (command.kind) {
    case CommandKind::kWrite:
      write_operations(command, body);
      break;
    case CommandKind::kRemovePrefix:
      wire::write_remove_prefix(command, body);
      break;
    case CommandKind::kOpenSession:
      body.setOpenSession();
      break;
    case CommandKind::kEmpty:
      body.setEmpty();
      break;
    case CommandKind::kFound:
      body.setFound(wire::as_data(command.record));
      break;
    case CommandKind::kSetCluster:
      body.setSetCluster(wire::as_data(command.record));
      break;
    case CommandKind::kRaiseLevel:
      body.setRaiseLevel();
      break;
    case CommandKind::kTxn: {
      auto out = body.initTxn(static_cast<capnp::uint>(encoded_size(command.txn)));
      encode_txn(command.txn, out.asChars().begin());
      break;
    }
    case CommandKind::kTable: {
      auto out = body.initTable();
      out.setTable(command.table);
      out.setBytes(wire::as_data(command.record));
      break;
    }
  }
}

bool read_operations(capnp::List<wire::Operation>::Reader list, std::vector<Operation>& out,
                     Values values = Values::kCopied) {
  if (list.size() > kCommandOperationsMax) return false;
  out.resize(list.size());
  capnp::uint i = 0;
  for (Operation& operation : out) {
    const auto in = list[i++];
    operation.key = wire::as_view(in.getKey());
    operation.value.clear();
    operation.value_in_place = {};
    operation.lease = 0;
    operation.ttl_ms = 0;
    operation.keep_ttl = false;
    switch (in.which()) {
      case wire::Operation::PUT:
        operation.kind = Operation::Kind::kPut;
        if (values == Values::kInPlace)
          operation.value_in_place = wire::as_view(in.getPut());
        else
          operation.value = wire::as_view(in.getPut());
        break;
      case wire::Operation::REMOVE:
        operation.kind = Operation::Kind::kRemove;
        break;
      default:
        return false;
    }
  }
  return true;
}

bool read_write_if_in(wire::WriteIfIn::Reader in, Command& command) {
  const auto revisions = in.getRevisions();  // each call counts against the traversal limit
  if (revisions.size() > kCommandRevisionsMax) return false;
  RevisionSet& set = command.condition.revision_in.emplace();
  set.all_but = in.getAllBut();
  for (const Revision revision : revisions) set.revisions.push_back(revision);
  return read_operations(in.getOperations(), command.operations);
}

bool read_body(wire::Command::Body::Reader body, Command& command, Values values) {
  if (!body.isWrite()) command.operations.clear();
  if (!body.isTxn() && !is_unused(command.txn)) command.txn = {};
  switch (body.which()) {
    case wire::Command::Body::WRITE:
      command.kind = CommandKind::kWrite;
      return read_operations(body.getWrite(), command.operations, values);
    case wire::Command::Body::REMOVE_PREFIX:
    case wire::Command::Body::REMOVE_RANGE:
      command.kind = CommandKind::kRemovePrefix;
      return wire::read_remove_prefix(body, command);
    case wire::Command::Body::OPEN_SESSION:
      command.kind = CommandKind::kOpenSession;
      return true;
    case wire::Command::Body::EMPTY:
      command.kind = CommandKind::kEmpty;
      return true;
    case wire::Command::Body::FOUND:
      command.kind = CommandKind::kFound;
      command.record = wire::as_view(body.getFound());
      return true;
    case wire::Command::Body::SET_CLUSTER:
      command.kind = CommandKind::kSetCluster;
      command.record = wire::as_view(body.getSetCluster());
      return true;
    case wire::Command::Body::RAISE_LEVEL:
      command.kind = CommandKind::kRaiseLevel;
      return true;
    case wire::Command::Body::WRITE_IF_IN:
      command.kind = CommandKind::kWrite;
      return read_write_if_in(body.getWriteIfIn(), command);
    case wire::Command::Body::TABLE: {
      const auto in = body.getTable();
      command.kind = CommandKind::kTable;
      command.table = in.getTable();
      command.record = wire::as_view(in.getBytes());
      return true;
    }
    case wire::Command::Body::TXN:
      command.kind = CommandKind::kTxn;
      return decode_txn(wire::as_view(body.getTxn()), command.txn);
    case wire::Command::Body::DECIDE:
    case wire::Command::Body::EXTENDED:
    case wire::Command::Body::NONE:
      return false;
  }
  return false;
}

bool read_extended_body(wire::Command::Body::Reader body, Command& command, Values values) {
  if (body.isDecide()) {
    body = wire::read_decide(body.getDecide(), command);
    if (command.decide.empty()) return false;
    values = Values::kCopied;  // The outcomes of a decision keep its operations.
  }
  if (!body.isExtended()) return read_body(body, command, values);
  const auto in = body.getExtended();
  return read_body(in.getInner().getBody(), command, values) && wire::read_extensions(in, command);
}

/// As a new one, but for the memory that it holds.
void clear(Command& command) {
  command.session = {};
  command.idempotency_key.clear();
  command.idempotency_window_ms = 0;
  command.idempotency_keys_max = 0;
  command.prefix.clear();
  command.start_after.clear();
  command.bounds.start.clear();
  command.bounds.end.clear();
  command.limit = 0;
  command.record.clear();
  command.table = 0;
  command.condition.revision_in.reset();
  command.requirements.clear();
  command.fence.reset();
  command.decide.clear();
}

boost::system::result<void> read_command(wire::Command::Reader in, Command& command,
                                         Values values) {
  command.level = in.getVersion();
  if (command.level > kNewestLevel) return CommandError::kNewerVersion;
  clear(command);
  command.epoch = in.getEpoch();
  command.principal = in.getPrincipal();
  command.auth_revision = in.getAuthRevision();
  command.node_session = in.getNodeSession();
  command.condition.if_revision = in.getIfRevision();
  command.condition.if_absent = in.getIfAbsent();
  command.return_previous = in.getReturnPrevious();
  if (in.hasSession()) {
    const auto session = in.getSession();
    command.session.client = session.getClient();
    command.session.sequence = session.getSequence();
    command.session.acknowledged = session.getAcknowledged();
  }
  if (in.hasIdempotency()) {
    const auto idempotency = in.getIdempotency();
    command.idempotency_key = wire::as_view(idempotency.getKey());
    command.idempotency_window_ms = idempotency.getWindowMs();
    command.idempotency_keys_max = idempotency.getKeysMax();
    if (command.idempotency_key.empty()) return CommandError::kMalformed;
  }
  if (!read_extended_body(in.getBody(), command, values) || !well_formed(command))
    return CommandError::kMalformed;
  // A build of the stated level finds such a command malformed, so every later one must too.
  if (command.level < level_of(command)) return CommandError::kMalformed;
  return {};
}

}  // namespace

bool RevisionSet::contains(Revision revision) const noexcept {
  return (std::find(revisions.begin(), revisions.end(), revision) != revisions.end()) != all_but;
}

bool is_plain_write(const Command& command) {
  return command.kind == CommandKind::kWrite && level_of(command) == kFirstLevel &&
         command.idempotency_key.empty();
}

bool is_plain_batch(const Command& command) {
  constexpr std::size_t kOperationsMin = 64;  // fewer are applied in a small part of a sync's time
  const auto is_put = [](const Operation& one) { return one.kind == Operation::Kind::kPut; };
  const Condition& condition = command.condition;
  return command.operations.size() >= kOperationsMin && is_plain_write(command) &&
         !condition.if_absent && condition.if_revision == 0 && !command.return_previous &&
         command.session.client == 0 && command.auth_revision == 0 &&
         std::ranges::all_of(command.operations, is_put);
}

std::size_t TxnBody::bytes() const {
  std::size_t sum = result.size();
  for (const Compare& c : conditions) sum += c.key.size() + c.end.size() + c.value.size();
  for (const auto* branch : {&then, &otherwise})
    for (const TxnOp& op : *branch)
      sum += op.key.size() + op.value.size() + op.start.size() + op.end.size() + op.under.size();
  return sum;
}

Condition condition_of(const WriteOptions& options) {
  const bool absent =
      options.if_absent || (options.if_revision.given() && options.if_revision == 0);
  Condition condition{absent, options.if_revision, options.require_revision_in};
  if (!options.require_revision) return condition;
  const Revision wanted = *options.require_revision;
  const bool another = condition.if_revision != 0 && condition.if_revision != wanted;
  // No key is absent and has a revision: that is how two wishes are written that exclude each
  // other.
  if (wanted == 0 || another) condition.if_absent = true;
  if (!another) condition.if_revision = wanted;
  return condition;
}

boost::system::error_code make_error_code(CommandError e) noexcept {
  static const CommandCategory category;
  return {static_cast<int>(e), category};
}

namespace {

std::string encode(const Command& command, std::size_t head) {
  if (!well_formed(command)) throw std::logic_error("encode_command: the command is not valid");
  const std::size_t words = message_words(command);
  if (words * wire::kWordBytes > kCommandBytesMax - wire::kWordBytes) {
    throw std::logic_error("encode_command: the command is too large");
  }
  wire::OneSegmentBuilder message(words, head);
  auto out = message.initRoot<wire::Command>();
  out.setVersion(level_of(command));
  out.setEpoch(command.epoch);
  out.setPrincipal(command.principal);
  out.setAuthRevision(command.auth_revision);
  out.setNodeSession(command.node_session);
  out.setIfRevision(command.condition.if_revision);
  out.setIfAbsent(command.condition.if_absent);
  out.setReturnPrevious(command.return_previous);
  if (command.session.client != 0) {
    auto session = out.initSession();
    session.setClient(command.session.client);
    session.setSequence(command.session.sequence);
    session.setAcknowledged(command.session.acknowledged);
  }
  if (!command.idempotency_key.empty()) {
    auto idempotency = out.initIdempotency();
    idempotency.setWindowMs(command.idempotency_window_ms);
    idempotency.setKeysMax(command.idempotency_keys_max);
    idempotency.setKey(wire::as_data(command.idempotency_key));
  }
  auto body = out.getBody();
  if (!command.decide.empty()) body = wire::write_decide(command, body.initDecide());
  if (is_extended(command)) body = wire::write_extensions(command, body.initExtended());
  write_body(command, body);
  return message.take();
}

}  // namespace

std::string encode_command(const Command& command) {
  return encode(command, 0);
}

std::string encode_entry(const Command& command) {
  return encode(command, kEntryHeadBytes);
}

boost::system::result<Command> decode_command(std::string_view bytes) {
  Command command;
  if (const auto decoded = decode_command(bytes, command); !decoded) return decoded.error();
  return command;
}

boost::system::result<void> decode_command(std::string_view bytes, Command& into, Values values) {
  if (bytes.size() > kCommandBytesMax) return CommandError::kMalformed;
  try {
    wire::OneSegment segment;
    if (!segment.open(bytes)) return CommandError::kMalformed;
    const kj::ArrayPtr<const capnp::word> words = segment.words();
    capnp::SegmentArrayMessageReader message(kj::arrayPtr(&words, 1), segment.limits());
    // Unaligned bytes were copied, and that copy ends with this call.
    if (words.asChars().end() != bytes.data() + bytes.size()) values = Values::kCopied;
    return read_command(message.getRoot<wire::Command>(), into, values);
  } catch (const kj::Exception&) {
    return CommandError::kMalformed;
  }
}

std::optional<FeatureLevel> peek_level(std::string_view bytes) {
  // The version is the first field of the root, which our builder puts right behind its pointer.
  // That pointer then begins with 32 zero bits, and the number of its data words follows.
  constexpr std::size_t kPointer = wire::kWordBytes, kRoot = 2 * wire::kWordBytes;
  if (bytes.size() < kRoot + wire::kWordBytes || load_le<std::uint32_t>(&bytes[kPointer]) != 0 ||
      load_le<std::uint16_t>(&bytes[kPointer + sizeof(std::uint32_t)]) == 0)
    return std::nullopt;
  return load_le<FeatureLevel>(&bytes[kRoot]);
}

}  // namespace cairn::kv
