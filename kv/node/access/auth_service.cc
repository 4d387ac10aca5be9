#include "kv/node/access/auth_service.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string>

#include "kv/command/codec/auth_stamp.h"
#include "kv/command/requests/traits.h"
#include "kv/node/access/tokens.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/replica/rpc/fan_out.h"

namespace cairn::kv {
namespace {

/// Refuses fields that the action does not use. The caller meant them to narrow the action, so
/// ignoring them would grant or revoke too much.
std::optional<Error> refuse_unused_fields(const AuthRequest& asked) {
  using enum AuthRequest::Action;
  const auto is = [&asked](auto... actions) { return ((asked.action == actions) || ...); };
  if ((!asked.roles.empty() && !is(kPutUser, kAssignRoles, kUnassignRoles)) ||
      (!asked.grants.empty() && !is(kPutRole, kGrant, kRevoke)) ||
      (asked.ttl.count() != 0 && !makes_token(asked.action)))
    return Error(Errc::kBadRequest, "this action takes no such roles, grants or ttl");
  if (is(kRevokeToken) && asked.token_id == 0)
    return Error(Errc::kBadRequest, "revoking a token needs its token_id");
  return std::nullopt;
}

constexpr std::size_t kAuthChangesMax = 1024;
/// Users may queue this many changes. The rest of the queue is kept for administrators, so that no
/// user can hold up their own removal.
constexpr std::size_t kAuthChangesOfUsersMax = 16;
constexpr Micros kSpreadGrace = std::chrono::seconds{1};
constexpr Micros kFloorRaiseTimeout = std::chrono::seconds{5};

/// Returns the partition's auth revision if it refused a change for a mismatch of revisions.
std::optional<std::uint64_t> other_revision_in(const Result<Answer>& answer) {
  if (!answer || (answer->error != Errc::kRevisionMismatch && auth_floor_in(*answer) == 0))
    return std::nullopt;
  return answer->revision;
}

Error change_not_begun(Error error) {
  if (error.committed == Committed::kUnknown) return no_leader(error.detail);
  return error;
}

Error change_not_everywhere(const Error& error) {
  return {Errc::kOutcomeUnknown,
          "the change is made, but some partition does not have it yet: it gets it once it has a "
          "leader, and a repeat of the request waits for that (" +
              error.detail + ")",
          Committed::kPartial};
}

}  // namespace

void AuthService::answer(AuthRequest&& asked, const Caller& who, Micros deadline,
                         Callback<AuthState> done) {
  if (asked.action == AuthRequest::Action::kRestoreAdmin && who.is_outsider())
    return done(Error(Errc::kForbidden, "only the program that runs a node may do this"));
  if (auto refused = refuse_unused_fields(asked)) return done(std::move(*refused));
  Job job{std::move(asked), who, deadline, std::move(done)};
  if (!is_change(job.asked.action))
    return copy_.confirm([this, job = std::move(job)] { read(job); });
  const Result<const Principal*> user = user_of(job);
  const bool administers = user && (*user == nullptr || (*user)->administrator);
  if (changes_.size() >= (administers ? kAuthChangesMax : kAuthChangesOfUsersMax))
    return job.done(overloaded("too many changes of rights wait at this node"));
  changes_.push_back(std::move(job));
  begin_change();
}

Result<const Principal*> AuthService::user_of(const Job& job) {
  const Request request = job.asked;
  const Intent what{.kind = Intent::Kind::kRequest, .request = &request};
  if (auto refused = needs_.rights.refuse(what, job.who)) return std::move(*refused);
  const Principal* user =
      job.who.is_outsider() ? needs_.rights.principal_of(job.who).get() : nullptr;
  return user != nullptr && user->status == AuthStatus::kUser ? user : nullptr;
}

void AuthService::read(const Job& job) {
  const Result<const Principal*> user = user_of(job);
  if (!user) return job.done(user.error());
  job.done(read_policy(copy_.policy(), job.asked, *user));
}

// --- changes -----------------------------------------------------------------------------------

void AuthService::begin_change() {
  if (changes_.empty() || std::exchange(changing_, true)) return;
  copy_.confirm([this] {
    if (!makes_token(changes_.front().asked.action) || copy_.policy().enabled) return propose();
    // First check that all partitions take changes: if access control came on and the answer then
    // failed, the only token would be lost.
    const PolicyPtr policy = copy_.shared();
    spread(change_between(*policy, *policy), policy, 0, [this](const Result<void>& reached) {
      reached ? propose() : finish(change_not_begun(reached.error()));
    });
  });
}

void AuthService::propose() {
  const Job& job = changes_.front();
  if (needs_.runtime.now() >= job.deadline)
    return finish(Error(Errc::kTimeout, "rights were not changed in time"));
  const Result<const Principal*> user = user_of(job);
  if (!user) return finish(user.error());
  Editor editor{*user, needs_.rights.date_ms()};
  if (makes_token(job.asked.action))
    editor.fresh_token = make_token([this] { return needs_.runtime.random(); });
  Result<Edited> edited = edit_policy(copy_.policy(), job.asked, editor);
  // Send even a failed or no-op edit to partition 0, as an empty change. An error is valid only if
  // this node's policy was current, and a no-op may be the retry of a change that has reached only
  // some partitions.
  const PolicyPtr policy =
      edited ? std::make_shared<const Policy>(std::move(edited->policy)) : copy_.shared();
  const Result<AuthState> reply = edited ? Result<AuthState>(edited->reply) : edited.error();
  const PolicyChange change = change_between(copy_.policy(), *policy);
  Command command = policy_command(change);
  // Changing the policy while access control is off needs kEarlyUsersLevel. Below that level, the
  // change would make partitions refuse the writes in flight.
  if (!policy->enabled && !copy_.policy().enabled && policy->revision != change.base)
    command.level = kEarlyUsersLevel;
  if (*user != nullptr) attach_auth_stamp(command, auth_stamp_of(**user));
  needs_.submit(ordering_group(), std::move(command), job.deadline,
                [this, change, policy, reply](const Result<Answer>& answer) {
                  proposed(change, policy, reply, answer);
                });
}

void AuthService::proposed(const PolicyChange& change, const PolicyPtr& policy,
                           const Result<AuthState>& reply, const Result<Answer>& answer) {
  if (const std::optional<std::uint64_t> theirs = other_revision_in(answer)) {
    const auto again = [this](const Result<void>& level) {
      level ? propose() : finish(change_not_begun(level.error()));
    };
    const Micros deadline = changes_.front().deadline;
    copy_.hear(needs_.routes.leader(ordering_group()), *theirs);
    if (*theirs > change.base) return copy_.catch_up(deadline, again);
    // Partition 0 is behind, as a restore or a recovery can leave it, so send it the whole policy.
    return raise(ordering_group(), whole_policy(copy_.policy()), copy_.shared(), deadline, again);
  }
  if (!answer) return finish(reply ? answer.error() : change_not_begun(answer.error()));
  if (answer->error) return finish(refusal_of(*answer));
  if (!reply) return finish(reply);
  copy_.adopt(policy);
  AuthState made = *reply;
  made.revision = answer->revision;
  spread(change, policy, 1, [this, made](const Result<void>& everywhere) {
    if (!everywhere) return finish(change_not_everywhere(everywhere.error()));
    copy_.tell_peers([this, made] { finish(made); });
  });
}

void AuthService::finish(Result<AuthState> result) {
  // A stopping node fails each change at once, so empty the queue in a loop, not by recursion.
  const bool stopping = !result && result.error().code == Errc::kShuttingDown;
  do {
    const Callback<AuthState> done = std::move(changes_.front().done);
    changes_.pop_front();
    done(result);
  } while (stopping && !changes_.empty());
  changing_ = false;
  begin_change();
}

void AuthService::spread(const PolicyChange& change, const PolicyPtr& policy, std::uint32_t first,
                         Callback<void> done) {
  const auto from_first = [first](const PartitionMap& map) {
    std::vector<raft::GroupId> groups = map.groups();
    groups.erase(groups.begin(), groups.begin() + std::min(first, map.size()));
    return groups;
  };
  const auto step = [this, change, policy, deadline = changes_.front().deadline](
                        std::size_t, raft::GroupId group, Callback<void> raised) {
    raise(group, change, policy, deadline, std::move(raised));
  };
  visit_partitions(needs_.routes.map(), from_first, step, std::move(done), {.awaits_all = true});
}

void AuthService::raise(raft::GroupId group, const PolicyChange& change, const PolicyPtr& policy,
                        Micros deadline, Callback<void> done) {
  auto answered = [=, this, done = std::move(done)](const Result<Answer>& answer) {
    const std::optional<std::uint64_t> theirs = other_revision_in(answer);
    if (answer && (!answer->error || theirs >= policy->revision)) return done({});
    // After a lost leader, try again: sending the policy twice is harmless.
    const bool lost = !answer && answer.error().code == Errc::kOutcomeUnknown;
    if ((theirs || lost) && policy->revision != 0 && needs_.runtime.now() < deadline)
      return raise(group, whole_policy(*policy), policy, deadline, done);
    done(answer ? refusal_of(*answer) : answer.error());
  };
  needs_.submit(group, policy_command(change), deadline, std::move(answered));
}

void AuthService::tick() {
  const PolicyPtr policy = copy_.shared();
  const Micros now = needs_.runtime.now();
  if (std::exchange(seen_revision_, policy->revision) != policy->revision)
    lagging_after_ = now + kSpreadGrace;
  if (policy->revision == 0 || now < lagging_after_) return;
  for (const auto& [id, replica] : needs_.replicas.all()) {
    const raft::GroupId group = id;
    if (group == kMetadataGroup || !replica->serves() || raising_.contains(group) ||
        needs_.data.shared_engine()->auth_floor(group) >= policy->revision)
      continue;
    raising_.insert(group);
    raise(group, whole_policy(*policy), policy, now + kFloorRaiseTimeout,
          [this, group](const Result<void>&) { raising_.erase(group); });
  }
}

}  // namespace cairn::kv
