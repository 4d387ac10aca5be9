#include "kv/node/service/admission/policy_stand_in.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string>

#include "kv/cluster/identity/last_policy.h"
#include "kv/node/access/needs.h"
#include "kv/node/access/principal.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

constexpr Micros kLastPolicyRetry = std::chrono::minutes{1};
constexpr std::size_t kTellingPeersMax = 1024;

}  // namespace

void PolicyStandIn::recall() {
  if (!runtime_.seams().keeps_last_policy) return;
  const auto read = read_last_policy(*runtime_.seams().files, runtime_.options().data_dir);
  last_is_damaged_ = !read;
  const std::optional<LastPolicy> stored = read ? *read : std::nullopt;
  if (!stored) return;
  last_ = decode_whole_policy(stored->encoded);
  last_is_damaged_ = !last_;
  stored_cluster_ = stored->cluster_id;
  stored_revision_ = last_ ? last_->revision : 0;
}

void PolicyStandIn::remember(const std::shared_ptr<const Policy>& policy) {
  const std::uint64_t cluster = needs_.membership.record().cluster_id;
  const bool is_stored = cluster == stored_cluster_ && policy->revision <= stored_revision_;
  if (!runtime_.seams().keeps_last_policy || policy->revision == 0 || is_stored || storing_ ||
      runtime_.now() < next_store_)
    return;
  storing_ = true;
  const auto written = std::make_shared<Result<void>>();
  runtime_.run(
      Worker::kScrub,
      [written, policy, cluster, files = runtime_.seams().files,
       dir = runtime_.options().data_dir] {
        *written =
            write_last_policy(*files, dir, {cluster, encode_policy_change(whole_policy(*policy))});
      },
      [this, written, cluster, revision = policy->revision] {
        storing_ = false;
        if (*written) {
          stored_cluster_ = cluster;
          stored_revision_ = revision;
          return;
        }
        next_store_ = runtime_.now() + kLastPolicyRetry;
        runtime_.log(LogLine::Level::kWarning,
                     "the spare copy of the rights was not stored: " + written->error().message());
      });
}

void PolicyStandIn::hear(NodeNumber peer, bool access_control) {
  if (!access_control)
    peers_with_access_control_.erase(peer);
  else if (peers_with_access_control_.size() < kTellingPeersMax)
    peers_with_access_control_.insert(peer);
}

/// Says whether a local partition replica has caught up, and so would have the policy if any.
bool PolicyStandIn::has_current_partition() const {
  return needs_.life.works() && std::ranges::any_of(needs_.replicas.all(), [](const auto& one) {
           return one.first != kMetadataGroup && one.second->caught_up();
         });
}

bool PolicyStandIn::last_policy_applies() const {
  return last_ && last_->enabled &&
         (needs_.life.joining() || needs_.membership.record().cluster_id == stored_cluster_);
}

std::optional<Error> PolicyStandIn::refuse(const Intent& what, const Caller& who) const {
  const bool is_about_node = concerns_only_the_node(what);
  if (!runtime_.options().awaits_access_control) {
    if (!is_about_node && !who.is_stranger()) return std::nullopt;
    // A stranger's token may be good in a cluster that this node has yet to hear from. So the
    // refusal must be one after which the client tries another node.
    const bool may_be_on = last_policy_applies() || last_is_damaged_ ||
                           !peers_with_access_control_.empty() ||
                           (who.is_stranger() && !who.login->credentials.token.empty());
    if (!may_be_on || has_current_partition()) return refuse_stranger(who);
  }
  if (!who.login ||
      (who.login->credentials.token.empty() && who.login->credentials.certificate_name.empty()))
    return refuse_auth_status(AuthStatus::kMissing);
  if (!is_about_node || !last_policy_applies())
    return no_leader(
        "this node cannot check credentials until it has its cluster's users: ask another node, "
        "or read this one's log");
  const Principal user = resolve_principal(*last_, who.login->credentials);
  if (auto refused = refuse_auth_status(user.status_at(runtime_.cluster_clock().token_date_ms())))
    return refused;
  return refuse_needs(user, what);
}

}  // namespace cairn::kv
