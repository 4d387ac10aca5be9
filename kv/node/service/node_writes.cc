// Node's entry points for puts, removes, batches and commits, as posted and as direct writes.
#include <functional>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include "kv/command/codec/auth_stamp.h"
#include "kv/command/codec/builders.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/node/service/authorized_call.h"
#include "kv/node/service/node.h"
#include "kv/node/service/node_calls.h"
#include "kv/node/service/services.h"

namespace cairn::kv {
namespace {

template <class T>
Result<T> write_result_of(Result<Answer>&& answer) {
  if (!answer) return std::move(answer).error();
  Answer& a = *answer;
  if (a.error) return refusal_of(a);
  if constexpr (std::is_same_v<T, PutResult>) {
    return PutResult{a.revision, a.version, a.created, std::move(a.previous), a.replayed};
  } else if constexpr (std::is_same_v<T, RemoveResult>) {
    return RemoveResult{a.deleted > 0, a.revision, std::move(a.previous), a.replayed};
  } else if constexpr (std::is_same_v<T, BatchResult>) {
    return BatchResult{a.revision, a.deleted, a.replayed};
  } else {
    Result<TxnResult> result = txn_result_of(a);
    if (!result) return std::move(result).error();
    return Reply(std::move(*result));
  }
}

template <class T>
Callback<Answer> giving_write_result(Callback<T>&& done) {
  return [done = std::move(done)](Result<Answer>&& answer) {
    done(write_result_of<T>(std::move(answer)));
  };
}

/// `options` is a WriteOptions or a Txn. It consumes `who`.
template <class T>
void post_write(Services& parts, CommandCall&& call, const auto& options, Callback<T> done,
                Caller& who) {
  const raft::GroupId group = group_for(call.command, 0, parts.routes);
  const auto traced =
      time_and_trace(parts, {kind_of(call.command), options.explain, group}, who, done);
  name_revision(who, options.min_revision);
  call.timeout = options.timeout;
  pass_gate(parts, std::move(call), std::move(who), giving_write_result(std::move(done)));
}

/// Says whether the node has no peers, and nothing but the gate and the log takes part in the
/// caller's writes: no rights, observers, traces, named revisions or moving keys.
bool may_write_directly(Services& parts, const auto& options, const Caller& who) {
  return parts.runtime.seams().transport == nullptr && who.kind == Caller::Kind::kProgram &&
         !parts.gate.is_observed(who) && !parts.tracer.is_on() && !options.explain &&
         options.min_revision == 0 && who.terms.min_revision == 0 &&
         !parts.map_waits.keys_may_move();
}

template <class T>
Direct<T> make_write(Services& parts, CommandCall&& call, const auto& options,
                     const Later<T>& later, Caller& who) {
  const raft::GroupId group = group_for(call.command, 0, parts.routes);
  if (!may_write_directly(parts, options, who) ||
      !parts.write_router.takes_directly(group, call.command)) {
    post_write(parts, std::move(call), options, later(), who);
    return std::nullopt;
  }
  const Timed what{kind_of(call.command), false, group, false, who.trace.trace_id};
  const Micros begun = parts.runtime.now();
  call.timeout = options.timeout;
  if (auto refused = parts.gate.admit(call.intent(), who)) return std::move(*refused);
  attach_auth_stamp(call.command, pass_of_program(who).auth_stamp);
  const auto timed_later = [&] {
    Callback<T> done = later();
    parts.timings.watch(what, begun, done);
    return giving_write_result(std::move(done));
  };
  DirectWrite write{group, parts.ticker.deadline_of(call.timeout), std::cref(timed_later)};
  Direct<Answer> answer = parts.write_router.submit_directly(std::move(call.command), write);
  if (!answer) return std::nullopt;
  parts.timings.note_direct_write(what, begun, write.spans, failure_in(*answer));
  return write_result_of<T>(std::move(*answer));
}

}  // namespace

void Node::put(std::string key, std::string value, WriteOptions options, Callback<PutResult> done,
               Caller who) {
  post_write(*parts_, {{}, put_command(std::move(key), std::move(value), options)}, options,
             std::move(done), who);
}

void Node::remove(std::string key, WriteOptions options, Callback<RemoveResult> done, Caller who) {
  post_write(*parts_, {{}, remove_command(std::move(key), options)}, options, std::move(done), who);
}

void Node::write(WriteBatch batch, WriteOptions options, Callback<BatchResult> done, Caller who) {
  post_write(*parts_, {{}, batch_command(std::move(batch), options)}, options, std::move(done),
             who);
}

Direct<PutResult> Node::put_directly(std::string&& key, std::string&& value, WriteOptions&& options,
                                     const Later<PutResult>& later, Caller&& who) {
  return make_write(*parts_, {{}, put_command(std::move(key), std::move(value), options)}, options,
                    later, who);
}

Direct<RemoveResult> Node::remove_directly(std::string&& key, WriteOptions&& options,
                                           const Later<RemoveResult>& later, Caller&& who) {
  return make_write(*parts_, {{}, remove_command(std::move(key), options)}, options, later, who);
}

Direct<BatchResult> Node::write_directly(WriteBatch&& batch, WriteOptions&& options,
                                         const Later<BatchResult>& later, Caller&& who) {
  return make_write(*parts_, {{}, batch_command(std::move(batch), options)}, options, later, who);
}

Direct<Reply> Node::request_directly(Request&& request, const Later<Reply>& later, Caller&& who) {
  auto* const txn = std::get_if<Txn>(&request);
  if (txn != nullptr && needs_log_entry(*txn) && may_write_directly(*parts_, *txn, who))
    return make_write(*parts_, {{}, txn_command(*txn)}, *txn, later, who);
  this->request(std::move(request), later(), std::move(who));
  return std::nullopt;
}

}  // namespace cairn::kv
