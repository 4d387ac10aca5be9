#include "kv/offline/recover.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <tuple>
#include <utility>

#include "kv/cluster/identity/founding_record.h"
#include "kv/cluster/identity/identity.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/engine/engine.h"
#include "kv/offline/lost_identity.h"
#include "kv/offline/recovered_handovers.h"
#include "kv/offline/survivor.h"
#include "raft/core.h"

namespace cairn::kv {
namespace {

/// No election that the dead may have held reaches so far ahead.
constexpr std::uint64_t kTermsAhead = 1'000;
constexpr std::size_t kTailBytes = 4u << 20;
constexpr std::size_t kKeysTold = 3;

/// What a survivor has of a group.
struct Part {
  Survivor* survivor = nullptr;
  wal::RecoveredGroup log;
  EngineGroup state;
};

/// What the log's end adds to the state of the metadata group.
struct Tail {
  std::vector<std::uint64_t> predecessors;
  std::optional<net::FoundingRecord> founding;
  std::optional<ClusterRecord> record;
  Revision revision = 0, ceiling = 0;
  std::vector<std::string> keys;  // newest last
  bool has_handover = false;
};

/// Adds the keys that a command may have written. Which branch a transaction took is not in the
/// log.
void note_keys(const Command& command, std::vector<std::string>& keys) {
  for (const Operation& operation : command.operations) keys.push_back(operation.key);
  for (const auto* branch : {&command.txn.otherwise, &command.txn.then})
    for (const TxnOp& op : *branch)
      if (op.kind != TxnOp::Kind::kGet && op.kind != TxnOp::Kind::kList) keys.push_back(op.key);
}

class Recoverer {
 public:
  Recoverer(wal::FileSystem& files, bool carry_out) : files_(files), carry_out_(carry_out) {}

  Result<Recovery> run(const std::vector<std::string>& dirs) {
    if (dirs.empty()) return Error(Errc::kConfiguration, "name a surviving directory");
    for (const std::string& dir : dirs)
      if (auto opened = open(dir); !opened) return opened.error();
    if (auto found = find_parts(); !found) return found.error();
    if (auto named = name_the_lost(); !named) return named.error();
    if (auto made = make_record(); !made) return made.error();
    if (carry_out_)
      if (auto done = carry_out(); !done) return done.error();
    return report();
  }

 private:
  /// The identities first: cut off at any later moment, no survivor starts before this is done once
  /// more. Never could one lead by its new log under the old cluster's id, beside those given up.
  Result<void> carry_out() {
    // Only the gaps come before, because a repeat no longer knows that somebody was given up.
    if (auto noted = note_gaps(); !noted) return noted;
    for (const auto& survivor : survivors_) {
      const std::uint32_t generation = next_.node(survivor->identity->node())->generation;
      if (auto recorded = survivor->identity->record_recovery(founding_, next_, generation);
          !recorded)
        return recorded;
    }
    for (const auto& [group, parts] : parts_)
      if (auto written = force(group, parts); !written) return written;
    for (const auto& survivor : survivors_)
      if (auto closed = survivor->close(); !closed) return closed;
    return {};
  }

  Result<void> open(const std::string& dir) {
    auto survivor = Survivor::open(files_, dir, carry_out_);
    if (!survivor) return survivor.error();
    for (const auto& other : survivors_) {
      if (other->owner.node == (*survivor)->owner.node)
        return Error(Errc::kForeign, dir + " and " + other->dir + " are the same node's");
      if (!belong_together(*other, **survivor))
        return Error(Errc::kForeign, dir + " is of another cluster than " + other->dir);
    }
    survivors_.push_back(std::move(*survivor));
    return {};
  }

  /// Of each group, all that survivors have; the best log first, a sound state before an odd one.
  Result<void> find_parts() {
    for (const auto& s : survivors_) {
      std::map<raft::GroupId, wal::RecoveredGroup> logs;
      for (const wal::RecoveredGroup& log : s->log->recovered()) logs[log.group] = log;
      // A state that was never flushed is made again from the log when the node starts.
      for (const auto& [group, log] : logs)
        if (log.start_index == 0 && raft::decode_configuration(log.config))
          s->states.try_emplace(group, EngineGroup{.group = group});
      for (const auto& [group, state] : s->states) {
        wal::RecoveredGroup log = logs[group];
        log.group = group;
        const bool installed = state.installed_index == state.applied && state.applied > 0;
        const bool replaced = installed && state.applied > log.start_index &&
                              state.applied <= log.last_index &&
                              s->log->term_at(group, state.applied) != state.applied_term;
        if (state.applied > log.last_index || replaced) {
          if (!installed)
            return Error(Errc::kCorrupt, s->dir + ": the database is ahead of the log");
          // An installed snapshot took the log's place; its reset is made up for.
          log.last_index = state.applied;
          log.last_term = state.applied_term;
          s->log->reset(group, state.applied, state.applied_term,
                        raft::encode_configuration(state.config));
        }
        if (log.last_index > 0) parts_[group].push_back({s.get(), log, state});
      }
    }
    for (auto& [group, parts] : parts_)
      std::stable_sort(parts.begin(), parts.end(), [](const Part& a, const Part& b) {
        const auto rank = [](const Part& p) {
          return std::tuple(p.log.last_term, p.log.last_index, p.state.odd_at == 0);
        };
        return rank(a) > rank(b);
      });
    return {};
  }

  /// The entries that the state lacks, and, for people, what they wrote.
  static Result<Tail> read_tail(const Part& part) {
    Tail tail;
    tail.revision = part.state.last_revision;
    tail.ceiling = part.state.ceiling;
    if (part.log.group == kMetadataGroup) {
      const auto item = part.survivor->engine->get(kMetadataGroup, kClusterKey);
      if (!item && item.error() != EngineError::kNoGroup)
        return Error(Errc::kCorrupt, part.survivor->dir + ": the cluster record cannot be read");
      if (item && item->has_value())
        if (const auto record = decode_cluster_record((**item).value)) tail.record = *record;
      const auto founding = part.survivor->engine->get(kMetadataGroup, kFoundingKey);
      if (founding && founding->has_value())
        if (auto record = decode_founding_record((**founding).value)) tail.founding = *record;
      const auto before = part.survivor->engine->get(kMetadataGroup, kPredecessorsKey);
      if (before && before->has_value()) tail.predecessors = decode_predecessors((**before).value);
    }
    constexpr std::uint64_t kLook = 64;  // for the last keys
    const std::uint64_t last = part.log.last_index;
    const std::uint64_t look = last > kLook ? last - kLook : 0;
    const std::uint64_t first = std::max(part.log.start_index, std::min(part.state.applied, look));
    for (std::uint64_t next = first + 1; next <= last;) {
      const auto entries = part.survivor->log->read_now(part.log.group, next, last, kTailBytes);
      if (!entries || entries->empty()) break;  // a snapshot's reset: there is no tail
      for (const wal::LogEntry& entry : *entries) note_entry(part, entry, tail);
      next = entries->back().index + 1;
    }
    return tail;
  }

  static void note_entry(const Part& part, const wal::LogEntry& entry, Tail& tail) {
    if (static_cast<raft::EntryKind>(entry.kind) != raft::EntryKind::kCommand) return;
    const auto split = split_entry(entry.data);
    const auto command = split ? decode_command(split->command)
                               : boost::system::result<Command>(CommandError::kMalformed);
    if (!command) return;
    const bool metadata = part.log.group == kMetadataGroup;
    if (!metadata) note_keys(*command, tail.keys);
    // The stamp of a rise in level is not applied.
    if (entry.index <= part.state.applied || command->kind == CommandKind::kRaiseLevel) return;
    tail.has_handover = tail.has_handover || is_handover_command(*command);
    tail.revision = std::max(tail.revision, split->stamp.revision);
    tail.ceiling = std::max(tail.ceiling, split->stamp.ceiling);
    if (command->kind == CommandKind::kFound && !tail.founding)
      if (auto founding = decode_founding_record(command->record)) tail.founding = *founding;
    for (const Operation& o : command->operations) {
      if (!metadata) break;
      if (o.key == kPredecessorsKey) tail.predecessors = decode_predecessors(o.value);
      if (o.key == kFoundingKey)
        if (auto founding = decode_founding_record(o.value)) tail.founding = *founding;
      if (o.key == kClusterKey)
        if (const auto record = decode_cluster_record(o.value)) tail.record = *record;
    }
    if (command->kind != CommandKind::kSetCluster) return;
    const auto record = decode_cluster_record(command->record);
    const std::uint64_t epoch = tail.record ? tail.record->epoch : 1;
    if (record && record->epoch == epoch + 1) tail.record = *record;
  }

  /// Whose identity is damaged gets one again, by what can be read of it, of the others', and of
  /// the metadata group.
  Result<void> name_the_lost() {
    const auto is_lost = [](const auto& s) { return s->identity == nullptr; };
    if (std::none_of(survivors_.begin(), survivors_.end(), is_lost)) return {};
    net::FoundingRecord founding;
    ClusterRecord newest;
    const auto heard = [&](const net::FoundingRecord& f, const ClusterRecord& record) {
      if (f.cluster_id != 0) founding = f;
      if (record.epoch > newest.epoch) newest = record;
    };
    for (const auto& s : survivors_) {
      const Identity::Remains left = Identity::remains(*s->files, s->dir);
      heard(left.founding, left.record);
    }
    if (const auto metadata = parts_.find(kMetadataGroup); metadata != parts_.end()) {
      const auto tail = read_tail(metadata->second.front());
      if (!tail) return tail.error();
      heard(tail->founding.value_or(net::FoundingRecord()), tail->record.value_or(ClusterRecord()));
    }
    if (founding.cluster_id == 0) founding = founding_of(newest);
    if (founding.cluster_id == 0)
      return Error(Errc::kCorrupt,
                   "nothing that can be read says how the cluster was founded: name another "
                   "survivor too");
    if (newest.epoch == 0) newest = first_cluster_record(founding);
    const std::uint64_t salt = parts_.empty() ? 0 : parts_.begin()->second[0].log.hard_state.term;
    for (const auto& s : survivors_) {
      if (!is_lost(s)) continue;
      auto made = restore_identity(*s->files, s->dir, s->owner.node, founding, newest, salt);
      if (!made) return made.error();
      s->identity = std::make_unique<Identity>(std::move(*made));
      for (const auto& other : survivors_)
        if (other != s && other->identity)
          if (auto forgotten = other->identity->forget_peer(s->owner.node); !forgotten)
            return forgotten;
    }
    return {};
  }

  /// The survivors alone, in the epoch after the newest that any of them knows.
  Result<void> make_record() {
    next_ = first_cluster_record(survivors_[0]->identity->founding());
    const auto newer = [this](const ClusterRecord& record) {
      if (record.epoch > next_.epoch) next_ = record;
    };
    for (const auto& s : survivors_) newer(s->identity->cluster());
    for (const auto& [group, parts] : parts_) {
      auto tail = read_tail(parts.front());
      if (!tail) return tail.error();
      if (tail->record) newer(*tail->record);
      tails_[group] = std::move(*tail);
    }
    found_unused_groups();
    for (raft::GroupId group = 0; group < next_.groups.size(); ++group)
      if (parts_.count(group) == 0)
        return Error(Errc::kConfiguration,
                     next_.partition_map().group_name(group) +
                         " has no replica in these directories: name another survivor too");
    if (!carry_out_)
      if (auto whole = look_at_handovers(); !whole) return whole;
    std::set<NodeNumber> alive;
    for (const auto& s : survivors_) {
      const ClusterNode* known = next_.node(s->identity->node());
      if (known == nullptr || known->incarnation != s->identity->incarnation())
        return Error(Errc::kForeign, s->dir +
                                         " is no member's any more: the node was removed, or "
                                         "came back with another directory");
      alive.insert(known->id);
    }
    for (const ClusterNode& node : next_.nodes)
      if (alive.count(node.id) == 0) dead_.push_back(node.id);
    std::erase_if(next_.nodes, [&](const ClusterNode& node) { return alive.count(node.id) == 0; });
    for (ClusterNode& node : next_.nodes) {
      node.state = ClusterNode::State::kActive;
      node.learner = false;
    }
    ++next_.epoch;
    place_groups(next_);
    former_ = next_.cluster_id;
    founding_ = founding_after(next_);
    next_.cluster_id = founding_.cluster_id;
    if (!valid_cluster_record(next_) || !valid_founding_record(founding_))
      return Error(Errc::kInternal, "the survivors make no valid cluster record");
    return {};
  }

  /// Only applying a step tells what it did, so this changes the survivors' overlays.
  Result<void> look_at_handovers() {
    std::map<raft::GroupId, HandoversReached> reached;
    for (const auto& [group, parts] : parts_) {
      const Part& best = parts.front();
      if (tails_.at(group).has_handover && !apply_tail(best))
        return Error(Errc::kCorrupt, best.survivor->dir + ": the end of its log cannot be applied");
      if (const OwnershipPtr owned = best.survivor->engine->ownership(group))
        reached[group].note(*owned);
    }
    return check_handovers(next_, reached);
  }

  static bool apply_tail(const Part& part) {
    const raft::GroupId group = part.log.group;
    Engine& engine = *part.survivor->engine;
    if (!engine.create_group(group, {}, PartitionMap::kFoundingEpoch)) return false;
    for (raft::Index next = part.state.applied + 1; next <= part.log.last_index;) {
      auto entries = part.survivor->log->read_now(group, next, part.log.last_index, kTailBytes);
      if (!entries || entries->empty()) return false;
      std::vector<ApplyItem> items;
      for (wal::LogEntry& entry : *entries)
        items.push_back({group,
                         {next++, entry.term, static_cast<raft::EntryKind>(entry.kind),
                          std::make_shared<const std::string>(std::move(entry.data))}});
      if (!engine.apply(items)) return false;
    }
    return true;
  }

  /// A group outside the map holds nothing, so it may begin again at any survivor.
  void found_unused_groups() {
    for (raft::GroupId group = next_.partition_map().size() + 1; group < next_.groups.size();
         ++group) {
      if (!tails_.try_emplace(group).second) continue;
      parts_[group].push_back({survivors_.front().get(), {}, {.group = group}});
      parts_[group].back().log.group = group;
    }
  }

  /// Those who are given up may have written revisions above the end of the best log.
  Result<void> note_gaps() const {
    if (dead_.empty()) return {};
    for (const auto& [group, parts] : parts_) {
      const Revision last = tails_.at(group).revision;
      for (const Part& part : parts)
        if (group != kMetadataGroup && !part.survivor->engine->open_gap(group, last, last, 0))
          return Error(Errc::kIo, part.survivor->dir + "/engine could not be written");
    }
    for (const auto& survivor : survivors_)
      if (auto flushed = survivor->flush_engine(); !flushed) return flushed;
    return {};
  }

  /// An odd replica stands aside, and nobody else could lead with what its log has.
  static Result<void> trust_state(const Part& part) {
    Engine& engine = *part.survivor->engine;
    bool flushed = false;
    if (engine.mark_odd(part.log.group, 0))
      engine.flush([&](boost::system::result<FlushPoint> point) { flushed = point.has_value(); });
    if (!flushed) return Error(Errc::kIo, part.survivor->dir + "/engine could not be written");
    return {};
  }

  /// All survivors get the same first entry, so that none goes by the founders of before.
  Result<void> found_again(raft::GroupId group, const raft::Configuration& config) {
    raft::Term term = kTermsAhead;
    for (const auto& survivor : survivors_)
      for (const wal::RecoveredGroup& log : survivor->log->recovered())
        if (log.group == group)
          term = std::max<raft::Term>(term, log.hard_state.term + kTermsAhead);
    const std::string voters = raft::encode_configuration(config);
    for (const auto& survivor : survivors_) {
      survivor->log->set_config(group, voters);
      survivor->log->set_hard_state(group, {term, raft::kNobody, 0});
      survivor->log->append(group, 1, term, static_cast<std::uint8_t>(raft::EntryKind::kConfig),
                            voters);
    }
    return {};
  }

  /// One more entry at the end of the best log: with it the survivors that have the group are all
  /// of its voters.
  Result<void> force(raft::GroupId group, const std::vector<Part>& parts) {
    raft::Configuration config;
    raft::Term term = 0;
    for (const Part& part : parts) {
      config.voters.push_back(next_.node(part.survivor->identity->node())->member());
      term = std::max({term, raft::Term{part.log.hard_state.term}, raft::Term{part.log.last_term}});
    }
    std::sort(config.voters.begin(), config.voters.end());
    term += kTermsAhead;
    const Part& best = parts.front();
    if (best.state.odd_at != 0)
      if (auto trusted = trust_state(best); !trusted) return trusted;
    wal::Wal& log = *best.survivor->log;
    std::uint64_t index = best.log.last_index;
    if (index == 0) return found_again(group, config);
    log.set_hard_state(
        group, {term, raft::kNobody, std::max(best.log.hard_state.commit, best.state.applied)});
    log.append(group, ++index, term, static_cast<std::uint8_t>(raft::EntryKind::kConfig),
               raft::encode_configuration(config));
    if (group != kMetadataGroup) return {};
    const Tail& tail = tails_.at(group);
    log.append(group, ++index, term, static_cast<std::uint8_t>(raft::EntryKind::kCommand),
               *make_entry({tail.revision + 1, tail.ceiling, 0}, encode_command(new_records())));
    return {};
  }

  /// What the metadata group is to hold of the new cluster. By plain puts: a cluster record that is
  /// proposed as such follows one of its own cluster.
  [[nodiscard]] Command new_records() const {
    std::vector<std::uint64_t> predecessors = tails_.at(kMetadataGroup).predecessors;
    predecessors.push_back(former_);
    Command command;
    command.epoch = next_.partition_map().epoch();
    const auto put = [&command](std::string_view key, std::string value) {
      command.operations.push_back({Operation::Kind::kPut, std::string(key), std::move(value)});
    };
    put(kClusterKey, encode_cluster_record(next_));
    put(kFoundingKey, encode_founding_record(founding_));
    put(kPredecessorsKey, encode_predecessors(predecessors));
    return command;
  }

  Recovery report() const {
    Recovery out;
    out.cluster = next_.cluster_id;
    out.former = former_;
    out.epoch = next_.epoch;
    out.dead = dead_;
    for (const auto& s : survivors_) out.survivors.push_back(s->identity->node());
    const PartitionMap map = next_.partition_map();
    for (const auto& [group, parts] : parts_) {
      if (group > map.size()) break;
      const Part& best = parts.front();
      RecoveredPart part;
      part.group = group;
      part.partition = map.partition_of_group(group);
      part.survivor = best.survivor->identity->node();
      part.last = best.log.last_index;
      part.last_term = best.log.last_term;
      part.commit = std::max(best.log.hard_state.commit, best.state.applied);
      part.odd = best.state.odd_at != 0;
      const auto& keys = tails_.at(group).keys;
      for (auto key = keys.rbegin(); key != keys.rend() && part.last_keys.size() < kKeysTold; ++key)
        if (std::find(part.last_keys.begin(), part.last_keys.end(), *key) == part.last_keys.end())
          part.last_keys.push_back(*key);
      out.parts.push_back(std::move(part));
    }
    return out;
  }

  wal::FileSystem& files_;
  const bool carry_out_;
  std::vector<std::unique_ptr<Survivor>> survivors_;
  std::map<raft::GroupId, std::vector<Part>> parts_;
  std::map<raft::GroupId, Tail> tails_;
  ClusterRecord next_;
  net::FoundingRecord founding_;  // of the new cluster
  std::uint64_t former_ = 0;      // the cluster that was
  std::vector<NodeNumber> dead_;
};

}  // namespace

Result<Recovery> recover(wal::FileSystem& files, const std::vector<std::string>& dirs,
                         bool carry_out) {
  Result<Recovery> looked = Recoverer(files, false).run(dirs);
  if (!looked || !carry_out) return looked;
  return Recoverer(files, true).run(dirs);
}

}  // namespace cairn::kv
