#include "http/etcd/services/claim.h"

#include <charconv>
#include <utility>

#include "http/etcd/services/conversions.h"
#include "http/handlers/event_stream.h"

namespace cairn::http::etcd {
namespace {

constexpr std::chrono::seconds kClaimTtl{60};  // of a claim that names no lease
constexpr std::chrono::milliseconds kClaimRetryAfter{250};

std::string fresh_idempotency_key(Context& context) {
  return "etcd-claim-" + std::to_string(context.store.node_id()) + '-' +
         std::to_string(context.shared->started.time_since_epoch().count()) + '-' +
         std::to_string(++context.shared->claim_puts);
}

kv::Compare last_put_at(const std::string& key, kv::Revision revision) {
  return {.key = key, .field = kv::Compare::Field::kModRevision, .number = revision};
}

}  // namespace

Claim::Claim(CallPtr call, std::stop_token stop, wire::CampaignRequest&& request)
    : call_(std::move(call)),
      stop_(std::move(stop)),
      claim_{.name = std::move(request.name), .lease = request.lease},
      value_(std::move(request.value)) {}

Claim::~Claim() {
  if (!has_failed_) return;
  SharedState& shared = *call_->context().shared;
  const std::lock_guard lock(shared.withdrawals_mutex);
  --shared.withdrawals;
  shared.withdrawal_ended.notify_all();
}

template <class Question>
void Claim::ask(Question question, void (Claim::*then)(typename Question::Reply&)) {
  const bool is_admitted = call_->has_asked_store();
  // The server takes back its own put even if the user may no longer do so.
  Backend& store = has_lost_rights_ ? call_->context().backend() : call_->next_step();
  store.request(std::move(question),
                [this, self = shared_from_this(), then, is_admitted](kv::Result<kv::Reply> reply) {
                  if (!reply) return failed(reply.error(), is_admitted);
                  (this->*then)(std::get<typename Question::Reply>(*reply));
                });
}

void Claim::go_on() {
  if (!call_->ended() && claim_.lease == 0)
    return ask(kv::LeaseRequest{.action = kv::LeaseRequest::Action::kGrant, .ttl = kClaimTtl},
               &Claim::was_leased);
  if (!call_->ended()) return needs_put_ ? put() : look();
  if (!open_put_.empty()) return put();
  if (own_put_ != 0) may_withdraw_ ? withdraw() : look();
}

void Claim::on_end(wire::Code code) {
  has_failed_ = code != wire::Code::kOk;
  if (has_failed_) ++call_->context().shared->withdrawals;
  // A node that stops may not live to see the end of the poll.
  if (std::exchange(waits_, false)) go_on();
}

void Claim::failed(const kv::Error& error, bool is_admitted) {
  using kv::Errc;
  const bool is_refused = !is_admitted && error.code == Errc::kOverloaded;
  const bool may_pass = is_passing(error) || error.code == Errc::kOutcomeUnknown ||
                        error.code == Errc::kCompacted ||
                        (call_->ended() && error.code == Errc::kFenced);
  if (!is_admitted && error.committed == kv::Committed::kNo) open_put_.clear();
  if (may_pass && !is_refused)
    return call_->store().loop().call_after(kClaimRetryAfter,
                                            [self = shared_from_this()] { self->go_on(); });
  if (!call_->ended()) {
    call_->fail(error);
    return go_on();
  }
  const bool is_denied = error.code == Errc::kForbidden || error.code == Errc::kUnauthenticated;
  const bool had_rights = is_denied && !std::exchange(has_lost_rights_, true);
  if (!std::exchange(open_put_, {}).empty() || had_rights) go_on();
}

void Claim::was_leased(kv::Lease& lease) {
  claim_.lease = as_signed(lease.id);
  go_on();
}

/// A put whose answer was lost is repeated, also after the call's end, to learn what it has done.
void Claim::put() {
  char hex[20];
  claim_.key = claim_.name + '/';
  claim_.key.append(hex, std::to_chars(hex, std::end(hex), claim_.lease, 16).ptr);
  if (open_put_.empty()) open_put_ = fresh_idempotency_key(call_->context());
  kv::Txn txn{.conditions = {last_put_at(claim_.key, last_seen_)},
              .then = {kv::TxnOp::put(claim_.key, value_)},
              .otherwise = {kv::TxnOp::get(claim_.key)}};
  txn.then[0].lease = static_cast<kv::LeaseId>(claim_.lease);
  txn.idempotency_key = open_put_;
  ask(std::move(txn), &Claim::was_put);
}

void Claim::was_put(kv::TxnResult& result) {
  open_put_.clear();
  if (result.succeeded) {
    needs_put_ = false;
    own_put_ = result.revision;
    may_withdraw_ = last_seen_ == 0;
    if (last_seen_ == 0) claim_.rev = as_signed(result.revision);
    return go_on();
  }
  kv::Item found = std::move(result.results.at(0).item).value_or(kv::Item());
  last_seen_ = found.mod_revision;
  claim_.rev = as_signed(found.create_revision);
  if (is_lock()) value_ = std::move(found.value);
  go_on();
}

void Claim::look() {
  kv::RangeTxn txn;
  txn.conditions.push_back(created_at(claim_.key, claim_.rev));
  txn.then.push_back({.keys = {claim_.key}, .query = {.keys_only = true}});
  txn.then.push_back({.keys = claims_of(claim_.name),
                      .query = {.limit = 1,
                                .order = kv::ItemField::kCreateRevision,
                                .descending = true,
                                .keys_only = true,
                                .max_create_revision = zero_if_negative(claim_.rev - 1)}});
  ask(std::move(txn), &Claim::has_looked);
}

void Claim::has_looked(kv::RangeTxnResult& result) {
  if (!result.succeeded || claim_.rev == 0)
    return call_->finish({wire::Code::kUnknown, "mutex: session is expired"});
  last_seen_ = result.results.at(0).items.at(0).mod_revision;
  const std::vector<kv::Item>& older = result.results.at(1).items;
  may_withdraw_ = may_withdraw_ || !older.empty();
  if (call_->ended()) return may_withdraw_ ? withdraw() : void();
  if (!older.empty()) return await_end_of(older[0].key, result.revision);
  needs_put_ = last_seen_ != own_put_;
  if (needs_put_) return put();
  const wire::ResponseHeader header = call_->header(result.revision);
  is_lock() ? call_->end_with(wire::LockResponse{header, claim_.key})
            : call_->end_with(wire::CampaignResponse{header, claim_});
}

void Claim::await_end_of(const std::string& key, kv::Revision after) {
  waits_ = true;
  call_->next_step().request(
      kv::EventsRequest{.watch = {.key = key, .after = after, .only = kv::Event::Kind::kRemove},
                        .wait = kClaimPollWait,
                        .stop = stop_},
      [this, self = shared_from_this()](const kv::Result<kv::Reply>& reply) {
        if (!std::exchange(waits_, false)) return;
        reply || call_->ended() ? go_on() : failed(reply.error(), true);
      });
}

void Claim::withdraw() {
  ask(kv::Txn{.conditions = {last_put_at(claim_.key, own_put_)},
              .then = {kv::TxnOp::remove(claim_.key)}},
      &Claim::was_withdrawn);
}

}  // namespace cairn::http::etcd
