#include "kv/node/service/node_calls.h"

#include <algorithm>
#include <chrono>
#include <stop_token>
#include <variant>

#include "kv/command/codec/auth_stamp.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/command/requests/data_requests.h"
#include "kv/node/access/filters.h"
#include "kv/node/access/needs.h"
#include "kv/node/service/admission/guarded_view.h"
#include "kv/node/service/read/initial_items.h"
#include "kv/node/service/read/lease_lists.h"
#include "kv/node/service/renewal_rights.h"
#include "kv/node/service/requests.h"
#include "kv/node/service/services.h"
#include "kv/node/service/write/prefix_delete.h"
#include "kv/node/service/write/session_opening.h"

namespace cairn::kv {
namespace {

Intent read_intent(Intent::Kind kind, const ReadOptions& options) {
  return {.kind = kind,
          .timeout = options.timeout,
          .min_revision = options.min_revision,
          .fence = options.fence ? &*options.fence : nullptr};
}

/// Restricts a watch's `take` callback. Batches delivered through `take` do not end the request, so
/// they skip the rights check on the answer. `take` is therefore called only while that check would
/// change nothing and no observer needs to see the batches.
void guard_take(Services& parts, EventsRequest& asked, const AuthContext& pass) {
  const Options& options = parts.runtime.options();
  const auto recorded = [&options] {
    return !options.audit.log.empty() || options.limits.per_user.bytes_per_second != 0 ||
           options.limits.per_address.bytes_per_second != 0;
  };
  if (recorded() || (pass.user && !pass.user->readable.covers(range_of_watch(asked.watch))))
    asked.take = nullptr;
  if (!asked.take) return;
  asked.take = [&access = parts.access, judged = parts.access.rights.principal_of(pass.who),
                recorded, take = std::move(asked.take)](const EventBatch& batch) {
    return !recorded() &&
           access.copy.newest_known(PolicyCopy::kAllGroups) <= judged->auth_revision &&
           access.rights.status_of(*judged) != AuthStatus::kExpired && take(batch);
  };
}

/// Returns a function that scans with the rights of `pass`, and may outlive `pass`.
ScanFunction scan_as(Services& parts, const AuthContext& pass) {
  return [&parts, user = pass.user](ScanOptions&& options, Callback<ScanResult>&& done) {
    const Caller judged;
    ScanCall{{}, std::move(options)}.run(parts, {judged, {}, user}, std::move(done));
  };
}

/// Opens a session in the partition. If the client routes by the initial map, opens it in every
/// group that now owns keys of that partition, since the client uses one session for all of them.
void open_session(Services& parts, Command&& command, std::uint32_t partition, Timeout timeout,
                  Callback<Answer>&& done) {
  const std::uint32_t founded = parts.membership.record().partitions();
  std::vector<raft::GroupId> groups{partition_group(partition)};
  if (command.epoch == PartitionMap::kFoundingEpoch && partition < founded)
    groups = heirs_of(partition, founded, parts.routes.map());
  command.epoch = parts.routes.epoch();
  const auto submit = [&parts, command = std::move(command)](raft::GroupId group, Micros deadline,
                                                             Callback<Answer> opened) {
    parts.write_router.submit(group, Command(command), deadline, std::move(opened));
  };
  if (groups.size() == 1)
    return submit(groups.front(), parts.ticker.deadline_of(timeout), std::move(done));
  std::make_shared<SessionOpening>(parts.runtime, parts.map_waits, submit, std::move(done))
      ->start(std::move(groups), parts.ticker.deadline_of(timeout));
}

}  // namespace

raft::GroupId group_for(const Command& command, std::uint32_t partition, const Routes& routes) {
  if (command.kind == CommandKind::kWrite && !command.operations.empty())
    return routes.group_of(command.operations.front().key);
  if (command.kind == CommandKind::kTxn) return routes.group_of(first_key_of(command.txn));
  return routes.map().group_of_partition(partition);
}

// --- writes ------------------------------------------------------------------------------------

Intent CommandCall::intent() const {
  return {.kind = intent_of(command.kind),
          .timeout = timeout,
          .command = &command,
          .partition = partition};
}

void CommandCall::run(Services& parts, const AuthContext& pass, Callback<Answer>&& done) {
  attach_auth_stamp(command, pass.auth_stamp);
  if (command.kind == CommandKind::kOpenSession &&
      parts.routes.epoch() != PartitionMap::kFoundingEpoch)
    return open_session(parts, std::move(command), partition, timeout, std::move(done));
  command.epoch = 0;  // This node routes the command, whichever map the client used.
  const raft::GroupId group = group_for(command, partition, parts.routes);
  parts.write_router.submit(group, std::move(command), parts.ticker.deadline_of(timeout),
                            std::move(done));
}

bool CommandCall::conclude(const Principal& user, Answer& answer, Micros /*waited*/) {
  if (answer.more && !user.readable.contains(answer.last_key)) answer.last_key.clear();
  return true;
}

void PrefixCall::run(Services& parts, const AuthContext& pass, Callback<Value>&& done) {
  attach_auth_stamp(command, pass.auth_stamp);
  const Micros deadline = parts.ticker.deadline_of(timeout);
  const auto submit_step = [&parts, deadline](raft::GroupId group, Command step,
                                              Callback<Answer> ended) {
    if (!parts.routes.known(group)) return ended(keys_moved());
    parts.write_router.submit(group, std::move(step), deadline, std::move(ended));
  };
  std::make_shared<PrefixDelete>(parts.runtime, parts.membership.record().partitions(), submit_step,
                                 std::move(done))
      ->start(std::move(command), partition, progress, deadline);
}

bool PrefixCall::conclude(const Principal& user, Value& result, Micros /*waited*/) const {
  if (!user.readable.covers(range_of_prefix(command.prefix))) hide_last_key(result);
  return true;
}

// --- reads -------------------------------------------------------------------------------------

Intent GetCall::intent() const {
  Intent what = read_intent(Intent::Kind::kGet, options);
  what.key = key;
  return what;
}

void GetCall::run(Services& parts, const AuthContext& /*pass*/, Callback<Value>&& done) {
  if (options.fence) return parts.fenced_queries.get(std::move(key), options, std::move(done));
  parts.queries.get(std::move(key), options, std::move(done));
}

Intent ScanCall::intent() const {
  Intent what = read_intent(Intent::Kind::kScan, options.read);
  what.scan = &options;
  return what;
}

void ScanCall::run(Services& parts, const AuthContext& pass, Callback<Value>&& done) {
  Lists::Readable readable;
  if (pass.user && parts.queries.lists().pins_parts(options, pass.user->readable))
    readable = {pass.user, &pass.user->readable};
  const auto scan = [&parts, readable](ScanOptions&& part, Callback<Value>&& was_read) {
    if (part.read.fence)
      return parts.fenced_queries.scan(std::move(part), std::move(was_read), readable);
    parts.queries.scan(std::move(part), std::move(was_read), readable);
  };
  if (!pass.user || readable) return scan(std::move(options), std::move(done));
  // Check the deadline and the node's state again before scanning each readable subrange.
  const auto scan_part = [&parts, scan, deadline = parts.ticker.deadline_of(options.read.timeout)](
                             ScanOptions&& part, Callback<Value>&& was_read) {
    const Micros left = deadline - parts.runtime.now();
    if (left.count() <= 0)
      return was_read(Error(Errc::kTimeout, "the list's ranges were not all read in time"));
    if (!parts.life.serves_reads()) return was_read(Error(Errc::kShuttingDown));
    part.read.timeout = left;
    scan(std::move(part), std::move(was_read));
  };
  scan_readable(pass.user->readable, std::move(options), scan_part, std::move(done));
}

Intent ViewCall::intent() const {
  return read_intent(Intent::Kind::kView, options);
}

void ViewCall::run(Services& parts, const AuthContext& pass, Callback<Value>&& done) const {
  if (!pass.who.is_outsider()) return parts.queries.view(options, std::move(done));
  Credentials shown = pass.who.login ? pass.who.login->credentials : Credentials();
  parts.queries.view(options, [published = parts.access.published, shown = std::move(shown),
                               done = std::move(done)](Result<Value> view) {
    if (!view) return done(std::move(view));
    done(guarded_view(std::move(*view), shown, published));
  });
}

// --- all other requests ------------------------------------------------------------------------

/// Gives a waiting lock request an idempotency key, so that it keeps its place in the lock's queue
/// if it is repeated.
void RequestCall::prepare(Services& parts) {
  auto* const lock = std::get_if<LockRequest>(&request);
  if (lock != nullptr && lock->action == LockRequest::Action::kAcquire && lock->wait.count() > 0 &&
      lock->idempotency_key.empty())
    lock->idempotency_key = std::to_string(parts.runtime.random());
}

bool RequestCall::follows_keys() const {
  const auto* const events = std::get_if<EventsRequest>(&request);
  return events != nullptr && !awaits_initial_items(events->watch);
}

void RequestCall::run(Services& parts, const AuthContext& pass, Callback<Reply>&& done) {
  if (pass.user)
    if (auto refused = parts.holdings.admit(*pass.user, request, done))
      return done(std::move(*refused));
  if (auto* const events = std::get_if<EventsRequest>(&request)) {
    if (awaits_initial_items(events->watch))
      return read_initial_items({parts.runtime, parts.ticker, parts.membership, parts.routes,
                                 parts.queries, parts.watches},
                                std::move(*events), scan_as(parts, pass), std::move(done));
    if (pass.who.is_outsider()) guard_take(parts, *events, pass);
  }
  if (pass.user) {
    if (auto* const list = std::get_if<LeaseListRequest>(&request))
      if (auto refused = narrow_to_own_leases(*pass.user, *list)) return done(std::move(*refused));
    if (auto* const list = std::get_if<LockListRequest>(&request))
      skip_hidden_locks(*pass.user, *list);
    auto* const lease = std::get_if<LeaseRequest>(&request);
    if (lease != nullptr && needs_look_at_keys(*lease, *pass.user))
      return renew_if_allowed(parts, std::move(*lease), pass.user, std::move(done));
    std::stop_token* const stop = stop_token_of(request);
    if (stop != nullptr && wait_of(request).count() > 0 && !may_write(request))
      parts.access.waiting.guard(request, pass.who, *stop, done);
  }
  dispatch_request(parts, std::move(request), pass, std::move(done));
}

void RequestCall::allow(Micros wait, Timeout left) {
  set_timeout(request, left);
  // Keep a wait of at least 1 ms. A waiter whose time is over must still leave the queue, and a
  // request without a wait skips that step.
  const std::chrono::milliseconds least{first_wait.count() > 0 ? 1 : 0};
  set_wait(request, std::max(std::chrono::ceil<std::chrono::milliseconds>(wait), least));
}

/// A poll whose events were all hidden from the user goes on waiting, so that it does not reveal
/// when they happened.
bool RequestCall::conclude(const Principal& user, Reply& reply, Micros waited) {
  auto* const batch = std::get_if<EventBatch>(&reply);
  const bool had_events = batch != nullptr && !batch->events.empty();
  filter_reply(user, request, reply);
  if (batch != nullptr && batch->initial) return true;
  if (!had_events || !batch->events.empty() || batch->more || waited >= first_wait) return true;
  std::get<EventsRequest>(request).watch.cursor = batch->cursor;
  return false;
}

}  // namespace cairn::kv
