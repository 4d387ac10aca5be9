// The Lease service.
#include <algorithm>
#include <deque>
#include <utility>

#include "http/etcd/services/conversions.h"
#include "http/etcd/services/services.h"

namespace cairn::http::etcd {
namespace {

using LeaseAction = kv::LeaseRequest::Action;

constexpr std::int64_t kTtlSecondsMin = 2;  // that of etcd with its usual election timeout
constexpr std::size_t kRenewalsUnderWayMax = 256;
constexpr std::uint32_t kLeasesPerPage = 10'000;

std::int64_t whole_seconds(std::chrono::milliseconds time) {
  return std::chrono::floor<std::chrono::seconds>(time).count();
}

/// `then` gets null if there is no such lease. Any other error ends the call.
void ask_about_lease(const CallPtr& call, Backend& store, LeaseAction action, std::int64_t id,
                     std::function<void(kv::Lease*)> then) {
  if (id == 0) return then(nullptr);
  store.request(
      kv::LeaseRequest{
          .action = action, .id = static_cast<kv::LeaseId>(id), .timeout = call->timeout()},
      [call, then = std::move(then)](kv::Result<kv::Reply> reply) {
        if (call->ended()) return;
        if (!reply && reply.error().code == kv::Errc::kLeaseNotFound) return then(nullptr);
        if (call->check(reply)) then(&std::get<kv::Lease>(*reply));
      });
}

void list_leases(const CallPtr& asking, std::string cursor, std::vector<wire::LeaseId> so_far) {
  ask_store(asking, kv::LeaseListRequest{.limit = kLeasesPerPage, .cursor = std::move(cursor)},
            [ids = std::move(so_far)](const CallPtr& call, kv::LeaseList& page) mutable {
              if (!call->affords(page.leases.size() * sizeof(wire::LeaseId))) return;
              for (const kv::ListedLease& lease : page.leases) ids.push_back({as_signed(lease.id)});
              call->hold(ids.size() * sizeof(wire::LeaseId));
              if (page.next) return list_leases(call, std::move(*page.next), std::move(ids));
              call->reply(wire::LeaseLeasesResponse{call->header(page.revision), std::move(ids)});
            });
}

/// Renews many leases at a time, and answers in the order of the requests.
class KeepAliveStream final : public LastingCall,
                              public std::enable_shared_from_this<KeepAliveStream> {
 public:
  explicit KeepAliveStream(CallPtr call) : call_(std::move(call)) {}

  void on_request(std::string_view message) override {
    wire::LeaseId request;
    if (!call_->decode(message, request)) return;
    Renewal& renewal = renewals_.emplace_back(Renewal{request.id, std::nullopt});
    if (renewals_.size() == kRenewalsUnderWayMax) call_->pause();
    ask_about_lease(call_, call_->store(), LeaseAction::kKeepAlive, request.id,
                    [self = shared_from_this(), &renewal](const kv::Lease* lease) {
                      renewal.ttl = lease != nullptr ? whole_seconds(lease->ttl) : 0;
                      self->send_done();
                    });
  }

  void on_requests_end() override {
    requests_ended_ = true;
    send_done();
  }

 private:
  struct Renewal {
    std::int64_t id;
    std::optional<std::int64_t> ttl;
  };

  void send_done() {
    for (; !renewals_.empty() && renewals_.front().ttl; renewals_.pop_front()) {
      const Renewal& done = renewals_.front();
      call_->send(wire::LeaseKeepAliveResponse{call_->header(), done.id, *done.ttl});
      call_->resume();
    }
    if (requests_ended_ && renewals_.empty()) call_->finish();
  }

  const CallPtr call_;
  std::deque<Renewal> renewals_;  // Its elements never move.
  bool requests_ended_ = false;
};

}  // namespace

void serve_grant(const CallPtr& call, wire::LeaseGrantRequest&& request) {
  if (request.ttl > whole_seconds(kv::kLeaseTtlMax))
    return call->finish(wire::errors::kLeaseTtlTooLarge);
  const std::chrono::seconds ttl{std::max(request.ttl, kTtlSecondsMin)};
  const kv::LeaseRequest grant{.action = LeaseAction::kGrant,
                               .id = static_cast<kv::LeaseId>(request.id),
                               .ttl = ttl,
                               .timeout = call->timeout()};
  call->next_step().request(grant, [call](const kv::Result<kv::Reply>& reply) {
    if (!call->check(reply)) return;
    const auto& lease = std::get<kv::Lease>(*reply);
    call->reply(wire::LeaseGrantResponse{.header = call->header(lease.revision),
                                         .id = as_signed(lease.id),
                                         .ttl = whole_seconds(lease.ttl)});
  });
}

void serve_revoke(const CallPtr& call, wire::LeaseId&& request) {
  ask_about_lease(call, call->store(), LeaseAction::kRevoke, request.id,
                  [call](const kv::Lease* lease) {
                    lease != nullptr ? ReplyWithHeader()(call, *lease)
                                     : call->finish(wire::errors::kLeaseNotFound);
                  });
}

void serve_time_to_live(const CallPtr& call, wire::LeaseTimeToLiveRequest&& request) {
  Backend& store = call->store({.all_or_nothing = request.keys});
  ask_about_lease(
      call, store, LeaseAction::kInspect, request.id, [call, request](kv::Lease* lease) {
        wire::LeaseTimeToLiveResponse response{
            .header = call->header(), .id = request.id, .ttl = -1};
        if (lease == nullptr) return call->reply(response);
        response.ttl = whole_seconds(std::min(lease->remaining, lease->ttl));
        response.granted_ttl = whole_seconds(lease->ttl);
        if (!request.keys) return call->reply(response);
        if (lease->more)
          return call->finish({wire::Code::kOutOfRange,
                               "cairn: the lease has too many keys to list: ask without them"});
        response.keys = std::move(lease->keys);
        if (call->affords(0)) call->reply(response);
      });
}

void serve_leases(const CallPtr& call, wire::EmptyRequest&& /*request*/) {
  list_leases(call, {}, {});
}

void open_keep_alive(const CallPtr& call) {
  call->attach(std::make_shared<KeepAliveStream>(call));
}

}  // namespace cairn::http::etcd
