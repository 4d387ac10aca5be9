#include "kv/sim/workloads/cluster_model.h"

#include <algorithm>
#include <iterator>

#include "kv/sim/workloads/witness.h"

namespace cairn::kv::sim {

namespace {

using KeyWrite = std::pair<std::string, std::optional<Item>>;

std::string text_of_writes(const std::vector<KeyWrite>& writes) {
  std::string text;
  for (const auto& [key, item] : writes) {
    text += (text.empty() ? "" : ", ") + key;
    text += item ? " = " + item->value + " (version " + std::to_string(item->version) + ")"
                 : " removed";
  }
  return "{" + text + "}";
}

}  // namespace

KeyRange only_key(const std::string& key) {
  return {key, key + '\0'};
}

KeyRange keys_below(const std::string& prefix) {
  return {prefix, prefix + '\xff'};
}

KeyRanges keys_named(const Txn& txn, bool then, bool otherwise) {
  KeyRanges ranges;
  for (const Compare& compare : txn.conditions) {
    if (compare.scope == Compare::Scope::kRange)
      ranges.push_back({compare.key, compare.end});
    else if (compare.scope == Compare::Scope::kPrefix)
      ranges.push_back(keys_below(compare.key));
    else
      ranges.push_back(only_key(compare.key));
  }
  const auto add = [&ranges](const TxnOp& op) {
    const bool prefix = op.kind == TxnOp::Kind::kList || op.kind == TxnOp::Kind::kRemovePrefix;
    ranges.push_back(prefix ? keys_below(op.key) : only_key(op.key));
  };
  if (then) std::ranges::for_each(txn.then, add);
  if (otherwise) std::ranges::for_each(txn.otherwise, add);
  return ranges;
}

bool is_among(const KeyRanges& ranges, const std::string& key) {
  return std::ranges::any_of(ranges, [&key](const KeyRange& range) { return range.contains(key); });
}

std::string ClusterModel::Change::text() const {
  std::string text = (after ? "the put of " : "the removal of ") + key + " at revision " +
                     std::to_string(revision) + " (" + where(written.group, written.index);
  if (decided != written) text += ", decided in " + where(decided.group, decided.index);
  return text + ")";
}

ClusterModel::ClusterModel(const std::map<raft::GroupId, Model>& models, const Ledger& ledger,
                           const std::string& prefix,
                           std::span<const std::pair<Time, Revision>> answered)
    : models_(models) {
  const auto time_at = [&ledger](Place place) { return ledger.entry(place.group, place.index).at; };
  std::map<Revision, Place> decisions;
  for (const auto& [group, model] : models) {
    for (const Model::Decided& decision : model.decisions()) {
      const Place place{group, decision.index};
      if (!decisions.emplace(decision.revision, place).second)
        failures_.push_back("two decisions have revision " + std::to_string(decision.revision));
      first_decision_at_ = std::min(first_decision_at_, time_at(place));
    }
  }
  std::map<Revision, Time> answers;
  for (const auto& [time, revision] : answered) answers.emplace(revision, time);
  std::multimap<raft::Index, Change> in_order;
  for (const auto& [group, model] : models) {
    if (is_lineage(group)) break;
    for (raft::Index index = 1; index <= model.last(); ++index) {
      for (const Model::Change& made : model.changes_at(index)) {
        if (!made.key.starts_with(prefix)) continue;
        Change change{made, {group, index}, {group, index}};
        if (made.revision != model.revision_at(index)) {
          if (const auto decision = decisions.find(made.revision); decision != decisions.end())
            change.decided = decision->second;
          else
            failures_.push_back(change.text() + " is late, and no partition has decided it");
        }
        change.written_at = time_at(change.written);
        change.decided_at = time_at(change.decided);
        // Ignore an answer from before the decision. It belongs to another partition's entry, since
        // even-numbered revisions are not unique across partitions.
        const auto answer = answers.find(made.revision);
        if (answer != answers.end() && answer->second >= change.decided_at)
          change.answered_at = answer->second;
        in_order.emplace(ledger.entry(group, index).order, std::move(change));
      }
    }
  }
  for (auto& [order, change] : in_order) add(std::move(change));
  std::ranges::stable_sort(changes_, {}, &Change::revision);
  for (const auto& [group, model] : models)
    for (const Model::Decided& decision : model.decisions())
      if (keys_named(decision.txn, true, true).front().start.starts_with(prefix))
        check_decision(group, decision);
}

ClusterModel::Route ClusterModel::route_of(const Change& change) const {
  Route route;
  for (const auto& [group, model] : models_)
    for (const Model::Transfer& transfer : model.transfers())
      if (transfer.keys.contains(change.key)) route.push_back({group, transfer.index});
  if (route.empty()) route.push_back({change.written.group, 0});
  return route;
}

void ClusterModel::add(Change change) {
  Versions& versions = keys_[change.key];
  if (!versions.empty() && versions.back().revision > change.revision)
    failures_.push_back(change.text() + " comes after " + versions.back().text());
  if (change.after) values_.emplace(change.after->value, change.revision);
  versions.push_back(change);
  in_log_order_[route_of(change)].push_back(change);
  changes_.push_back(std::move(change));
}

void ClusterModel::check_decision(raft::GroupId group, const Model::Decided& decision) {
  const Items before = at(keys_named(decision.txn, true, true), decision.revision - 1);
  const TxnEffect effect = effect_of(decision.txn, before, decision.revision);
  const std::string wrong = effect.error
                                ? std::string("should have failed with ") + name(*effect.error)
                                : check_writes(effect, {group, decision.index}, decision.revision);
  if (!wrong.empty())
    failures_.push_back("the decision " + std::to_string(decision.revision) + " in " +
                        where(group, decision.index) + " " + wrong);
}

std::span<const ClusterModel::Change> ClusterModel::between(Revision after, Revision until) const {
  const auto behind = [this](Revision revision) {
    return std::ranges::upper_bound(changes_, revision, {}, &Change::revision);
  };
  return {behind(after), behind(std::max(after, until))};
}

const ClusterModel::Change* ClusterModel::last_change(const std::string& key,
                                                      Revision revision) const {
  const auto versions = keys_.find(key);
  if (versions == keys_.end()) return nullptr;
  const auto behind = std::ranges::upper_bound(versions->second, revision, {}, &Change::revision);
  return behind == versions->second.begin() ? nullptr : &*std::prev(behind);
}

std::optional<Item> ClusterModel::at(const std::string& key, Revision revision) const {
  const Change* const change = last_change(key, revision);
  return change != nullptr ? change->after : std::nullopt;
}

Items ClusterModel::at(const KeyRanges& ranges, Revision revision) const {
  Items items;
  for (const KeyRange& range : ranges)
    for (auto key = keys_.lower_bound(range.start);
         key != keys_.end() && range.contains(key->first); ++key)
      if (std::optional<Item> item = at(key->first, revision)) items[key->first] = std::move(*item);
  return items;
}

std::vector<Revision> ClusterModel::writes_of(const std::string& value) const {
  std::vector<Revision> revisions;
  for (auto [one, end] = values_.equal_range(value); one != end; ++one)
    revisions.push_back(one->second);
  return revisions;
}

const ClusterModel::Change* ClusterModel::newest_answered(const KeyRanges& ranges,
                                                          Time time) const {
  const auto found = std::find_if(changes_.rbegin(), changes_.rend(), [&](const Change& change) {
    return change.answered_at < time && is_among(ranges, change.key);
  });
  return found == changes_.rend() ? nullptr : &*found;
}

bool ClusterModel::was_asked_to_close(Revision revision) const {
  return std::ranges::any_of(
      models_, [revision](const auto& model) { return model.second.was_asked_to_close(revision); });
}

std::string ClusterModel::check_writes(const TxnEffect& effect, Place decided,
                                       Revision revision) const {
  std::vector<KeyWrite> made;
  for (const Change& change : between(revision - 1, revision))
    if (change.decided == decided) made.emplace_back(change.key, change.after);
  std::vector<KeyWrite> owed = effect.writes;
  std::ranges::stable_sort(made, {}, &KeyWrite::first);
  std::ranges::stable_sort(owed, {}, &KeyWrite::first);
  const auto same = [](const KeyWrite& a, const KeyWrite& b) {
    return a.first == b.first && same_item(a.second, b.second);
  };
  if (std::ranges::equal(made, owed, same)) return {};
  return "has written " + text_of_writes(made) + ", and the state below its revision gives " +
         text_of_writes(owed);
}

std::string ClusterModel::check_partition_states(const KeyRange& range,
                                                 std::span<const Item> seen) const {
  std::map<Route, Items> shown;
  for (const Item& item : seen) {
    const auto versions = keys_.find(item.key);
    if (versions == keys_.end()) return "shows " + item.key + ", which nobody has put";
    shown[route_of(versions->second.front())][item.key] = item;
  }
  const auto same = [](const auto& a, const auto& b) { return same_item(a.second, b.second); };
  for (const auto& [route, items] : shown) {
    const std::vector<Change>& log = in_log_order_.at(route);
    Items state;
    bool found = false;
    for (std::size_t i = 0; i < log.size() && !found; ++i) {
      state.erase(log[i].key);
      if (const auto& item = log[i].after; item && range.contains(log[i].key))
        state[log[i].key] = *item;
      const bool entry_ends = i + 1 == log.size() || log[i + 1].written != log[i].written;
      found = entry_ends && std::ranges::equal(state, items, same);
    }
    if (!found)
      return "shows " + text_of_writes({items.begin(), items.end()}) + ", which no group ever held";
  }
  return {};
}

}  // namespace cairn::kv::sim
