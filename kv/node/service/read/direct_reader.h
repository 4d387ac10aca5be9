// What every kind of direct read (direct_reads.h) checks before and after it reads the engine.
#pragma once

#include <algorithm>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "kv/engine/core/undecided.h"
#include "kv/node/access/needs.h"
#include "kv/node/replica/read/read_routing.h"
#include "kv/node/replica/read/scans.h"
#include "kv/node/replica/rpc/freshness.h"
#include "kv/node/service/read/direct_reads.h"
#include "kv/node/service/read/queries.h"

namespace cairn::kv {

/// Reads a page of a scan from `view`, and merges the groups of `grants`.
[[nodiscard]] std::optional<ScanResult> read_granted_page(const PartitionMap& map,
                                                          const EngineView& view,
                                                          const std::vector<GroupGrant>& grants,
                                                          const ScanOptions& options);

/// Holds a slot during one read. source() is null if the event loop must serve the read.
class DirectReads::Reader {
 public:
  Reader(DirectReads& reads, const Caller& who, KnownGuest* known = nullptr,
         std::optional<std::chrono::microseconds> begun = std::nullopt)
      : reads_(reads), who_(who) {
    slot_ = reads.take_slot(lock_);
    const ReadSource* const source = slot_ != nullptr ? slot_->source.get() : nullptr;
    if (source == nullptr) return;
    const bool is_served =
        who.is_outsider() ? admits_guest(*source, known != nullptr ? *known : last_guest_of_slot())
                          : source->terms.serves_program;
    if (!is_served) return;
    source_ = source;
    begun_ = begun ? *begun : source->clock->monotonic();
  }

  [[nodiscard]] std::uint64_t version() const { return slot_->version; }
  [[nodiscard]] const ReadSource* source() const { return source_; }
  [[nodiscard]] std::chrono::microseconds begun() const { return begun_; }

  [[nodiscard]] bool may_get(std::string_view key) const {
    if (key.empty() || key.size() > source_->key_bytes_max) return false;
    return !is_restricted() || !refuse_needs(*guest_, {.kind = Intent::Kind::kGet, .key = key});
  }
  /// Says whether the scan may run directly. The event loop serves a range that needs filtering.
  [[nodiscard]] bool may_list(const ScanOptions& options, const KeyRange& range) const {
    if (!source_->terms.serves_lists) return false;
    if (!is_restricted()) return true;
    return !range.empty() && guest_->readable.covers(range) &&
           !refuse_needs(*guest_, {.kind = Intent::Kind::kScan, .scan = &options});
  }

  [[nodiscard]] const ReadPermit* permit(raft::GroupId group) const {
    return group < source_->permits.size() ? source_->permits[group].get() : nullptr;
  }
  /// Returns a grant for each partition of the scan, or none unless all of them may be read.
  [[nodiscard]] std::vector<GroupGrant> grants(const ScanOptions& options) const {
    const Freshness fresh = freshness_of(options.read);
    std::vector<GroupGrant> all;
    for (const raft::GroupId group : groups_of_scan(options, source_->map)) {
      const auto grant = permit(group) != nullptr ? permit(group)->grant(fresh) : std::nullopt;
      if (!grant || source_->engine->revision(group) < fresh.min_revision) return {};
      all.push_back({group, source_->permits[group], *grant});
    }
    return all;
  }

  /// Says whether no undecided transaction may write in the range of these groups, and each group
  /// owns the keys that the map gives it.
  [[nodiscard]] bool is_settled(const EngineView& view, const std::vector<GroupGrant>& grants,
                                const KeyRange& range) const {
    return std::ranges::none_of(grants, [&](const GroupGrant& one) {
      if (view.epoch(one.group) != last_handover(source_->map, one.group).epoch) return true;
      return source_->engine->undecided(one.group)
          .writer_of(range, view.revision(one.group))
          .has_value();
    });
  }

  /// Says whether the caller's rights are as new as the state that was read. Call it after a read.
  [[nodiscard]] bool rights_hold(raft::GroupId group) const {
    return guest_ == nullptr ||
           std::max<std::uint64_t>(reads_.auth_revision_, source_->engine->auth_floor(group)) <=
               guest_->auth_revision;
  }
  [[nodiscard]] bool all_hold(const std::vector<GroupGrant>& grants) const {
    return std::all_of(grants.begin(), grants.end(), [this](const GroupGrant& one) {
      return one.permit->holds(one.grant) && rights_hold(one.group);
    });
  }

  [[nodiscard]] std::optional<ReadResult> get(raft::GroupId group, const ReadPermit::Grant& grant,
                                              std::string_view key,
                                              const ReadOptions& options) const {
    const Engine& engine = *source_->engine;
    Revision revision = engine.revision(group);
    if (revision < options.min_revision) return std::nullopt;
    const LastHandover handover = last_handover(source_->map, group);
    if (revision < handover.revision) return std::nullopt;
    if (engine.undecided(group).writer_of(key, revision)) return std::nullopt;
    auto item = engine.get(group, key, handover.epoch);
    if (!item || !permit(group)->holds(grant) || !rights_hold(group)) return std::nullopt;
    // The key may have been removed after `revision`. Leave that case to the loop.
    if (!*item && engine.undecided(group).known_upto() != revision) return std::nullopt;
    // The engine publishes its revision after the write that carries it, so the item may be newer.
    if (*item) revision = std::max(revision, (*item)->mod_revision);
    count("get", group, grant.served.path);
    return ReadResult{std::move(*item), revision, grant.served};
  }

  void count(const char* kind, raft::GroupId group, ReadPath path) const {
    constexpr auto kRelaxed = std::memory_order_relaxed;
    slot_->answered.store(slot_->answered.load(kRelaxed) + 1, kRelaxed);
    if (source_->slow_after.count() == 0) return;
    const std::chrono::microseconds took = source_->clock->monotonic() - begun_;
    if (took > source_->slow_after) source_->on_slow(kind, group, path, took, who_.trace.trace_id);
  }

 private:
  KnownGuest& last_guest_of_slot() {
    if (slot_->login.owner_before(who_.login) || who_.login.owner_before(slot_->login)) {
      slot_->principal.reset();
      slot_->login = who_.login;
    }
    return slot_->principal;
  }

  bool admits_guest(const ReadSource& source, KnownGuest& known) {
    if (!source.terms.serves_guests || !who_.login) return false;
    if (!known || known->auth_revision != source.policy->revision)
      known =
          std::make_shared<Principal>(resolve_principal(*source.policy, who_.login->credentials));
    guest_ = known.get();
    // Leave callers with a token to the event loop: access control may be on, unknown to this node.
    if (guest_->unrestricted()) return who_.login->credentials.token.empty() && !who_.is_stranger();
    return guest_->status_at(source.cluster_clock->token_date_ms()) == AuthStatus::kUser;
  }

  [[nodiscard]] bool is_restricted() const { return guest_ != nullptr && !guest_->unrestricted(); }

  DirectReads& reads_;
  const Caller& who_;
  Slot* slot_ = nullptr;
  std::unique_lock<std::mutex> lock_;
  const ReadSource* source_ = nullptr;
  const Principal* guest_ = nullptr;  // null for the embedding program
  std::chrono::microseconds begun_{0};
};

}  // namespace cairn::kv
