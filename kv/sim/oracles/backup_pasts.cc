#include "kv/sim/oracles/backup_pasts.h"

#include <algorithm>
#include <memory>
#include <set>

#include "kv/node/service/settings/backup_ledger.h"
#include "kv/offline/backups/backup_histories.h"
#include "kv/offline/restore/roll_forward.h"
#include "kv/offline/salvage.h"

namespace cairn::kv::sim {
namespace {

constexpr const char* kCopiedFolder = "folder";

std::unique_ptr<wal::MemoryFileSystem> disk_with(const BackupFiles& folder) {
  auto disk = std::make_unique<wal::MemoryFileSystem>();
  disk->skip_durable_copies();
  disk->create_directories(kCopiedFolder).value();
  for (const auto& [name, bytes] : folder)
    disk->open(kCopiedFolder + ('/' + name), wal::OpenMode::kCreate)
        .value()
        ->write_at(0, bytes)
        .value();
  return disk;
}

class StateText {
 public:
  void put(const std::string& key, const std::string& value, Revision revision,
           std::uint64_t version) {
    lines_[key] =
        " " + key + "=" + value + "@" + std::to_string(revision) + "#" + std::to_string(version);
  }
  void remove(const std::string& key) { lines_.erase(key); }
  [[nodiscard]] std::string text() const {
    std::string all;
    for (const auto& [key, line] : lines_) all += line;
    return all;
  }

 private:
  std::map<std::string, std::string> lines_;
};

}  // namespace

void BackupPasts::on_applied(const EntriesApplied& event) {
  for (const ApplyResult& result : event.results) {
    raft::Index& applied = present().applied[result.group];
    applied = std::max(applied, result.index);
    for (const ItemChange& change : result.changes) {
      if (!change.key.starts_with(kBackedUpPrefix)) continue;
      const bool is_put = change.kind == ItemChange::Kind::kPut;
      present().changes.try_emplace(
          {change.revision, change.key},
          Past::Change{is_put ? std::optional(change.value) : std::nullopt, change.version,
                       event.at});
    }
  }
}

bool BackupPasts::knows_all() {
  for (const NodeId id : world_.running()) {
    const Engine* const engine = world_.node(id).engine();
    if (engine == nullptr) continue;
    for (const EngineGroup& group : engine->groups()) {
      const auto known = present().applied.find(group.group);
      if (known != present().applied.end() && known->second < group.applied) return false;
    }
  }
  return true;
}

void BackupPasts::note_reports(Node& node) {
  constexpr std::string_view kLead = "(revision ";
  NodeStatus status;
  node.backup_ledger().add_status(status);
  for (const NodeWarning& warning : status.warnings) {
    const std::size_t at = warning.text.find(kLead, warning.text.find("has a hole"));
    if (at == std::string::npos) continue;
    const Revision after = std::stoull(warning.text.substr(at + kLead.size()));
    if (holes_.try_emplace({after, world_.life_of(node.id())}, world_.now()).second &&
        !present().may_get_hole)
      world_.fail("BACKUP-HOLE: no events were lost, but " + warning.text);
  }
}

std::string BackupPasts::state_of(const Past& past, Revision revision) {
  StateText state;
  for (const auto& [place, change] : past.changes) {
    if (place.first > revision) break;
    change.value ? state.put(place.second, *change.value, place.first, change.version)
                 : state.remove(place.second);
  }
  return state.text();
}

std::string BackupPasts::restored(wal::FileSystem& files, const std::string& history,
                                  Revision revision) {
  const RestoreOptions options{.backup = kCopiedFolder,
                               .data_dir = "restored" + std::to_string(++restores_),
                               .end_locks = true,
                               .at = revision,
                               .history = history,
                               .keep_tokens = true};
  const Random64 random = [this] { return chance_.next(); };
  const auto made = restore_folder(files, options, random, {});
  if (!made) return " " + made.error().message();
  StateText state;
  const auto read = salvage(files, options.data_dir, kBackedUpPrefix, [&state](const Item& item) {
    state.put(item.key, item.value, item.mod_revision, item.version);
    return true;
  });
  return read ? state.text() : " " + read.error().message();
}

std::vector<BackupFolderReport> BackupPasts::offers_of(wal::FileSystem& disk) {
  const std::vector<std::string> names = disk.list(kCopiedFolder).value();
  if (std::ranges::none_of(names, [](const auto& name) { return name.ends_with(".cairn"); }))
    return {};
  auto reports = verify_backup_histories(disk, kCopiedFolder, {});
  if (reports) return std::move(*reports);
  world_.fail("BACKUP-STATE: verify fails: " + reports.error().message());
  return {};
}

void BackupPasts::expect_real_states(const BackupFiles& folder) {
  const auto disk = disk_with(folder);
  for (const BackupFolderReport& offer : offers_of(*disk)) {
    for (const Error& damage : offer.damaged) world_.fail("BACKUP-STATE: " + damage.message());
    for (const auto& [from, to] : offer.spans) {
      const Revision one = chance_.between(from, to), another = chance_.between(from, to);
      for (const Revision revision : std::set{one, another, to}) {
        const std::string state = restored(*disk, offer.history, revision);
        if (std::ranges::none_of(
                pasts_, [&](const Past& past) { return state_of(past, revision) == state; }))
          return world_.fail("BACKUP-STATE: revision " + std::to_string(revision) +
                             " restores to a state that never was:\n" + state + "\nand not\n" +
                             state_of(present(), revision));
      }
    }
  }
}

void BackupPasts::expect_no_false_history(const BackupFiles& folder) {
  if (pasts_.size() == 1 && offers_of(*disk_with(folder)).size() > 1)
    world_.fail("BACKUP-STATE: one past is listed as several histories");
}

void BackupPasts::expect_shipped(const BackupFiles& folder, Revision acknowledged,
                                 const char* says) {
  // A write that has changed nothing needs no file.
  const auto beyond = present().changes.lower_bound({acknowledged + 1, ""});
  const Revision needed = beyond == present().changes.begin() ? 0 : std::prev(beyond)->first.first;
  const auto disk = disk_with(folder);
  std::vector<BackupFolderReport> offers = offers_of(*disk);
  for (; !offers.empty(); offers.pop_back()) {
    for (const auto& [from, to] : offers.back().spans) {
      const Revision at = std::max(from, needed);
      if (at <= to && restored(*disk, offers.back().history, at) == state_of(present(), at)) return;
    }
  }
  std::string names;
  for (const auto& [name, bytes] : folder) names += "\n" + name;
  world_.fail(std::string("BACKUP-SHIPPED: ") + says + " calls revision " + std::to_string(needed) +
              " shipped, which cannot be restored" + names);
}

void BackupPasts::expect_holes_reported(const BackupFiles& all_folders, Revision kept_from) {
  const auto disk = disk_with(all_folders);
  std::set<std::pair<Revision, std::string>> saved;
  for (const auto& [name, bytes] : all_folders)
    (void)read_change_file(*disk, kCopiedFolder + ('/' + name), [&saved](const SavedChange& one) {
      saved.emplace(one.change.revision, one.change.key);
    });
  const auto& changes = present().changes;
  Time last_saved{0};
  for (auto change = changes.lower_bound({kept_from + 1, ""}); change != changes.end(); ++change) {
    if (saved.contains(change->first)) {
      last_saved = change->second.applied;
      continue;
    }
    // A gap is judged at its last change.
    if (std::next(change) != changes.end() && !saved.contains(std::next(change)->first)) continue;
    const Revision revision = change->first.first;
    const auto tells_of_it = [&](const auto& hole) {
      return hole.first.first < revision && hole.second >= last_saved;
    };
    if (std::ranges::none_of(holes_, tells_of_it))
      return world_.fail("BACKUP-HOLE: no file has revision " + std::to_string(revision) +
                         ", and no hole was reported");
  }
}

}  // namespace cairn::kv::sim
