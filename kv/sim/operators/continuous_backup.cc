#include "kv/sim/operators/continuous_backup.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "kv/command/requests/health.h"
#include "kv/node/service/settings/backup_ledger.h"
#include "kv/offline/backups/backup_folder.h"
#include "kv/sim/operators/backup_host.h"
#include "kv/sim/oracles/backup_pasts.h"
#include "kv/sim/oracles/kept_backups.h"

namespace cairn::kv::sim {
namespace {

class BackupOperator {
 public:
  explicit BackupOperator(World& world) : world_(world) {
    plan_.every = std::chrono::seconds{chance(chance_, 500) ? 6 : 3600};
    plan_.keep = static_cast<std::uint32_t>(chance_.between(1, 4));
    plan_.changes_every = std::chrono::milliseconds(chance_.between(100, 1000));
  }

  std::map<std::string, std::uint64_t> play() {
    using Act = std::pair<const char*, void (BackupOperator::*)()>;
    static constexpr std::array<Act, 11> kActs{{{"kills", &BackupOperator::kill_one},
                                                {"clean-stops", &BackupOperator::stop_one},
                                                {"silent-writers", &BackupOperator::silence_writer},
                                                {"splits", &BackupOperator::split},
                                                {"rollbacks", &BackupOperator::roll_back},
                                                {"full-disks", &BackupOperator::fill_disk},
                                                {"short-disks", &BackupOperator::shorten_disk},
                                                {"ship-outages", &BackupOperator::toggle_shipping},
                                                {"lost-events", &BackupOperator::lose_events},
                                                {"flushes", &BackupOperator::flush},
                                                {"orders", &BackupOperator::order_backup}}};
    world_.start_all();
    await_all_shipped();
    for (std::uint64_t left = chance_.between(4, 9); left > 0 && goes_on(); --left) {
      write_for(any_time(1500));
      if (chance(chance_, 400)) pass(any_time(1500));
      // Only a later change shows that a writer has got past the time of removed events.
      if (says_all_shipped() && last_change() > events_lost_upto_)
        pasts_.present().may_get_hole = false;
      const auto& [name, act] = kActs.at(chance_.next() % kActs.size());
      ++probes_[std::string("backup-") + name];
      (this->*act)();
    }
    ship_fails_ = false;
    write_for(any_time(1500));
    await_all_shipped();
    if (goes_on()) judge();
    probes_["oracle-backup-restores"] = pasts_.restores();
    probes_["backup-holes-reported"] = pasts_.holes();
    return probes_;
  }

 private:
  static constexpr Time kBeat = std::chrono::milliseconds{60};

  [[nodiscard]] bool goes_on() const { return world_.failures().empty(); }
  Time any_time(std::uint64_t ms_max) {
    return std::chrono::milliseconds(chance_.between(1, ms_max));
  }
  Revision last_change() {
    const auto& changes = pasts_.present().changes;
    return changes.empty() ? 0 : changes.rbegin()->first.first;
  }
  NodeId any_node() { return chance_.between(1, world_.nodes()); }
  NodeId likely_writer() {
    const NodeId id = any_node();
    const NodeId writer =
        world_.running(id) ? world_.node(id).backup_ledger().view().changes.writer : 0;
    return writer != 0 && chance(chance_, 800) ? writer : id;
  }

  // --- the nodes and their clients

  /// A failed command may have copied its file all the same.
  Result<void> ship(NodeId id, const std::string& path) {
    const auto is_there = world_.disk(id).exists(path);
    if (!is_there || !*is_there) return Error(Errc::kIo, "no such file");
    if (!ship_fails_ || chance(chance_, 100))
      bucket_[path.substr(path.rfind('/') + 1)] = world_.disk(id).read_file(path);
    return ship_fails_ ? Error(Errc::kIo, "the bucket is away") : Result<void>();
  }

  std::vector<std::string> names_at(NodeId id) {
    auto names = world_.disk(id).list(plan_.dir);
    return names ? std::move(*names) : std::vector<std::string>();
  }

  /// No file has to give way, but a few dozen take more than is free, and so make a backup due.
  BackupSpace small_space_at(NodeId id) {
    const BackupView view = world_.node(id).backup_ledger().view();
    return {.free_bytes = 2 * std::max(view.database_bytes, view.full.bytes) + 50'000,
            .total_bytes = 200'000};
  }

  BackupSpace space_at(NodeId id) {
    if (id != short_disk_) return has_small_disks_ ? small_space_at(id) : BackupSpace();
    return {.free_inodes = inodes_ - std::min<std::uint64_t>(inodes_, names_at(id).size()),
            .total_inodes = inodes_};
  }

  void note_step(Node& node) {
    pasts_.note_reports(node);
    const BackupView view = node.backup_ledger().view();
    if (view.cluster != 0) kept_.look(view);
  }

  void attach_schedules() {
    std::erase_if(hosts_, [](const auto& one) { return !one.second->lives(); });
    for (const NodeId id : world_.running()) {
      if (hosts_.contains(id)) continue;
      BackupPlan plan = plan_;
      if (ships_)
        plan.ship = [this, id](const std::string& path, const auto&) { return ship(id, path); };
      hosts_[id] = std::make_shared<BackupHost>(
          world_, id, [this, id] { return space_at(id); }, [this](Node& node) { note_step(node); });
      hosts_[id]->schedule().set_plan(std::move(plan));
    }
  }

  void write() {
    const NodeId at = any_node();
    const std::uint64_t number = chance_.between(0, 23);
    const std::string key = kBackedUpPrefix + std::to_string(number),
                      other = kBackedUpPrefix + std::to_string(number + 1);
    const std::string value = std::to_string(++writes_);
    Txn txn{.then = {chance(chance_, 250) ? TxnOp::remove(key) : TxnOp::put(key, value)}};
    if (chance(chance_, 250)) txn.then.push_back(TxnOp::put(other, value));
    calls_.push_back(world_.request(at, std::move(txn)));
  }

  void pass(Time span, bool writes = false) {
    for (; span > Time(0) && goes_on(); span -= kBeat) {
      attach_schedules();
      if (writes) write();
      world_.run_for(std::min(span, kBeat));
      Revision& acknowledged = pasts_.present().acknowledged;
      for (const auto& call : calls_)
        if (call->ok()) acknowledged = std::max(acknowledged, call->answer->value().revision);
      std::erase_if(calls_, [](const auto& call) { return call->done(); });
      if (judged_ == acknowledged || !says_all_shipped()) continue;
      judged_ = acknowledged;
      ++probes_["oracle-backup-status"];
      pasts_.expect_shipped(destination(), acknowledged, "the status");
    }
  }
  void write_for(Time span) { pass(span, true); }

  void kill(NodeId id, CrashKind how = CrashKind::kProcess) {
    world_.run_until([this] { return pasts_.knows_all(); }, std::chrono::seconds{1});
    if (world_.running(id)) world_.crash(id, how);
  }

  void stop_schedule(NodeId id) {
    attach_schedules();
    if (!hosts_.contains(id)) return;
    const std::shared_ptr<BackupHost> host = hosts_.at(id);
    const auto writer = [&] { return world_.node(id).backup_ledger().view().changes.writer; };
    const bool had_turn = writer() == id;
    host->schedule().stop();
    bool has_released = world_.nodes() == 1;
    const auto has_ended = [&] {
      has_released |= host->lives() && writer() == 0;
      return !host->lives() || host->state() == Schedule::State::kStopped;
    };
    if (!world_.run_until(has_ended, plan_.stop_timeout + std::chrono::milliseconds{1200}))
      world_.fail("BACKUP-STOP: the schedule of node " + std::to_string(id) + " outlasts its time");
    const std::string warning = "node " + std::to_string(id) + ": the backup stops with work left";
    if (had_turn && host->lives() && has_released &&
        world_.recent_log().find(warning) == std::string::npos)
      pasts_.expect_shipped(destination(), pasts_.present().acknowledged, "a clean stop");
  }

  void stop(NodeId id) {
    stop_schedule(id);
    if (world_.running(id)) world_.stop(id);
  }

  // --- the acts

  void kill_one() {
    const NodeId id = likely_writer();
    kill(id, chance(chance_, 500) ? CrashKind::kProcess : CrashKind::kPowerTorn);
    write_for(any_time(5000));
    world_.start_all();
  }

  void stop_one() {
    stop(likely_writer());
    write_for(any_time(2000));
    world_.start_all();
  }

  void silence_writer() {
    const NodeId id = likely_writer();
    const Time span = any_time(6000);
    chance(chance_, 500) ? world_.isolate(id) : world_.pause(id, span);
    write_for(span);
    world_.rejoin(id);
  }

  void split() {
    ReshardRequest request;
    request.count = static_cast<std::uint32_t>(chance_.between(1, 4));
    world_.request(any_node(), request);
  }

  void toggle_shipping() { ship_fails_ = !ship_fails_; }

  /// All nodes go back to a copy of one moment, with their backup directories or without.
  void roll_back() {
    if (chance(chance_, 500))
      for (const NodeId id : world_.running()) stop(id);
    world_.run_until([this] { return pasts_.knows_all(); }, std::chrono::seconds{1});
    BackupPasts::Past past = pasts_.present();
    std::map<NodeId, wal::MemoryFileSystem::Image> copies;
    for (NodeId id = 1; id <= world_.nodes(); ++id) copies[id] = world_.disk(id).image();
    world_.start_all();
    write_for(any_time(5000));
    for (const NodeId id : world_.running()) chance(chance_, 500) ? stop(id) : kill(id);
    world_.run_for(std::chrono::seconds{1});
    kept_.note_rollback();
    const bool keeps_backups = chance(chance_, 500);
    const auto is_backup = [this](const auto& file) { return file.first.starts_with(plan_.dir); };
    for (auto& [id, copy] : copies) {
      if (keeps_backups) {
        std::erase_if(copy.files, is_backup);
        if (!std::ranges::contains(copy.directories, plan_.dir))
          copy.directories.push_back(plan_.dir);
        std::ranges::copy_if(world_.disk(id).image().files,
                             std::inserter(copy.files, copy.files.end()), is_backup);
      }
      world_.disk(id).load(std::move(copy));
    }
    calls_.clear();
    judged_.reset();
    pasts_.go_back_to(std::move(past));
    world_.forget_leaders();
    world_.start_all();
  }

  void fill_disk() {
    const NodeId id = likely_writer();
    pasts_.allow_holes();
    world_.allow_failure(id);
    world_.disk(id).set_capacity(world_.disk(id).used_bytes() + chance_.between(0, 2000));
    write_for(any_time(5000));
    world_.disk(id).set_capacity(0);
    write_for(any_time(1000));
    kill(id);
    world_.start_all();
  }

  /// The backup directory nears the inodes that the store is to keep, so files must give way.
  void shorten_disk() {
    short_disk_ = likely_writer();
    inodes_ = names_at(short_disk_).size() + chance_.between(48, 66);
    if (ships_) pasts_.allow_holes();
    write_for(any_time(8000));
    if (const auto backups = backups_at(std::exchange(short_disk_, 0)); !backups.empty() && !ships_)
      kept_from_ = std::max(kept_from_, std::ranges::max(backups));
  }

  void lose_events() {
    pasts_.allow_holes();
    // Without their schedules' last flush, the nodes stop with changes that no file has.
    hosts_.clear();
    for (const NodeId id : world_.running()) {
      world_.stop(id);
      const std::string dir = world_.options_of(id).data_dir + "/events";
      if (const auto names = world_.disk(id).list(dir))
        for (const std::string& name : *names) (void)world_.disk(id).remove(dir + '/' + name);
    }
    events_lost_upto_ = last_change();
    world_.start_all();
  }

  void flush() {
    attach_schedules();
    const auto found = hosts_.find(likely_writer());
    if (found == hosts_.end()) return;
    const std::shared_ptr<BackupHost> host = found->second;
    host->schedule().flush(
        std::chrono::seconds{3},
        [this, acknowledged = pasts_.present().acknowledged](const Result<void>& flushed) {
          if (flushed) pasts_.expect_shipped(destination(), acknowledged, "a flush");
        });
    while (goes_on() && host->lives() && host->state() != Schedule::State::kRunning)
      write_for(kBeat);
  }

  void order_backup() {
    const Revision acknowledged = pasts_.present().acknowledged;
    const NodeId id = likely_writer();
    const auto call = world_.request(
        id, BeginBackupRequest{.timeout = std::chrono::seconds{3}, .by_schedule = true});
    while (goes_on() && !call->done()) write_for(kBeat);
    if (call->ok()) pasts_.expect_shipped(destination(), acknowledged, "an ordered backup");
  }

  // --- the judgements

  /// As `kvctl status` would, it asks all nodes that answer.
  bool says_all_shipped() {
    std::vector<NodeStatus> statuses;
    for (const NodeId id : world_.running())
      if (!world_.is_paused(id)) statuses.push_back(world_.node(id).status());
    if (statuses.empty()) return false;
    const health::Report report =
        health::assess(world_.node(statuses.front().node).cluster(), statuses, {});
    return std::ranges::any_of(report.findings, [](const health::Finding& finding) {
      return finding.text.ends_with("all writes are shipped");
    });
  }

  void await_all_shipped() {
    const Time deadline = world_.now() + std::chrono::seconds{120};
    do pass(kBeat);
    while (goes_on() && world_.now() < deadline && !(calls_.empty() && says_all_shipped()));
    if (world_.now() >= deadline) world_.fail("LIVENESS: the continuous backup does not catch up");
  }

  BackupFiles folder_of(NodeId id) {
    BackupFiles folder;
    for (const std::string& name : names_at(id))
      if (has_backup_suffix(name)) folder[name] = world_.disk(id).read_file(plan_.dir + '/' + name);
    return folder;
  }
  BackupFiles all_folders() {
    BackupFiles all = bucket_;
    for (NodeId id = 1; id <= world_.nodes(); ++id) all.merge(folder_of(id));
    return all;
  }
  BackupFiles destination() { return ships_ ? bucket_ : all_folders(); }

  std::vector<Revision> backups_at(NodeId id) {
    std::vector<Revision> revisions;
    for (const std::string& name : names_at(id))
      if (const auto backup = read_backup_head(world_.disk(id), plan_.dir + '/' + name);
          backup && has_backup_suffix(name))
        revisions.push_back(backup->revision);
    return revisions;
  }

  void judge() {
    if (!ships_) kept_from_ = std::max(kept_from_, kept_.kept_from());  // A bucket keeps all.
    pasts_.expect_real_states(destination());
    pasts_.expect_real_states(folder_of(any_node()));
    pasts_.expect_no_false_history(all_folders());
    pasts_.expect_holes_reported(all_folders(), kept_from_);
    if (pasts_.present().changes.empty()) world_.fail("VACUOUS: nothing was backed up");
  }

  World& world_;
  raft::Random chance_ = world_.random("continuous-backup");
  BackupPasts pasts_{world_};
  BackupPlan plan_{.dir = "backups"};
  KeptBackups kept_{world_, plan_};
  const bool ships_ = chance(chance_, 650);
  const bool has_small_disks_ = world_.random("backup-space").next() % 3 == 0;
  bool ship_fails_ = false;
  BackupFiles bucket_;
  NodeId short_disk_ = 0;
  std::uint64_t inodes_ = 0, writes_ = 0;
  std::vector<CallPtr<TxnResult>> calls_;
  std::optional<Revision> judged_;
  Revision kept_from_ = 0, events_lost_upto_ = 0;
  std::map<std::string, std::uint64_t> probes_;
  std::map<NodeId, std::shared_ptr<BackupHost>> hosts_;
};

}  // namespace

std::map<std::string, std::uint64_t> play_continuous_backup(World& world) {
  return BackupOperator(world).play();
}

}  // namespace cairn::kv::sim
