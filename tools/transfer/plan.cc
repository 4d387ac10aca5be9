#include "tools/transfer/plan.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/lib/output/console.h"
#include "tools/lib/output/progress_line.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/units.h"
#include "tools/transfer/failure.h"
#include "tools/transfer/synced_folder.h"

namespace cairn::tools::transfer {
namespace {

/// Adds up how much a plan lets each prefix with a quota grow.
class QuotaForecast {
 public:
  explicit QuotaForecast(Session& session) {
    boost::json::object answer;
    try {
      answer = session.get("/v1/quotas");
    } catch (const RequestFailure& failure) {
      // A refusal only costs the forecast, since quotas are enforced at each write.
      if (failure.code().empty()) throw;
    }
    for (const auto& value : json_array(answer, "quotas")) {
      const auto* const quota = value.if_object();
      if (quota == nullptr || json_text(*quota, "settled") != "true") continue;
      const auto bound = [quota](const std::string& unit) {
        return Bound{parse_number(json_text(*quota, unit + "_max")), json_number(*quota, unit)};
      };
      const std::string prefix = json_bytes(*quota, "prefix").value_or("");
      prefix_sizes_.insert(prefix.size());
      quotas_[prefix] = {bound("keys"), bound("bytes")};
    }
  }

  void add(std::string_view key, std::int64_t keys, std::int64_t bytes) {
    for (const std::size_t size : prefix_sizes_) {
      if (size > key.size()) return;
      const auto found = quotas_.find(key.substr(0, size));
      if (found == quotas_.end()) continue;
      found->second.keys.growth += keys;
      found->second.bytes.growth += bytes;
    }
  }

  void check() const {
    for (const auto& [prefix, quota] : quotas_) {
      check(prefix, quota.keys, "keys");
      check(prefix, quota.bytes, "bytes");
    }
  }

 private:
  struct Bound {
    std::optional<std::uint64_t> most;
    std::uint64_t used = 0;
    std::int64_t growth = 0;
  };
  struct Quota {
    Bound keys, bytes;
  };

  static void check(const std::string& prefix, const Bound& bound, const std::string& unit) {
    if (!bound.most || bound.growth <= 0) return;
    const std::uint64_t afterwards = bound.used + static_cast<std::uint64_t>(bound.growth);
    if (afterwards > *bound.most)
      throw Failure("quota_exceeded: " + in_quotes(prefix) + " would hold " +
                    std::to_string(afterwards) + " " + unit + ", and its quota is " +
                    std::to_string(*bound.most) + ". Nothing was written; raise the quota");
  }

  std::map<std::string, Quota, std::less<>> quotas_;
  std::set<std::size_t> prefix_sizes_;
};

class Planner {
 public:
  Planner(Session& session, Staging& source, const PlanOptions& options)
      : session_(session),
        source_(source),
        options_(options),
        quotas_(session),
        ttls_unknown_until_(session.ttls_unknown_until()),
        keeps_ttls_(options.keeps_lifetimes && session.keeps_ttls()) {}

  Plan run() {
    const bool sees_all = options_.prune ? compare_whole_prefix() : compare_named_keys();
    if (sees_all)
      quotas_.check();
    else
      say("warning: you may not read some of these keys, so they count as new");
    if (turned_into_ttls_ > 0)
      say("keys that had a lease, and get the time that it had left as their ttl: " +
          std::to_string(turned_into_ttls_));
    if (off_lease_ > 0)
      say("warning: keys that are taken off their lease, and so no longer go when their owner "
          "does: " +
          std::to_string(off_lease_) + ", such as " + in_quotes(first_off_lease_) +
          ". To spare them, leave them out of the source");
    if (left_out_ > 0)
      say("keys that are kept because they are in .git or can have no file: " +
          std::to_string(left_out_));
    return std::move(plan_);
  }

 private:
  /// Returns whether the user could see all present items.
  bool compare_named_keys() {
    Lookup present(session_, source_.last_key() + '\0');
    ProgressLine progress("compared");
    bool sees_all = true;
    while (std::optional<Record> record = source_.next()) {
      const StoredItem* const now = present.find(record->key);
      const bool is_hidden = now == nullptr && present.is_filtered() && !may_read(record->key);
      if (is_hidden) sees_all = false;
      progress.show(compared_bytes_ += record->bytes(), source_.bytes());
      compare(std::move(*record), now, is_hidden);
    }
    return sees_all;
  }

  bool may_read(const std::string& key) {
    if (!readable_) readable_ = readable_prefixes(session_.get("/v1/auth/whoami"));
    return has_any_prefix(key, *readable_);
  }

  bool compare_whole_prefix() {
    Listing present(session_, "prefix=" + percent_encode(source_.options().within));
    ProgressLine progress("compared");
    for (std::optional<Record> record = source_.next();;) {
      StoredItem* const now = present.peek();
      if (present.is_filtered())
        throw Failure(
            "forbidden: your rights hide a part of the prefix, so --prune cannot see all keys. "
            "Nothing was written; name a prefix that you may read");
      if (!record && now == nullptr) return true;
      if (now != nullptr && (!record || now->key < record->key)) {
        prune(*now);
        present.pop();
        continue;
      }
      const bool exists = now != nullptr && now->key == record->key;
      progress.show(compared_bytes_ += record->bytes(), source_.bytes());
      compare(std::move(*record), exists ? now : nullptr);
      if (exists) present.pop();
      record = source_.next();
    }
  }

  [[nodiscard]] bool moves_leases() const {
    return source_.options().leased == LeasedKeys::kOnLeases;
  }

  [[nodiscard]] bool is_unchanged(const Record& record, const StoredItem& now) const {
    if (options_.keeps_lifetimes) return record.value == now.value;
    if (record.value != now.value || record.lease != now.lease) return false;
    // A key that is still on its lease stays with its owner. A ttl begins again, and one that the
    // cluster does not show must go.
    return record.lease != 0 ||
           (record.ttl_ms == 0 && now.ttl_ms == 0 && now.revision > ttls_unknown_until_);
  }

  [[nodiscard]] Removal removal(const Record& record, const StoredItem& now) const {
    if (moves_leases() && record.lease != 0) return Removal::kNothing;
    if (now.lease != 0) return Removal::kLease;
    if (record.ttl_ms != 0) return Removal::kNothing;
    if (now.ttl_ms != 0) return Removal::kTtl;
    const bool only_reason = record.value == now.value && now.revision <= ttls_unknown_until_;
    return only_reason ? Removal::kPossibleTtl : Removal::kNothing;
  }

  /// Says whether the source would lack this key even if it were a copy of the cluster's keys.
  [[nodiscard]] bool is_left_out(const std::string& key) const {
    const StagingOptions& naming = source_.options();
    if (!options_.from_folder || !key.starts_with(naming.prefix)) return false;
    const std::vector<std::string> parts =
        safe_path_parts(naming.strip_prefix.value_or("") + key.substr(naming.prefix.size()));
    return parts.empty() || std::ranges::count(parts, ".git") > 0;
  }

  /// A hidden key is one that the user may not read, so it may exist although `now` is null.
  void compare(Record&& record, const StoredItem* now, bool is_hidden = false) {
    const bool exists = now != nullptr;
    if (exists && (options_.if_absent || is_unchanged(record, *now))) return plan_.add_unchanged();
    Change change{.action = exists ? Action::kUpdate : Action::kCreate,
                  .if_absent = options_.if_absent};
    if (exists && options_.keep_old_values) change.before = now->value;
    if (record.lease != 0 && source_.options().leased == LeasedKeys::kSkip) {
      change.action = Action::kSkip;
    } else {
      const std::int64_t growth = static_cast<std::int64_t>(record.bytes()) -
                                  static_cast<std::int64_t>(exists ? now->bytes() : 0);
      quotas_.add(record.key, exists ? 0 : 1, growth);
      change.grows = growth > 0;
      if (exists && !options_.keeps_lifetimes) change.removes = removal(record, *now);
      if (change.removes == Removal::kLease && ++off_lease_ == 1) first_off_lease_ = record.key;
      if (record.lease != 0 && !moves_leases()) ++turned_into_ttls_;
    }
    if (options_.keeps_lifetimes) {
      const bool may_have_ttl = exists ? now->revision <= ttls_unknown_until_ : is_hidden;
      if (exists && !keeps_ttls_) record.lease = now->lease;  // Naming it needs the right `lease`.
      change.keeps_lifetime =
          (exists && (now->lease != 0 || now->ttl_ms != 0)) || (may_have_ttl && keeps_ttls_);
    }
    change.record = std::move(record);
    plan_.add(change);
  }

  /// A key on a lease belongs to a running program, and goes when that ends. Where leases
  /// move along, the source knows such keys too.
  void prune(const StoredItem& now) {
    if (is_left_out(now.key)) {
      ++left_out_;
      return;
    }
    const bool deletes = now.lease == 0 || moves_leases();
    if (deletes) quotas_.add(now.key, -1, -static_cast<std::int64_t>(now.bytes()));
    plan_.add({.action = deletes ? Action::kDelete : Action::kSkip,
               .record = {.key = now.key},
               .before = options_.keep_old_values ? now.value : ""});
  }

  Session& session_;
  Staging& source_;
  const PlanOptions& options_;
  QuotaForecast quotas_;
  std::uint64_t ttls_unknown_until_;
  bool keeps_ttls_;
  Plan plan_;
  std::uint64_t compared_bytes_ = 0;
  std::uint64_t turned_into_ttls_ = 0;
  std::uint64_t left_out_ = 0;
  std::uint64_t off_lease_ = 0;
  std::string first_off_lease_;
  std::optional<std::vector<std::string>> readable_;
};

}  // namespace

void Plan::add(const Change& change) {
  ++counts_.at(static_cast<std::size_t>(change.action));
  if (change.action != Action::kSkip) {
    ++writes_;
    bytes_ += change.record.bytes();
  }
  changes_.append_number(static_cast<std::uint64_t>(change.action));
  changes_.append_number(change.grows ? 1 : 0);
  changes_.append_record(change.record);
  changes_.append_sized(change.before);
  changes_.append_number(static_cast<std::uint64_t>(change.removes));
  changes_.append_number(change.keeps_lifetime ? 1 : 0);
  changes_.append_number(change.if_absent ? 1 : 0);
}

Change Plan::read_change(SpoolReader& reader) const {
  Change change{.action = static_cast<Action>(reader.number()),
                .grows = reader.number() != 0,
                .record = reader.record_without_value()};
  change.record.value = reader.sized();
  change.before = reader.sized();
  change.removes = static_cast<Removal>(reader.number());
  change.keeps_lifetime = reader.number() != 0;
  change.if_absent = reader.number() != 0;
  if (lease_of_ && change.record.lease != 0) change.record.lease = lease_of_(change.record);
  return change;
}

Plan make_plan(Session& session, Staging& source, const PlanOptions& options) {
  return Planner(session, source, options).run();
}

}  // namespace cairn::tools::transfer
