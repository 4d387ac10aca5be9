#include "kv/command/codec/extended.h"

#include <capnp/message.h>
#include <kj/exception.h>

#include <string>

#include "kv/command/codec/commit_command.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/message.h"
#include "kv/command/codec/moved.h"

namespace cairn::kv::wire {
namespace {

std::size_t key_and_revision_words(const std::string& key) {
  return capnp::sizeInWords<KeyAndRevision>() + blob_words(key.size());
}

void write_key_and_revision(const std::string& key, Revision revision,
                            KeyAndRevision::Builder out) {
  out.setKey(as_data(key));
  out.setRevision(revision);
}

}  // namespace

bool extensions_fit(const kv::Command& command) {
  const bool may_decide = command.kind == CommandKind::kTxn || !command.operations.empty();
  if (!command.decide.empty() && (!may_decide || has_operation(command.txn, is_claim)))
    return false;
  if (command.fence && command.fence->name.size() > kCommandKeyBytesMax) return false;
  for (const auto& required : command.requirements)
    if (required.key.empty() || required.key.size() > kCommandKeyBytesMax) return false;
  return command.requirements.size() <= kCommandOperationsMax;
}

std::size_t extension_words(const kv::Command& command) {
  constexpr std::size_t kListTags = 2;
  std::size_t words = capnp::sizeInWords<Extended>() + capnp::sizeInWords<Command>() + kListTags +
                      command.operations.size() * capnp::sizeInWords<Lifetime>();
  if (command.fence) words += key_and_revision_words(command.fence->name);
  for (const auto& required : command.requirements) words += key_and_revision_words(required.key);
  return words;
}

Command::Body::Builder write_extensions(const kv::Command& command, Extended::Builder out) {
  if (command.fence)
    write_key_and_revision(command.fence->name, command.fence->token, out.initFence());
  auto requirements = out.initRequirements(static_cast<capnp::uint>(command.requirements.size()));
  for (capnp::uint i = 0; i < requirements.size(); ++i) {
    const auto& [key, revision] = command.requirements[i];
    write_key_and_revision(key, revision, requirements[i]);
  }
  auto lifetimes = out.initLifetimes(static_cast<capnp::uint>(command.operations.size()));
  for (capnp::uint i = 0; i < lifetimes.size(); ++i) {
    lifetimes[i].setLease(command.operations[i].lease);
    lifetimes[i].setTtlMs(pack_ttl(command.operations[i].ttl_ms));
    lifetimes[i].setKeepTtl(command.operations[i].keep_ttl);
  }
  return out.initInner().getBody();
}

bool read_extensions(Extended::Reader in, kv::Command& command) {
  if (in.hasFence()) {
    const auto fence = in.getFence();
    command.fence = Fence{std::string(as_view(fence.getKey())), fence.getRevision()};
  }
  const auto requirements = in.getRequirements();
  const auto lifetimes = in.getLifetimes();
  if (requirements.size() > kCommandOperationsMax || lifetimes.size() != command.operations.size())
    return false;
  for (const auto one : requirements)
    command.requirements.push_back({std::string(as_view(one.getKey())), one.getRevision()});
  for (capnp::uint i = 0; i < lifetimes.size(); ++i) {
    command.operations[i].lease = lifetimes[i].getLease();
    command.operations[i].ttl_ms = unpack_ttl(lifetimes[i].getTtlMs());
    command.operations[i].keep_ttl = lifetimes[i].getKeepTtl();
  }
  return is_extended(command);  // Refuse an empty wrapper: each value has one byte form.
}

std::size_t decide_words(const kv::Command& command) {
  return capnp::sizeInWords<Decide>() + capnp::sizeInWords<Command>() +
         blob_words(command.decide.size());
}

Command::Body::Builder write_decide(const kv::Command& command, Decide::Builder out) {
  out.setBytes(as_data(command.decide));
  return out.initInner().getBody();
}

Command::Body::Reader read_decide(Decide::Reader in, kv::Command& command) {
  command.decide = as_view(in.getBytes());
  return in.getInner().getBody();
}

std::size_t remove_prefix_words(const kv::Command& command) {
  const std::size_t words = capnp::sizeInWords<RemovePrefix>() + blob_words(command.prefix.size()) +
                            blob_words(command.start_after.size());
  if (!has_bounds(command.bounds)) return words;
  return words + capnp::sizeInWords<RemoveRange>() + blob_words(command.bounds.start.size()) +
         blob_words(command.bounds.end.size());
}

void write_remove_prefix(const kv::Command& command, Command::Body::Builder body) {
  const bool is_range = has_bounds(command.bounds);
  auto step = is_range ? body.initRemoveRange().initStep() : body.initRemovePrefix();
  step.setLimit(command.limit);
  step.setPrefix(as_data(command.prefix));
  step.setStartAfter(as_data(command.start_after));
  if (!is_range) return;
  body.getRemoveRange().setStart(as_data(command.bounds.start));
  body.getRemoveRange().setEnd(as_data(command.bounds.end));
}

bool read_remove_prefix(Command::Body::Reader body, kv::Command& command) {
  const auto read_step = [&command](RemovePrefix::Reader step) {
    command.limit = step.getLimit();
    command.prefix = as_view(step.getPrefix());
    command.start_after = as_view(step.getStartAfter());
  };
  if (body.isRemovePrefix()) {
    read_step(body.getRemovePrefix());
    return true;
  }
  const auto in = body.getRemoveRange();
  read_step(in.getStep());
  command.bounds.start = as_view(in.getStart());
  command.bounds.end = as_view(in.getEnd());
  return has_bounds(command.bounds);
}

}  // namespace cairn::kv::wire

namespace cairn::kv {

StampRequest stamp_request_of(std::string_view encoded_command) {
  if (peek_level(encoded_command).value_or(kSpanningLevel) < kSpanningLevel) return {};
  try {
    wire::OneSegment segment;
    if (!segment.open(encoded_command)) return {};
    const kj::ArrayPtr<const capnp::word> words = segment.words();
    capnp::SegmentArrayMessageReader message(kj::arrayPtr(&words, 1), segment.limits());
    const auto body = message.getRoot<wire::Command>().getBody();
    if (body.isDecide()) return stamp_request_in(wire::as_view(body.getDecide().getBytes()));
    if (!body.isTable()) return {};
    const auto table = body.getTable();
    if (table.getTable() != kCommitTable && table.getTable() != kHandoverTable) return {};
    return stamp_request_in(wire::as_view(table.getBytes()));
  } catch (const kj::Exception&) {
    return {};
  }
}

}  // namespace cairn::kv
