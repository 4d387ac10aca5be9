// One Lock or Campaign call: it puts the key NAME/LEASE, and answers once all older claims have
// gone. It waits through passing errors, and if it fails, it withdraws its claim as soon as it can.
//
// Calls with the same lease share a key, so a withdrawal must never take the claim of another one.
// Therefore each call puts the key itself, and is granted only while its put is the last. A call
// withdraws only while its put is the last, and only if no call can have been granted before that
// put: it made the key, or an older claim was still there.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>

#include "cairn/kv/ranges.h"
#include "http/etcd/services/call.h"

namespace cairn::http::etcd {

/// A claim that has ended while it waits is noticed within this time.
inline constexpr std::chrono::seconds kClaimPollWait{10};

[[nodiscard]] inline kv::KeySpan claims_of(const std::string& name) {
  return {name + '/', name + '0'};
}

[[nodiscard]] inline kv::RangeCondition created_at(const std::string& key, std::int64_t revision) {
  return {.keys = {key}, .field = kv::ItemField::kCreateRevision, .number = revision};
}

/// It has one request or timer under way at a time, which keeps it alive beyond its call.
class Claim final : public LastingCall, public std::enable_shared_from_this<Claim> {
 public:
  Claim(CallPtr call, std::stop_token stop, wire::CampaignRequest&& request);
  ~Claim() override;

  /// Takes the next step.
  void go_on();
  void on_end(wire::Code code) override;

 private:
  template <class Question>
  void ask(Question question, void (Claim::*then)(typename Question::Reply&));
  void failed(const kv::Error& error, bool is_admitted);

  void was_leased(kv::Lease& lease);
  void put();
  void was_put(kv::TxnResult& result);
  void look();
  void has_looked(kv::RangeTxnResult& result);
  void await_end_of(const std::string& key, kv::Revision after);
  void withdraw();
  void was_withdrawn(kv::TxnResult& /*result*/) {}

  [[nodiscard]] bool is_lock() const { return call_->method()->method == wire::Method::kLock; }

  const CallPtr call_;
  const std::stop_token stop_;
  wire::LeaderKey claim_;
  std::string value_;
  bool needs_put_ = true;
  kv::Revision last_seen_ = 0;  // the key's mod revision, on which the put depends; 0: absent
  std::string open_put_;        // the idempotency key of a put that may have taken effect
  kv::Revision own_put_ = 0;
  bool may_withdraw_ = false;
  bool waits_ = false;  // for the end of an older claim
  bool has_failed_ = false;
  bool has_lost_rights_ = false;
};

}  // namespace cairn::http::etcd
