#include "kv/node/service/admission/access_control.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "kv/node/access/edits.h"
#include "kv/node/hosting/runtime/expiry_text.h"

namespace cairn::kv {

AccessControl::AccessControl(NodeRuntime& runtime, const PolicyCopy::Needs& needs, Submit submit)
    : copy(needs),
      stand_in(runtime, needs),
      token_date(runtime),
      rights(copy, std::bind_front(&ClusterClock::token_date_ms, &runtime.cluster_clock())),
      service({runtime, needs.routes, needs.replicas, needs.data, rights, std::move(submit)}),
      runtime_(runtime),
      life_(needs.life) {
  rights.judge_without_policy(std::bind_front(&PolicyStandIn::refuse, &stand_in));
  copy.on_change([this] {
    publish();
    if (life_.works()) stand_in.remember(copy.shared());
    runtime_.after(Micros{0}, [this] { waiting.review(); });  // later: a request may be running
  });
}

void AccessControl::publish() {
  published->publish({copy.shared(), rights.date_ms()});
}

void AccessControl::tick() {
  copy.tick();
  if (life_.works()) service.tick();
  if (life_.works()) stand_in.remember(copy.shared());
  token_date.tick(*copy.shared());
  if (!copy.shared()->enabled) return;
  publish();
  if (runtime_.now() < next_review_) return;
  next_review_ = runtime_.now() + std::chrono::seconds{1};
  waiting.review();  // ends waiting reads of expired tokens
}

std::optional<std::chrono::milliseconds> AccessControl::admin_token_left() const {
  const Policy& policy = *copy.shared();
  const std::uint64_t end_ms = policy.enabled ? administrators_end_ms(policy, 0) : 0;
  if (end_ms == 0) return std::nullopt;
  return std::chrono::milliseconds(end_ms) - std::chrono::milliseconds(rights.date_ms());
}

void AccessControl::add_warnings(std::vector<NodeWarning>& out) const {
  token_date.add_warnings(out);
  const auto left = admin_token_left();
  if (!left || *left >= kExpiryNotice) return;
  out.push_back({"the last token of an administrator " + expiry_text(*left) +
                 (left->count() > 0 ? ": make another with kvctl auth token create"
                                    : ": start a node with --admin-token-to")});
}

void AccessControl::add_metrics(Samples& out) const {
  const Policy& policy = *copy.shared();
  const std::uint64_t now_ms = rights.date_ms();
  out.gauge("cairn_access_enabled", "1 while access control is on", policy.enabled ? 1 : 0);
  out.gauge("cairn_auth_revision", "the revision of this node's copy of users, roles and tokens",
            static_cast<double>(policy.revision));
  out.gauge("cairn_access_users", "users", static_cast<double>(policy.users.size()));
  const auto live = [now_ms](const auto& token) { return token.second.is_live(now_ms); };
  out.gauge("cairn_access_tokens", "tokens that are neither expired nor revoked",
            static_cast<double>(std::count_if(policy.tokens.begin(), policy.tokens.end(), live)));
  const std::uint64_t end_ms = std::max(administrators_end_ms(policy, now_ms), now_ms);
  out.gauge("cairn_access_admin_token_seconds", "until the last administrator's token expires",
            static_cast<double>(end_ms - now_ms) / 1000);
  if (const auto left = admin_token_left())
    out.gauge("cairn_auth_admin_token_expiry_seconds",
              "until the last administrator's token expires; absent if there is none to expire",
              std::chrono::duration<double>(*left).count());
  constexpr std::array kReasons{std::pair{AuthStatus::kUser, "forbidden"},
                                std::pair{AuthStatus::kMissing, "missing"},
                                std::pair{AuthStatus::kUnknownToken, "unknown_token"},
                                std::pair{AuthStatus::kUnknownCertificate, "unknown_certificate"},
                                std::pair{AuthStatus::kExpired, "expired"},
                                std::pair{AuthStatus::kRevoked, "revoked"}};
  const Rights::Counters& counted = rights.counters();
  for (const auto& [status, reason] : kReasons)
    out.counter("cairn_access_refused_total", "requests refused by access control, by reason",
                counted.by_status[static_cast<std::size_t>(status)],
                label("reason", std::string(reason)));
  out.counter("cairn_access_judged_again_total",
              "requests checked again because rights changed while they were in flight",
              counted.judged_again);
}

}  // namespace cairn::kv
