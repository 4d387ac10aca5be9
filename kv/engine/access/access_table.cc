// The partition's copy of users, roles and tokens. Its revision is the lowest auth revision that
// the partition accepts: a command that was allowed by older rights takes no effect (hazard A5).
//
// Commands reach this table after the sessions, so that the retry of an applied command still gets
// its answer. They reach it before all other tables, so a refused command learns nothing from them.
#include "kv/engine/access/access_table.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/command/codec/lease_command.h"
#include "kv/command/codec/policy.h"
#include "kv/command/util/key_set.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/core/table.h"
#include "kv/engine/leases/timed_records.h"

namespace cairn::kv {
namespace {

static_assert(Space{kPolicyTable} == Space::kPolicy);

/// lease_stays_within() skips at most this many stale records of a lease's keys, and then refuses.
/// Replicas must agree on the number, so it changes only with a feature level.
constexpr std::size_t kDetachedKeysPassedMax = 10'000;

bool is_revocation_by_user(const Command& command) {
  const auto kind = lease_kind_of(command);
  return command.principal != 0 &&
         (kind == LeaseCommand::Kind::kRevoke || kind == LeaseCommand::Kind::kMayRevoke);
}

/// Says whether the record under the cursor still ties its key to the lease.
EngineResult<bool> is_still_attached(const Applying& entry, const Cursor& cursor) {
  if (!entry.group.owns(cursor.key())) return false;
  std::string item;
  const auto found =
      entry.database.get_stored(entry.group.current_prefix + std::string(cursor.key()), &item);
  if (!found || !*found) return found;
  const std::optional<ItemMeta> meta = parse_stored_item(item);
  if (!meta) return entry.database.corrupt();
  return meta->mod_revision == decode_revision(cursor.value());
}

/// Says whether all keys of the lease are in `keys`. It looks only into the gaps between the ranges
/// of `keys`, however many keys the lease has.
EngineResult<bool> lease_stays_within(const Applying& entry, LeaseId lease, const KeySet& keys) {
  Cursor cursor(entry.database, entry.group.prefix(Space::kLeaseKey) + numbered_key(lease), nullptr,
                false);
  for (std::size_t passed = 0; cursor.valid();) {
    if (const KeyRange* const own = keys.around(cursor.key())) {
      if (own->end.empty()) return true;
      cursor.seek(own->end);
      continue;
    }
    const EngineResult<bool> attached = is_still_attached(entry, cursor);
    if (!attached) return attached;
    if (*attached || ++passed > kDetachedKeysPassedMax) return false;
    cursor.next();
  }
  if (auto done = cursor.status(); !done) return {boost::system::in_place_error, done.error()};
  return true;
}

class AccessTable final : public Table {
 public:
  explicit AccessTable(Group& group) : group_(group), prefix_(group.prefix(Space::kPolicy)) {}

  EngineResult<void> load(const Database& database, std::uint32_t count) override;
  EngineResult<Answer> apply(Applying& entry) override;
  bool reads_database(const Command* next, ItemStore& /*items*/) const override {
    return next != nullptr && is_revocation_by_user(*next);
  }

  EngineResult<std::string> summary(Applying& entry) override;
  /// Adopts the sending group's policy, because the last policy change may have been routed by a
  /// partition map that lacked the receiver.
  EngineResult<void> inherit(Applying& entry, std::string_view summary) override {
    if (std::optional<PolicyChange> whole = decode_policy_change(summary))
      change(entry, std::move(*whole));
    return {};
  }

 private:
  Answer change(Applying& entry, PolicyChange&& change);
  void remove(const std::string& key, Changes& changes);
  /// Publishes the auth revision before the batch is written, so no reader sees newer data first.
  void set_floor(std::uint64_t revision);
  Answer refused_at_floor(Errc code) const;
  /// Checks the user's rights on a lease's keys. Only the entry that revokes the lease can do that,
  /// because keys can join the lease until then.
  EngineResult<Answer> revoke_if_allowed(Applying& entry) const;
  EngineResult<KeySet> writable_by(const Applying& entry, std::uint64_t principal) const;

  Group& group_;
  const std::string prefix_;
  std::uint64_t floor_ = 0;
  bool enabled_ = false;                        // access control is on
  std::map<std::string, std::uint64_t> words_;  // what each record adds to the state hash
};

EngineResult<void> AccessTable::load(const Database& database, std::uint32_t /*count*/) {
  Policy policy;
  Cursor cursor(database, prefix_, nullptr, false);
  for (; cursor.valid(); cursor.next()) {
    if (!add_policy_record(cursor.key(), cursor.value(), policy)) return database.corrupt();
    words_.emplace(cursor.key(),
                   StateHash::record_word(Space::kPolicy, cursor.key(), cursor.value()));
  }
  enabled_ = policy.enabled;
  set_floor(policy.revision);
  return cursor.status();
}

EngineResult<std::string> AccessTable::summary(Applying& entry) {
  if (floor_ == 0) return std::string();
  PolicyChange all{.whole = true};
  Cursor cursor(entry.database, prefix_, nullptr, false);
  for (; cursor.valid(); cursor.next()) all.puts.emplace(cursor.key(), cursor.value());
  if (auto done = cursor.status(); !done) return done.error();
  return encode_policy_change(all);
}

void AccessTable::set_floor(std::uint64_t revision) {
  floor_ = revision;
  group_.published.auth_floor.store(revision, std::memory_order_release);
}

Answer AccessTable::refused_at_floor(Errc code) const {
  Answer answer = refused_with(code);
  answer.revision = floor_;
  return answer;
}

EngineResult<Answer> AccessTable::apply(Applying& entry) {
  const Command& command = entry.command;
  // While access control is off, a command that was checked against older rights is still valid.
  const bool open_to_all = !enabled_ && group_.record.level >= kEarlyUsersLevel;
  if (command.auth_revision != 0 && command.auth_revision < floor_ && !open_to_all) {
    entry.may_repeat = true;
    return refused_at_floor(Errc::kForbidden);
  }
  if (command.kind != CommandKind::kTable) return entry.pass_on();
  if (is_revocation_by_user(command)) return revoke_if_allowed(entry);
  if (!entry.is_for(Space::kPolicy)) return entry.pass_on();
  std::optional<PolicyChange> decoded = decode_policy_change(command.record);
  if (!decoded) return refused_with(Errc::kBadRequest);
  return change(entry, std::move(*decoded));
}

Answer AccessTable::change(Applying& entry, PolicyChange&& change) {
  if (change.whole ? change.revision <= floor_ : change.base != floor_)
    return refused_at_floor(Errc::kRevisionMismatch);
  while (change.whole && !words_.empty()) remove(std::string(words_.begin()->first), entry.changes);
  for (const std::string& key : change.removes) remove(key, entry.changes);
  for (auto& [key, value] : change.puts) {
    if (Policy head; key == kPolicyHeadKey && add_policy_record(key, value, head))
      enabled_ = head.enabled;
    const std::uint64_t word = StateHash::record_word(Space::kPolicy, key, value);
    group_.hash.toggle_other(std::exchange(words_[key], word) ^ word);
    entry.changes.put_record(prefix_ + key, std::move(value));
  }
  set_floor(change.revision);
  return entry.applied();
}

void AccessTable::remove(const std::string& key, Changes& changes) {
  const auto found = words_.find(key);
  if (found == words_.end()) return;
  group_.hash.toggle_other(found->second);
  words_.erase(found);
  changes.remove_record(prefix_ + key);
}

EngineResult<Answer> AccessTable::revoke_if_allowed(Applying& entry) const {
  const std::optional<LeaseCommand> command = decode_lease_command(entry.command.record);
  if (!command) return refused_with(Errc::kBadRequest);
  // The granter may always revoke, or other users could prevent that by attaching their keys.
  const auto lease = TimedRecords(entry).read<LeaseRecord>(numbered_key(command->id));
  if (!lease) return lease.error();
  if (lease->granted_by == entry.command.principal) return entry.pass_on();
  const EngineResult<KeySet> writable = writable_by(entry, entry.command.principal);
  if (!writable) return writable.error();
  const EngineResult<bool> allowed = lease_stays_within(entry, command->id, *writable);
  if (!allowed) return allowed.error();
  return *allowed ? entry.pass_on() : refused_with(Errc::kForbidden);
}

EngineResult<KeySet> AccessTable::writable_by(const Applying& entry,
                                              std::uint64_t principal) const {
  Policy part;
  const auto read = [&](const std::string& key) -> EngineResult<void> {
    const auto value = entry.read_record(prefix_ + key);
    if (!value) return value.error();
    if (*value && !add_policy_record(key, **value, part)) return entry.database.corrupt();
    return {};
  };
  if (auto done = read(user_record_key(principal)); !done) return done.error();
  for (const std::string& role : part.users[principal].roles)
    if (auto done = read(role_record_key(role)); !done) return done.error();
  std::vector<KeyRange> ranges;
  for (const auto& [name, grants] : part.roles)
    for (const Grant& grant : grants)
      if (grant.write) ranges.push_back(range_of_prefix(grant.prefix));
  return KeySet(std::move(ranges));
}

}  // namespace

EngineResult<void> announce_auth_floor(Group& group, std::uint64_t generation,
                                       const Database& database) {
  std::string head;
  const auto found = database.get(
      space_prefix(group.id, generation, Space::kPolicy) + std::string(kPolicyHeadKey), &head);
  if (!found) return found.error();
  if (!*found) return {};
  Policy policy;
  if (!add_policy_record(kPolicyHeadKey, head, policy)) return database.corrupt();
  group.published.auth_floor.store(policy.revision, std::memory_order_release);
  return {};
}

TableType access_table() {
  return {.first_space = Space::kPolicy,
          .last_space = Space::kPolicy,
          .since = kAccessLevel,
          .counted = false,
          .make = make_table<AccessTable>,
          .accepts =
              [](const TableRecord& record) {
                Policy scratch;
                return add_policy_record(record.key, record.value, scratch);
              },
          .hash = hash_whole_record};
}

}  // namespace cairn::kv
