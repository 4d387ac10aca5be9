#include "kv/sim/run.h"

#include <algorithm>
#include <stdexcept>

#include "kv/command/types/invariant.h"
#include "kv/command/util/hex.h"
#include "kv/sim/availability/availability.h"
#include "kv/sim/availability/broken_links.h"
#include "kv/sim/availability/liveness.h"
#include "kv/sim/availability/losses.h"
#include "kv/sim/availability/outage.h"
#include "kv/sim/availability/spares.h"
#include "kv/sim/faults/nemesis.h"
#include "kv/sim/operators/clones.h"
#include "kv/sim/operators/config_changes.h"
#include "kv/sim/operators/continuous_backup.h"
#include "kv/sim/operators/ghosts.h"
#include "kv/sim/operators/lost_files.h"
#include "kv/sim/operators/mishaps.h"
#include "kv/sim/operators/reinstalls.h"
#include "kv/sim/operators/reshards.h"
#include "kv/sim/operators/rollbacks.h"
#include "kv/sim/operators/unsynced_writes.h"
#include "kv/sim/operators/upgrades.h"
#include "kv/sim/oracles/holdings_check.h"
#include "kv/sim/oracles/ledger.h"
#include "kv/sim/oracles/value_files_check.h"
#include "kv/sim/report/probes.h"
#include "kv/sim/workloads/clients.h"
#include "kv/sim/workloads/visitors.h"
#include "kv/sim/workloads/witness.h"
#include "kv/sim/workloads/workloads.h"
#include "kv/sim/world/roster.h"

namespace cairn::kv::sim {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Time kDigestsEvery{400'000};

WorldOptions world_options(const Plan& plan, ConfigChanges* config, const Storage* storage) {
  WorldOptions o;
  o.seed = plan.request.seed;
  o.nodes = plan.nodes;
  o.unchecked_options = true;
  o.wall_offset_ms_max = plan.wall_offset_ms_max;
  o.network = plan.network;
  o.log = plan.log;
  o.apply = plan.apply;
  if (plan.calm) {
    for (Cost* c : {&o.home, &o.read}) c->stall_per_mille = 0;
  }
  o.handover_chunk_bytes = plan.handover_chunk_bytes;
  o.commit_page_bytes = plan.commit_page_bytes;
  o.members_apply_on_loop = plan.request.seed % 4 == 0;
  o.merge_bytes_per_second = plan.merge_bytes_per_second;
  o.adjust = [&plan, config, storage](Options& options) {
    options.storage = *storage;
    options.caller_syncs =
        *storage == Storage::kDurable && options.peer.empty() && plan.request.seed % 2 == 0;
    options.partitions = plan.options.partitions;
    options.replicas = plan.options.replicas;
    options.segment_bytes = plan.options.segment_bytes;
    options.log_entries_kept = plan.options.log_entries_kept;
    options.log_bytes_kept = plan.options.log_bytes_kept;
    options.unflushed_entries_max = 6 * plan.options.log_entries_kept;
    if (plan.ample_logs.contains(options.node_id)) {
      options.log_entries_kept = 1u << 20;
      options.log_bytes_kept = 1ull << 30;
      options.unflushed_entries_max = 1u << 20;
    }
    options.memory_bytes = plan.options.memory_bytes;
    options.snapshot_bytes_per_second = plan.options.snapshot_bytes_per_second;
    options.value_file_threshold =
        options.node_id == plan.without_value_files ? 0 : plan.options.value_file_threshold;
    options.lease_drift_ppm = plan.options.lease_drift_ppm;
    options.idempotency_keys_max = plan.options.idempotency_keys_max;
    options.history = plan.options.history;
    options.watch_bytes_max = plan.options.watch_bytes_max;
    options.watch_window = plan.options.watch_window;
    options.replace_after = plan.options.replace_after;
    options.config_handler = config->new_handler(options.node_id);
    options.idempotency_window = plan.options.idempotency_window;
  };
  return o;
}

/// Keeps the first invariant that a node of the world breaks. A process has one run at a time.
class InvariantRecorder {
 public:
  explicit InvariantRecorder(const World& world) : world_(world) { current = this; }
  ~InvariantRecorder() { current = nullptr; }

  [[nodiscard]] const std::string& failure() const { return failure_; }

 private:
  static void record(const char* sentence) {
    if (!current->failure_.empty()) return;
    const World& world = current->world_;
    current->failure_ = std::string(kInvariantFailure) + sentence + " (broken on node " +
                        std::to_string(world.acting()) + " at " +
                        std::to_string(world.now().count()) + " us)";
  }

  static inline InvariantRecorder* current = nullptr;
  const World& world_;
  std::string failure_;
  const ScopedInvariantHandler handler_{record};
};

class Run {
 public:
  Run(const Plan& plan, const std::vector<Observer*>& watchers)
      : plan_(plan),
        world_(world_options(plan, &config_, &storage_)),
        nemesis_(world_, plan),
        upgrades_(world_, plan),
        ledger_(
            world_, [this](NodeId id) { return nemesis_.is_sound(id); },
            [this](NodeId id) { return nemesis_.must_remember(id); }),
        availability_(world_, plan, ledger_, nemesis_),
        reshards_(world_, plan, ledger_),
        config_(world_, plan),
        clients_(world_, plan, ledger_),
        visitors_(world_, plan, ledger_),
        workloads_(world_, plan, ledger_),
        liveness_(world_, plan, nemesis_, ledger_, clients_) {
    if (plan.unsynced) ledger_.allow_unsynced_commits();
    // Oracles first: what they say stands in the watchers' pictures at its moment.
    for (Observer* o : std::initializer_list<Observer*>{&reshards_, &ledger_, &upgrades_, &nemesis_,
                                                        &availability_, &workloads_, &probes_}) {
      world_.observe(o);
    }
    for (Observer* o : watchers) world_.observe(o);
    nemesis_.on_newcomer([this](NodeId id) {
      clients_.also(id);
      workloads_.also(id);
    });
  }

  RunResult all() {
    if (found()) {
      trouble();
      if (go_on() && plan_.past_budget) {
        liveness_.serve_or_say_why();
      } else {
        if (go_on()) liveness_.heal_and_serve();
        if (go_on()) end_workloads();
        if (go_on()) liveness_.quiesce();
        if (go_on()) upgrades_.expect_newest_level();
        if (go_on()) config_.expect_applied(liveness_.core());
      }
    }
    judge();
    if (go_on() && !plan_.past_budget) expect_value_files_collected(world_);
    if (go_on()) epilogue();
    // This comes last, so that the oracles still show what harm follows.
    if (!invariants_.failure().empty()) world_.fail(invariants_.failure());
    return result();
  }

 private:
  [[nodiscard]] bool go_on() const { return world_.failures().empty(); }

  bool found() {
    world_.network().set_links(plan_.link);
    nemesis_.prepare();
    world_.start_all();
    world_.run_until([&] { return newest_record(world_).epoch != 0; }, seconds{30});
    const ClusterRecord first = newest_record(world_);
    if (!world_.run_until([&] { return world_.all_ready(); }, seconds{30})) {
      world_.fail("LIVENESS: the cluster was not bootstrapped and ready within 30 s: " +
                  liveness_.reasons());
    }
    // Groups that the cluster has evened out have a later configuration already.
    for (raft::GroupId group = 0; group < first.groups.size(); ++group) {
      std::vector<raft::NodeId> founders = first.groups[group].voters;
      std::ranges::sort(founders);
      if (ledger_.configuration(group) == nullptr) ledger_.founded(group, {founders, {}, {}});
    }
    return go_on();
  }

  void trouble() {
    const std::uint64_t before = unseated();
    clients_.begin();
    if (plan_.visitors) visitors_.begin();
    workloads_.begin();
    nemesis_.begin();
    upgrades_.begin();
    reshards_.begin();
    config_.begin();
    for (Time left = plan_.length; left > Time(0) && go_on(); left -= kDigestsEvery) {
      world_.run_for(std::min(left, kDigestsEvery));
      ledger_.compare_digests();
      if (std::ranges::any_of(newest_record(world_).nodes, &ClusterNode::vacated))
        vacated_under_faults_ = true;
    }
    for (NodeId id = 1; plan_.merge_bytes_per_second != 0 && id <= world_.nodes(); ++id)
      world_.merges(id).set_rate(0);
    if (!visitors_lack_answer() || plan_.past_budget) visitors_.stop();
    reshards_.stop();
    config_.stop();
    if (go_on()) nemesis_.make_sure();
    upgrades_.finish();
    if (plan_.calm && unseated() != before)
      world_.fail("CALM: " + std::to_string(unseated() - before) +
                  " leaders were replaced, and nothing had happened to them");
  }

  [[nodiscard]] bool visitors_lack_answer() const {
    return plan_.visitors && !plan_.reshards() && visitors_.succeeded() == 0;
  }

  /// Lives must also end in a cluster to which nobody writes.
  void end_workloads() {
    // The faults may have left no moment in which a visitor could be served.
    if (visitors_lack_answer())
      world_.run_until([&] { return !visitors_lack_answer(); }, seconds{30});
    visitors_.stop();
    workloads_.serve_and_stop(liveness_.core());
    clients_.stop();
    workloads_.await_aftermath();
    workloads_.await_transactions();
  }

  [[nodiscard]] std::uint64_t unseated() const { return ledger_.counts().unseated; }

  /// What the oracles know of a cluster ends with it; and nobody starts its nodes any more.
  void epilogue() {
    world_.dismiss(&nemesis_);
    outage_played_ = plan_.outage && play_outage(world_, plan_, availability_);
    if (plan_.kills_spares) spares_killed_ = kill_spares(world_, availability_);
    links_broken_ = plan_.breaks_links && play_broken_links(world_, plan_, availability_);
    if (plan_.losses) nodes_lost_ = play_losses(world_, plan_, availability_, ledger_);
    world_.dismiss(&ledger_);
    world_.dismiss(&reshards_);
    world_.dismiss(&availability_);
    if (plan_.ghosts) Ghosts(world_).haunt();
    if (plan_.mishaps) play_mishaps(world_);
    if (plan_.copies) play_copies();
    if (plan_.reinstalls) {
      leave_to_operator();
      play_reinstalls(world_, operator_probes_);
    }
    if (plan_.loses_files) {
      leave_to_operator();
      play_lost_files(world_, operator_probes_);
    }
    if (plan_.backs_up) {
      leave_to_operator();
      backup_probes_ = play_continuous_backup(world_);
    }
    if (plan_.unsynced || (plan_.nodes == 1 && plan_.request.profile == "swarm")) {
      leave_to_operator();
      storage_ = Storage::kBackgroundSync;
      operator_probes_["unsynced-writes-lost"] = play_unsynced_writes(world_);
    }
  }

  void leave_to_operator() {
    world_.dismiss(&upgrades_);
    world_.dismiss(&workloads_);
    world_.run_for(seconds{4});  // The last faults of the run end.
    world_.start_all();
  }

  void play_copies() {
    leave_to_operator();
    play_clones(world_);
    if (go_on()) rollbacks_ = play_rollbacks(world_, plan_.nodes);
  }

  // --- judgements

  void judge() {
    if (!go_on()) return;
    Models models;
    for (const auto& [group, log] : ledger_.committed()) {
      const Model& model =
          models.try_emplace(group, group, log, reshards_.founded_with(group)).first->second;
      for (const std::string& failure : model.failures()) world_.fail(failure);
    }
    reshards_.judge(models, liveness_.core());
    for (const auto& [lineage, key] : ledger_.lineages())
      models.emplace(lineage, Model(lineage, ledger_, models));
    // If nobody has reported what an entry did, a lineage may be wrong. The search needs no model.
    const bool exact = !plan_.reshards() || are_whole(models);
    if (exact)
      for (const std::string& failure : visitors_.judge(models)) world_.fail(failure);
    workloads_.judge(models);
    judge_holdings();
    value_files_checked_ = check_value_files(world_);
    if (plan_.calm) judge_calm();
    const WitnessVerdict witness = judge_calls(clients_.seen(), models, plan_.partitions);
    if (exact)
      for (const std::string& failure : witness.failures) world_.fail(failure);
    const Places places(clients_.seen(), models);
    const std::string box =
        clients_.history([&places](const Seen& seen) { return places.of(seen); }).check();
    if (!box.empty()) {
      world_.fail("LINEARIZABILITY: " + box);
      if (witness.failures.empty()) {
        world_.fail("HARNESS: the search and the exact witness do not agree");
      }
    }
    if (go_on()) vacuity(witness);
  }

  void judge_holdings() {
    for (const NodeId id : world_.running()) {
      const Engine* const engine = world_.node(id).engine();
      if (engine == nullptr) continue;
      for (const Node::GroupStatus& replica : world_.node(id).groups()) {
        const std::string wrong = replica.diverged ? "" : check_holdings(*engine, replica.group);
        if (!wrong.empty())
          world_.fail("HOLDINGS: group " + std::to_string(replica.group) + " on node " +
                      std::to_string(id) + ": " + wrong);
      }
    }
  }

  /// Where nothing fails, no call does. (Keys for repeats may be all in use.)
  void judge_calm() {
    for (const auto& s : clients_.seen()) {
      if (s->outcome == Seen::Outcome::kOk || s->outcome == Seen::Outcome::kMismatch) continue;
      if (!s->idempotency_key.empty()) continue;
      world_.fail(std::string("CALM: a ") + word(s->kind) + " by " + s->who + ", " +
                  std::to_string(s->begin.count()) + " .. " + std::to_string(s->end.count()) +
                  " us, did not succeed");
    }
  }

  /// A run that proves nothing is no success (hazard T1).
  void vacuity(const WitnessVerdict& witness) {
    const auto need = [this](bool something, const char* what) {
      if (!something) world_.fail(std::string("VACUOUS: ") + what);
    };
    // Past the budget a majority may rot at once, and then nobody has to serve.
    need(plan_.past_budget || clients_.succeeded() >= kSucceededMin, "hardly a call succeeded");
    need(plan_.past_budget || witness.judged > 0, "no call was judged");
    const bool struck = !nemesis_.fired().empty() || upgrades_.replacements() > 0;
    need(plan_.calm || plan_.faults.empty() || struck, "no fault struck");
    need(ledger_.counts().committed > 0, "nothing was committed");
    need(ledger_.counts().answers > 0, "nothing was applied");
    need(!visitors_lack_answer(), "no visitor got an answer");
    if (plan_.nodes == 1) return;
    need(ledger_.counts().leaders > 0, "nobody was elected");
    need(ledger_.counts().votes > 0 && ledger_.counts().acks > 0, "nobody voted or acknowledged");
    need(ledger_.counts().audits > 0 && ledger_.counts().compared > 0,
         "no promise was compared with a disk");
    need(ledger_.counts().quorums > 0, "nothing was committed by a quorum");
    const bool states = ledger_.counts().digests > 0 && ledger_.counts().states > 0;
    need(states || plan_.past_budget, "no two states were compared");
  }

  RunResult result() {
    RunResult r;
    r.failures = world_.failures();
    if (!r.failures.empty()) r.failure = r.failures.front();
    r.trace_hash = world_.trace_hash();
    r.events = world_.events();
    r.virtual_time = world_.now();
    r.calls = clients_.seen().size();
    r.succeeded = clients_.succeeded();
    for (const auto& [fault, times] : nemesis_.fired())
      r.faults[std::string(name_of(fault))] = times;
    r.probes = probes_.counts();
    r.probes.insert(reshards_.probes().begin(), reshards_.probes().end());
    r.probes.insert(workloads_.probes().begin(), workloads_.probes().end());
    r.probes.insert(operator_probes_.begin(), operator_probes_.end());
    r.probes.merge(backup_probes_);
    add_probes(r.probes);
    r.plan = plan_.describe();
    r.log = world_.recent_log();
    return r;
  }

  void add_probes(std::map<std::string, std::uint64_t>& probes) {
    const Ledger::Counts& c = ledger_.counts();
    probes["oracle-audits"] = c.audits;
    probes["oracle-digests"] = c.digests;
    probes["oracle-states"] = c.states;
    probes["oracle-promises-compared"] = c.compared;
    probes["oracle-commits-by-quorum"] = c.quorums;
    probes["oracle-configurations-in-force"] = c.in_force;
    probes["oracle-value-files"] = value_files_checked_;
    probes["oracle-votes"] = c.votes;
    probes["oracle-acks"] = c.acks;
    probes["oracle-entries"] = c.committed;
    probes["snapshots-installed"] = c.snapshots;
    probes["oracle-stability"] = liveness_.stood();
    probes["oracle-availability"] = availability_.judged();
    if (plan_.merge_bytes_per_second != 0)
      probes["writes-refused-for-merges"] = availability_.paced();
    probes["minority-failed-for-good"] = outage_played_ ? 1 : 0;
    probes["links-broken-for-good"] = links_broken_ ? 1 : 0;
    probes["oracle-despite-other-groups"] = availability_.judged_by_partition();
    probes["oracle-ready-despite-links"] = availability_.judged_by_readiness();
    probes["spares-killed"] = spares_killed_;
    if (plan_.heals()) {
      probes["nodes-lost-and-replaced"] = nodes_lost_;
      probes["node-vacated-under-faults"] = vacated_under_faults_ ? 1 : 0;
    }
    if (plan_.copies) {
      probes["rollbacks-detected"] = rollbacks_.detected;
      probes["rollbacks-recovered"] = rollbacks_.recovered ? 1 : 0;
      probes["rollback-directories-left-out"] = rollbacks_.left_out;
      probes["rollback-losses-excused"] = rollbacks_.excused;
    }
    probes["lease-reads"] = probes["lease-reads-at-once"] = 0;
    probes["visitor-calls"] = visitors_.succeeded();
    probes["builds-replaced"] = upgrades_.replacements();
    if (plan_.reshards()) probes["config-changes"] = config_.answered();
    probes["joins-given-up"] = nemesis_.given_up();
    probes["members-back"] = nemesis_.added_again();
    probes["learners-promoted"] = nemesis_.promoted();
    probes["members-settled-at-the-end"] = liveness_.members_stood() ? 1 : 0;
    probes["directory-lost-and-back"] = nemesis_.returned();
    probes["damage-found-and-repaired"] = nemesis_.repaired();
    probes["oracle-recalls"] = c.recalls;
    probes["configurations-committed"] = c.configurations;
    const Network::Counters& n = world_.network().counters();
    probes["frames"] = n.frames;
    probes["frames-corrupted"] = n.corrupted;
    probes["frames-duplicated"] = n.duplicated;
    probes["frames-reordered"] = n.reordered;
    probes["frames-replayed"] = n.replayed;
    probes["packets-lost"] = n.lost;
    probes["connections-reset"] = n.resets;
    for (const auto& seen : clients_.seen()) {
      static constexpr const char* kOutcomes[] = {"ok", "mismatch", "no", "unknown"};
      ++probes[std::string("calls-") + kOutcomes[static_cast<std::size_t>(seen->outcome)]];
      if (seen->replayed) ++probes["answers-replayed"];
      if (!seen->lease || seen->outcome != Seen::Outcome::kOk) continue;
      ++probes["lease-reads"];
      // In less time than any question to another node takes.
      if (plan_.nodes > 1 && seen->end - seen->begin < 2 * plan_.network.latency_min) {
        ++probes["lease-reads-at-once"];
      }
    }
  }

  const Plan& plan_;
  Probes probes_;
  std::map<std::string, std::uint64_t> backup_probes_;
  /// It holds from each node's next start on.
  Storage storage_ = plan_.unsynced ? Storage::kBackgroundSync : Storage::kDurable;
  World world_;
  InvariantRecorder invariants_{world_};
  Nemesis nemesis_;
  Upgrades upgrades_;
  Ledger ledger_;
  Availability availability_;
  Reshards reshards_;
  ConfigChanges config_;
  Clients clients_;
  Visitors visitors_;
  Workloads workloads_;
  Liveness liveness_;
  RollbackOutcome rollbacks_;
  std::map<std::string, std::uint64_t> operator_probes_;
  bool outage_played_ = false, links_broken_ = false;
  std::size_t spares_killed_ = 0, nodes_lost_ = 0;
  std::uint64_t value_files_checked_ = 0;
  bool vacated_under_faults_ = false;
};

}  // namespace

RunResult run(const RunRequest& request, const std::vector<Observer*>& watchers) {
  const auto plan = draw_plan(request);
  if (!plan) throw std::logic_error("sim: there is no profile " + request.profile);
  return Run(*plan, watchers).all();
}

std::string RunResult::last_line(std::uint64_t seed) const {
  std::string line = "seed=" + std::to_string(seed) + " trace-hash=" + padded_hex(trace_hash);
  if (failure.empty()) return line + " ok";
  std::string what = failure.substr(0, failure.find('\n'));
  return line + " failed: " + what;
}

}  // namespace cairn::kv::sim
