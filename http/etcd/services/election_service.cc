// The Lock and Election services. They use the keys that etcd's clients use when they lock by
// themselves: each claim is a key NAME/LEASE, and the oldest one holds.
#include <utility>

#include "http/etcd/services/claim.h"
#include "http/etcd/services/conversions.h"
#include "http/etcd/services/services.h"
#include "http/handlers/event_stream.h"

namespace cairn::http::etcd {
namespace {

using OpKind = kv::RangeOp::Kind;

kv::RangeRead oldest_claim_of(const std::string& name) {
  return {.keys = claims_of(name), .query = {.limit = 1, .order = kv::ItemField::kCreateRevision}};
}

kv::RangeOp put_claim(const wire::LeaderKey& claim, std::string value) {
  return {.kind = OpKind::kPut,
          .keys = {claim.key},
          .value = std::move(value),
          .lease = static_cast<kv::LeaseId>(claim.lease)};
}

kv::RangeTxn withdrawal_of(const wire::LeaderKey& claim) {
  kv::RangeTxn txn;
  txn.conditions.push_back(created_at(claim.key, claim.rev));
  txn.then.push_back({.kind = OpKind::kRemove, .keys = {claim.key}});
  return txn;
}

/// Tells each leader of an election, and each value that it proclaims.
class Observer final : public LastingCall, public std::enable_shared_from_this<Observer> {
 public:
  Observer(CallPtr call, std::stop_token stop, wire::LeaderRequest&& request)
      : call_(std::move(call)), stop_(std::move(stop)), name_(std::move(request.name)) {}

  void begin() {
    watch_ = {};
    ask(oldest_claim_of(name_), &Observer::found);
  }

  void on_room() override {
    if (std::exchange(awaits_room_, false)) poll();
  }

  void on_tick(Time /*now*/) override {
    if (std::exchange(has_failed_, false)) watch_.after ? poll() : begin();
  }

 private:
  /// It waits through passing errors, as a watch does.
  template <class Question>
  void ask(Question question, void (Observer::*then)(typename Question::Reply&)) {
    const bool is_admitted = call_->has_asked_store();
    call_->next_step().request(std::move(question), [this, self = shared_from_this(), then,
                                                     is_admitted](kv::Result<kv::Reply> reply) {
      has_failed_ = !reply && is_passing(reply.error()) &&
                    (is_admitted || reply.error().code != kv::Errc::kOverloaded);
      if (!has_failed_ && call_->check(reply))
        (this->*then)(std::get<typename Question::Reply>(*reply));
    });
  }

  void found(kv::RangePage& page) {
    watch_ = {.after = page.revision};
    if (page.items.empty()) {
      watch_.prefix = name_ + '/';
    } else {
      watch_.key = page.items[0].key;
      call_->send(wire::LeaderResponse{call_->header(page.revision),
                                       key_value_of(std::move(page.items[0]))});
    }
    poll();
  }

  void poll() {
    awaits_room_ = !call_->has_room();
    if (awaits_room_) return;
    ask(kv::EventsRequest{.watch = watch_, .wait = kClaimPollWait, .stop = stop_},
        &Observer::polled);
  }

  void polled(kv::EventBatch& batch) {
    for (kv::Event& event : batch.events) {
      if (watch_.key.empty() || event.kind == kv::Event::Kind::kRemove) return begin();
      const wire::ResponseHeader header = call_->header(event.item.mod_revision);
      call_->send(wire::LeaderResponse{header, key_value_of(std::move(event.item))});
    }
    watch_.after = batch.revision;
    poll();
  }

  const CallPtr call_;
  const std::stop_token stop_;
  const std::string name_;
  kv::WatchOptions watch_;  // the leader's key, or all claims while there is no leader
  bool awaits_room_ = false;
  bool has_failed_ = false;
};

}  // namespace

void serve_lock(const CallPtr& call, wire::LockRequest&& request) {
  serve_campaign(call, {.name = std::move(request.name), .lease = request.lease});
}

void serve_unlock(const CallPtr& call, wire::UnlockRequest&& request) {
  call->store().remove(std::move(request.key), {.timeout = call->timeout()},
                       [call](const kv::Result<kv::RemoveResult>& removed) {
                         if (call->check(removed)) ReplyWithHeader()(call, *removed);
                       });
}

void serve_campaign(const CallPtr& call, wire::CampaignRequest&& request) {
  const Context& context = call->context();
  const bool has_room = context.shared->withdrawals < context.door->options().watchers_max;
  const auto stop = has_room ? call->begin_wait() : std::nullopt;
  if (!stop) return call->finish(wire::errors::kTooManyRequests);
  const auto claim = std::make_shared<Claim>(call, *stop, std::move(request));
  call->attach(claim);
  claim->go_on();
}

void serve_proclaim(const CallPtr& call, wire::ProclaimRequest&& request) {
  if (!request.leader) return call->finish(wire::errors::kMissingLeaderKey);
  kv::RangeTxn txn;
  txn.conditions.push_back(created_at(request.leader->key, request.leader->rev));
  txn.then.push_back(put_claim(*request.leader, std::move(request.value)));
  ask_store(call, std::move(txn), [](const CallPtr& asking, const kv::RangeTxnResult& result) {
    result.succeeded ? ReplyWithHeader()(asking, result)
                     : asking->finish(wire::errors::kElectionNotLeader);
  });
}

void serve_leader(const CallPtr& call, wire::LeaderRequest&& request) {
  ask_store(call, oldest_claim_of(request.name), [](const CallPtr& asking, kv::RangePage& page) {
    if (page.items.empty()) return asking->finish(wire::errors::kElectionNoLeader);
    if (!asking->affords(page.items[0].value.size())) return;
    asking->reply(wire::LeaderResponse{asking->header(page.revision),
                                       key_value_of(std::move(page.items[0]))});
  });
}

void serve_observe(const CallPtr& call, wire::LeaderRequest&& request) {
  const auto stop = call->begin_wait();
  if (!stop) return call->finish(wire::errors::kTooManyRequests);
  const auto observer = std::make_shared<Observer>(call, *stop, std::move(request));
  call->attach(observer);
  observer->begin();
}

void serve_resign(const CallPtr& call, wire::ResignRequest&& request) {
  if (!request.leader) return call->finish(wire::errors::kMissingLeaderKey);
  ask_store(call, withdrawal_of(*request.leader), ReplyWithHeader());
}

}  // namespace cairn::http::etcd
