// What the committed log of a group says its state was after each entry: computed anew from the
// commands, by other code than the engine's, and compared with what applying them answered and
// said that it had changed. The commands of tables (leases, locks, history) are not replayed: the
// model takes over the removals that they report, and the workloads judge those by true time.
//
// A group's model knows only its own keys. It believes what a Decide says of the others, and what a
// Finish says was decided. ClusterModel checks both against the logs of all groups. It also
// believes the copies that a handover brings, which Reshards compares with the giver's items.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "kv/cluster/placement/handover_command.h"
#include "kv/command/codec/commit_command.h"
#include "kv/sim/oracles/ledger.h"

namespace cairn::kv::sim {

class Model;
using Models = std::map<raft::GroupId, Model>;

class Model {
 public:
  /// What an entry did to one key.
  struct Change {
    std::string key;
    Revision revision = 0;  // that of its entry, or of its decision if a Finish has made it
    std::optional<Item> before, after;
    bool expired = false;
  };

  /// A transaction or a batch across partitions that this group has decided.
  struct Decided {
    raft::Index index = 0;
    Revision revision = 0;
    Txn txn;
  };

  /// An entry by which the group has stopped or begun to serve some keys.
  struct Transfer {
    enum class Kind { kFrozen, kResumed, kAccepted };
    Kind kind = Kind::kFrozen;
    raft::GroupId group = 0;
    raft::Index index = 0;
    Revision revision = 0;
    std::uint32_t epoch = 0;
    HashedKeys keys;
    std::map<std::string, Item> items;
  };

  /// Replays the log. `failures()` says where answers were wrong.
  Model(raft::GroupId group, const std::vector<CommittedEntry>& log,
        const HashedKeys& founded_with = {{}, {{0, UINT64_MAX}}});
  /// Makes the model of a lineage from what each of the groups did while it owned the key.
  Model(raft::GroupId lineage, const Ledger& ledger, const Models& groups);

  [[nodiscard]] const std::vector<std::string>& failures() const { return failures_; }

  /// False if no node lived to report an entry that the model cannot decide alone. Keys that only
  /// commands of the first two levels touch are still right then, unless keys move.
  [[nodiscard]] bool whole() const { return whole_; }

  /// Index of the last command that was stamped with this revision or a lower one; 0: none was.
  [[nodiscard]] raft::Index index_at(Revision revision) const;
  /// Revision of the last command up to this index; 0: there is none.
  [[nodiscard]] Revision revision_at(raft::Index index) const;
  [[nodiscard]] std::span<const Change> changes_at(raft::Index index) const;
  /// Index of the command that was stamped with this revision; 0: none was.
  [[nodiscard]] raft::Index index_of(Revision revision) const;
  /// Index of the first command after this one; one past the log if none.
  [[nodiscard]] raft::Index next_command(raft::Index index) const;
  /// The item after entry `index`.
  [[nodiscard]] std::optional<Item> at(const std::string& key, raft::Index index) const;
  [[nodiscard]] std::vector<Item> at_prefix(const std::string& prefix, raft::Index index) const;
  [[nodiscard]] std::map<std::string, Item> items_at(raft::Index index) const;
  /// Entries that wrote this value.
  [[nodiscard]] std::vector<raft::Index> writes_of(const std::string& value) const;
  /// Entries that removed the key, in order.
  [[nodiscard]] std::vector<raft::Index> removals_of(const std::string& key) const;
  /// Did the key's mod revision (0: absent) become or stay this one, somewhere in [from, to]?
  [[nodiscard]] bool had_revision(const std::string& key, Revision revision, raft::Index from,
                                  raft::Index to) const;
  [[nodiscard]] raft::Index last() const { return last_; }
  /// Commands that took effect.
  [[nodiscard]] std::uint64_t effects() const { return effects_; }
  [[nodiscard]] const std::vector<Decided>& decisions() const { return decisions_; }
  [[nodiscard]] const std::vector<Transfer>& transfers() const { return transfers_; }
  /// Says whether the key is its own at the end of the log.
  [[nodiscard]] bool owns(const std::string& key) const { return owned_.contains(key); }
  /// Says whether a list, a watch or a backup has closed this revision by an entry of its own.
  [[nodiscard]] bool was_asked_to_close(Revision revision) const {
    return closed_.contains(revision);
  }
  /// How often the log shows each of the rare steps of two-phase commit and of handovers.
  [[nodiscard]] const std::map<std::string, std::uint64_t>& probes() const { return probes_; }

 private:
  struct Version {
    raft::Index index = 0;
    std::optional<Item> item;
  };

  struct Locks {
    Revision prepared = 0;
    std::vector<WantedRead> keys;
  };

  struct LatestHandover {
    std::uint32_t epoch = 0;
    HashedKeys keys{};
    Revision attempt = 0;
    HandoverPhase phase = HandoverPhase::kIdle;
    std::map<std::string, Item> items{};  // the frozen ones, or the copies so far
  };

  void apply(raft::Index index, const CommittedEntry& entry);
  void execute(raft::Index index, const Stamp& stamp, const Command& command,
               const std::optional<Answer>& known);
  void write(raft::Index index, const Stamp& stamp, const Command& command, const Answer& answer);
  void remove_prefix(raft::Index index, const Command& command, const Answer& answer);
  void transact(raft::Index index, const Stamp& stamp, const Command& command);
  void transact_on_ranges(raft::Index index, const Stamp& stamp, const Command& command);
  void take_over(raft::Index index, const std::vector<ItemChange>& reported);
  [[nodiscard]] bool meets_conditions(const Command& command) const;
  [[nodiscard]] Revision mod_revision_of(const std::string& key) const;
  [[nodiscard]] bool executes(const Stamp& stamp, const Command& command,
                              const std::optional<Answer>& answer);
  [[nodiscard]] const Item* current(const std::string& key) const;
  void set(const std::string& key, raft::Index index, std::optional<Item> item,
           bool expired = false);
  void record(raft::Index index, Change change);
  void fail(raft::Index index, const std::string& what);

  // These are in model_commits.cc.
  void learn_remote_items(const Command& command);
  void note_decision(raft::Index index, const Stamp& stamp, const Command& command);
  void count_conflict(const Command& command, const Conflict& conflict);
  void take_commit_step(raft::Index index, const Stamp& stamp, const Command& command);
  void finish(raft::Index index, const Stamp& stamp, const kv::Outcome& outcome);
  void check_unlocked(raft::Index index, const std::string& key);

  // These are in model_handovers.cc.
  void take_handover_step(raft::Index index, const Command& command, const Answer& answer);
  void take_copies(raft::Index index, const HandoverCommand& step);
  void transfer(raft::Index index, Transfer::Kind kind);
  void append(const Ledger& ledger, const Model& owner, raft::Index from, raft::Index to);

  raft::GroupId group_;
  HashedKeys founded_with_, owned_;
  LatestHandover handover_;
  std::vector<Transfer> transfers_;
  std::map<std::string, std::vector<Version>> keys_;
  std::map<Revision, raft::Index> revisions_;
  std::map<raft::Index, Revision> commands_;
  std::map<std::string, std::vector<raft::Index>> writes_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, raft::Index> executed_;  // (client, sequence)
  std::map<std::string, std::uint64_t> keyed_;  // idempotency keys, until this lease time
  std::map<raft::Index, std::vector<Change>> changes_;
  std::map<std::uint64_t, Locks> prepared_;  // by nonce
  /// The items of other partitions that the present entry carries. An absent one has version 0.
  std::map<std::string, Item> remote_;
  std::multimap<std::uint64_t, Gathered> staged_;  // by nonce
  std::vector<Decided> decisions_;
  std::set<Revision> closed_;
  std::map<std::string, std::uint64_t> probes_;
  FeatureLevel level_ = kFirstLevel;
  raft::Index last_ = 0;
  std::uint64_t effects_ = 0;
  bool whole_ = true;
  std::vector<std::string> failures_;
};

[[nodiscard]] bool are_whole(const Models& models);
/// Returns the transfers of all groups in the order in which they were committed.
[[nodiscard]] std::vector<const Model::Transfer*> transfers_in_order(const Models& models,
                                                                     const Ledger& ledger);

}  // namespace cairn::kv::sim
