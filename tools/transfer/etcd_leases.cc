#include "tools/transfer/etcd_leases.h"

#include <algorithm>
#include <set>
#include <vector>

#include "tools/lib/output/console.h"
#include "tools/lib/text/json_view.h"

namespace cairn::tools::transfer {
namespace {

/// A lease may end before its keys are written. They then get a lease of this length.
constexpr std::chrono::seconds kEndedLeaseTtl{5};

std::string lease_path(std::uint64_t id) {
  return "/v1/leases/" + std::to_string(id);
}

std::uint64_t post_lease(Session& session, std::chrono::milliseconds ttl, const std::string& more) {
  std::string body = "{\"ttl\":";
  append_seconds(body, static_cast<std::uint64_t>(ttl.count()));
  const std::string answer = session.send(
      {"POST",
       "/v1/leases",
       {{"Idempotency-Key", random_idempotency_key()}, {"Content-Type", "application/json"}},
       body + more + '}'});
  return json_number(json_object(answer), "id");
}

/// Returns nothing if the cluster has no such lease.
std::optional<std::string> send_to_lease(Session& session, const char* method, std::uint64_t id) {
  HttpRequest request{method, lease_path(id), {}, ""};
  if (request.method != "GET") request.fields = {{"Idempotency-Key", random_idempotency_key()}};
  try {
    return session.send(std::move(request));
  } catch (const RequestFailure& failure) {
    if (failure.code() != "lease_not_found") throw;
    return std::nullopt;
  }
}

}  // namespace

LeaseCopies::LeaseCopies(EtcdClient& source, Session& session)
    : source_(source),
      session_(session),
      partitions_(session.partition_map()),
      renewer_(
          [this, options = SessionOptions{session.options().endpoints, session.options().timeout}](
              const std::stop_token& stop) { keep_renewing(options, stop); }) {}

std::size_t LeaseCopies::count() {
  const std::lock_guard lock(mutex_);
  return copies_.size();
}

bool LeaseCopies::take_loss() {
  const std::lock_guard lock(mutex_);
  return std::exchange(lost_one_, false);
}

void LeaseCopies::forget() {
  const std::lock_guard lock(mutex_);
  copies_.clear();
  lost_one_ = false;
}

std::uint64_t LeaseCopies::copy_for(const Record& record) {
  const Name name{record.lease, partitions_.partition_of(record.key)};
  {
    const std::lock_guard lock(mutex_);
    if (const auto found = copies_.find(name); found != copies_.end()) return found->second.id;
  }
  return grant(name, record.key);
}

void LeaseCopies::stop_keeping_ids() {
  if (!std::exchange(keeps_ids_, false)) return;
  say("warning: the leases get new ids, since only a cluster of one partition "
      "lets a client choose them. Their owners cannot renew them, so their keys end one ttl after "
      "this import");
}

bool LeaseCopies::grant_with_id(Copy& copy, bool original_lives) {
  try {
    post_lease(session_, copy.ttl, R"(,"id":")" + std::to_string(copy.id) + '"');
    return true;
  } catch (const RequestFailure& failure) {
    if (failure.code() == "bad_request" || failure.code() == "upgrade_pending") return false;
    if (failure.code().empty() || failure.answer.response.status != 409) throw;
  }
  // An earlier run has granted it.
  const auto existing = send_to_lease(session_, "PUT", copy.id);
  if (!existing) return grant_with_id(copy, original_lives);
  const std::chrono::milliseconds ttl(milliseconds_of(json_object(*existing), "ttl"));
  if (original_lives && ttl != copy.ttl)
    throw Failure("the cluster has a lease " + std::to_string(copy.id) +
                  " with another ttl than the source's. Revoke it, and run the import again");
  copy.ttl = ttl;
  return true;
}

std::uint64_t LeaseCopies::grant(const Name& name, const std::string& near) {
  const auto original = source_.ask<wire::LeaseTimeToLiveResponse>(
      wire::Method::kLeaseTimeToLive,
      wire::LeaseTimeToLiveRequest{.id = static_cast<std::int64_t>(name.first)});
  if (original.granted_ttl > static_cast<std::int64_t>(kTtlMillisecondsMax / 1000))
    throw Failure("the source's lease " + std::to_string(original.id) +
                  " lasts longer than 10 years, the most that Cairn allows. Move its keys to a "
                  "shorter lease, or give --leased");
  const bool lives = original.granted_ttl > 0;
  Copy copy{name.first, lives ? std::chrono::seconds(original.granted_ttl) : kEndedLeaseTtl,
            Clock::now()};
  if (session_.partitions() > 1 || (keeps_ids_ && !grant_with_id(copy, lives))) stop_keeping_ids();
  if (!keeps_ids_) {
    if (near.empty()) return 0;  // A lease that has neither its id nor keys is of no use.
    std::string member = ",";
    append_json_member(member, "near", near);
    copy.id = post_lease(session_, copy.ttl, member);
  }
  const std::lock_guard lock(mutex_);
  copies_[name] = copy;
  return copy.id;
}

/// The user of a prefix may be denied the list. revoke_ended() then asks about each lease.
std::set<std::uint64_t> LeaseCopies::list_originals() {
  std::set<std::uint64_t> ids;
  try {
    const auto list =
        source_.ask<wire::LeaseLeasesResponse>(wire::Method::kLeaseLeases, wire::EmptyRequest{});
    for (const wire::LeaseId& lease : list.leases) ids.insert(static_cast<std::uint64_t>(lease.id));
  } catch (const EtcdFailure& failure) {
    if (!source_.has_prefix() || failure.status.code != wire::Code::kPermissionDenied) throw;
  }
  return ids;
}

void LeaseCopies::compare_with_source() {
  const std::set<std::uint64_t> living = list_originals();
  const std::int64_t revision = source_.revision();
  std::set<std::uint64_t> to_copy = living;
  {
    const std::lock_guard lock(mutex_);
    for (auto& [name, copy] : copies_) {
      to_copy.erase(name.first);
      if (living.contains(name.first))
        copy.ended_by = 0;
      else if (copy.ended_by == 0)
        copy.ended_by = revision;
    }
  }
  for (const std::uint64_t id : to_copy)
    if (keeps_ids_ && !source_.has_prefix()) grant({id, 0}, "");
}

void LeaseCopies::revoke_ended(std::int64_t applied) {
  std::vector<std::pair<Name, Copy>> ended;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [name, copy] : copies_)
      if (copy.ended_by != 0 && copy.ended_by <= applied) ended.emplace_back(name, copy);
  }
  for (const auto& [name, copy] : ended) {
    // The list may come from a member that lags. This answer comes from the leader.
    const wire::LeaseTimeToLiveRequest request{.id = static_cast<std::int64_t>(name.first)};
    if (source_.ask<wire::LeaseTimeToLiveResponse>(wire::Method::kLeaseTimeToLive, request)
            .granted_ttl > 0)
      continue;
    {
      const std::lock_guard lock(mutex_);
      copies_.erase(name);
    }
    send_to_lease(session_, "DELETE", copy.id);
  }
}

void LeaseCopies::renew(Session& session, bool all, const std::stop_token& stop) {
  std::vector<std::pair<Name, std::uint64_t>> due;
  {
    const std::lock_guard lock(mutex_);
    const Clock::time_point now = Clock::now();
    for (const auto& [name, copy] : copies_)
      if (all || now >= copy.renewed + copy.ttl / 3) due.emplace_back(name, copy.id);
  }
  for (const auto& [name, id] : due) {
    if (stop.stop_requested()) return;
    const Clock::time_point asked = Clock::now();
    const bool lives = send_to_lease(session, "PUT", id).has_value();
    const std::lock_guard lock(mutex_);
    const auto found = copies_.find(name);
    if (found == copies_.end() || found->second.renewed > asked) continue;
    found->second.renewed = asked;
    if (lives) continue;
    copies_.erase(found);
    lost_one_ = true;
  }
}

void LeaseCopies::renew_all() {
  renew(session_, true, {});
}

void LeaseCopies::keep_renewing(const SessionOptions& options, const std::stop_token& stop) {
  constexpr std::chrono::milliseconds kPause{100};
  Session session(options);
  for (; !stop.stop_requested(); std::this_thread::sleep_for(kPause)) {
    try {
      renew(session, false, stop);
    } catch (const Failure&) {
      continue;  // The next round tries again, and finds out whether a copy has expired.
    }
  }
}

}  // namespace cairn::tools::transfer
