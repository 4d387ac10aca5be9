#include "kv/offline/backups/backup_folder.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "kv/command/util/count_text.h"
#include "kv/command/util/hex.h"
#include "kv/command/util/plain_text.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/snapshot/snapshot_chunk.h"
#include "kv/node/replica/time/revision_clock.h"
#include "kv/offline/backups/backup_file.h"

namespace cairn::kv {
namespace {

/// The pattern of the end of a full backup's name, which is its time. Each 0 stands for any digit.
constexpr std::string_view kBackupNameEnd = "00000000T000000.000Z.cairn";

std::string backup_name_stem(std::uint64_t cluster) {
  return "cairn-" + padded_hex(cluster) + '-';
}

/// Reads only a full backup's header and the head of its first partition, and then stops the walk
/// through the file. That head gives the backup's revision if the header has none.
struct BackupHeadReader final : BackupVisitor {
  bool header(const BackupHeader& read) override {
    head = read;
    return true;
  }
  bool partition_begin(std::uint32_t /*partition*/, const StreamHead& stream) override {
    record = decode_replicated(stream.replicated);
    return !record;
  }
  BackupHeader head;
  std::optional<GroupRecord> record;
};

Result<void> add_to_its_cluster(wal::FileSystem& files, const std::string& path,
                                std::map<std::uint64_t, BackupHistory>& clusters) {
  if (path.ends_with(kChangeFileSuffix)) {
    const Result<ChangeHeader> header = read_change_header(files, path);
    if (!header) return header.error();
    const auto bytes = files.file_size(path);
    clusters[header->cluster].changes.push_back({path, bytes ? *bytes : 0, *header});
    return {};
  }
  const Result<FullBackup> backup = read_backup_head(files, path);
  if (!backup) return backup.error();
  clusters[backup->cluster].backups.push_back(*backup);
  return {};
}

/// Collects the files that a restore does not read, although their names are those of backups: they
/// lie in a subfolder, or have a further ending, as a compressed file has.
void find_misplaced(wal::FileSystem& files, const std::string& path, int depth,
                    std::vector<UnreadableFile>& found) {
  const std::string name = path.substr(path.rfind('/') + 1);
  if (name.starts_with('.')) return;
  if (const auto inner = files.list(path)) {
    for (const std::string& each : depth > 0 ? *inner : std::vector<std::string>())
      find_misplaced(files, path + '/' + each, depth - 1, found);
    return;
  }
  for (const std::string_view ending : {std::string_view(".cairn"), kChangeFileSuffix})
    if (const std::size_t at = name.find(ending); at != std::string::npos)
      found.push_back({name.substr(0, at + ending.size()),
                       Error(Errc::kCorrupt, path + " may have newer writes, and is not read: "
                                                    "unpack it, or move it out of its subfolder")});
}

/// Says by its name whether a file is of this cluster, and newer than all that can be read.
bool is_newer_than_all(const std::string& name, const BackupHistory& all) {
  Revision reached = 0;
  std::uint64_t date_ms = 0;
  for (const ChangeFile& file : all.changes) reached = std::max(reached, file.header.upto);
  for (const FullBackup& backup : all.backups) {
    reached = std::max(reached, backup.revision);
    date_ms = std::max(date_ms, backup.date_ms);
  }
  if (const auto named = parse_change_file_name(name))
    return named->cluster == all.cluster && named->upto > reached;
  return is_full_backup_name(name, all.cluster) && name > full_backup_name(all.cluster, date_ms);
}

std::vector<RevisionSpan> spans_in(const BackupHistory& folder) {
  std::vector<RevisionSpan> spans;
  for (const FullBackup& backup : folder.backups) {
    if (!spans.empty() && backup.revision <= spans.back().to) continue;
    const std::vector<ChangeFile> chain = folder.chain(backup, UINT64_MAX);
    spans.push_back({backup.revision, chain.empty() ? backup.revision : chain.back().header.upto});
  }
  return spans;
}

/// Returns the holes between `spans`, which are the ranges of revisions that can be restored. A
/// span ends in a hole if a later change file does not connect to it. If no change file follows, as
/// in an idle store, there is none. Nor is a gap between two full backups a hole if it lies before
/// the first change file, because the continuous backup does not reach back that far.
std::vector<RevisionSpan> holes_in(const BackupHistory& folder,
                                   const std::vector<RevisionSpan>& spans) {
  std::vector<RevisionSpan> holes;
  for (std::size_t i = 0; i < spans.size(); ++i) {
    const auto next = std::ranges::upper_bound(folder.changes, spans[i].to, {},
                                               [](const auto& one) { return one.header.after; });
    if (next == folder.changes.end()) break;
    if (i + 1 == spans.size())
      holes.push_back({spans[i].to, next->header.after});
    else if (next != folder.changes.begin())
      holes.push_back({spans[i].to, std::min(next->header.after, spans[i + 1].from)});
  }
  return holes;
}

}  // namespace

Result<FullBackup> read_backup_head(wal::FileSystem& files, const std::string& path) {
  const Result<BackupFile> file = BackupFile::open(files, path);
  if (!file) return file.error();
  BackupHeadReader read;
  const Result<BackupSummary> walked = file->walk(read);
  if (!read.record) return walked.error();
  FullBackup backup{path, file->size(), read.head.cluster, read.head.wall_ms, read.head.moment};
  backup.id = read.head.id;
  if (backup.revision != 0) return backup;
  backup.is_one_revision = read.head.partitions == 1;
  backup.revision =
      backup.is_one_revision ? read.record->last_revision : revision_at(backup.date_ms);
  return backup;
}

Result<std::vector<BackupHistory>> read_files_by_cluster(wal::FileSystem& files,
                                                         const std::string& dir) {
  const auto names = files.list(dir);
  if (!names) return Error(Errc::kIo, dir + ": " + names.error().message());
  std::map<std::uint64_t, BackupHistory> clusters;
  std::vector<UnreadableFile> unreadable;
  std::vector<std::string> ignored;
  for (const std::string& name : *names) {
    if (!has_backup_suffix(name)) {
      if (!name.starts_with('.') && name != "lost+found") ignored.push_back(name);
    } else if (const auto added = add_to_its_cluster(files, dir + '/' + name, clusters); !added) {
      const auto bytes = files.file_size(dir + '/' + name);
      unreadable.push_back({name, added.error(), bytes && *bytes == 0});
    }
  }
  if (std::ranges::all_of(clusters, [](const auto& one) { return one.second.backups.empty(); })) {
    if (!unreadable.empty()) return unreadable.front().why;
    std::string text = dir + " has no full backup: add a file that ends in .cairn";
    if (!ignored.empty())
      text +=
          "; " + ignored.front() +
          " is ignored, so unpack any compressed files, and move those of subfolders into this one";
    return Error(Errc::kIo, text);
  }
  constexpr int kSubfoldersDeep = 8;
  std::vector<UnreadableFile> misplaced;
  for (const std::string& name : ignored)
    find_misplaced(files, dir + '/' + name, kSubfoldersDeep, misplaced);
  std::vector<BackupHistory> found;
  for (auto& [cluster, all] : clusters) {
    all.cluster = cluster;
    all.unreadable = unreadable;
    for (const UnreadableFile& file : misplaced)
      if (is_newer_than_all(file.name, all)) all.unreadable.push_back(file);
    if (!ignored.empty())
      all.notes.push_back("ignored " + count_text(ignored.size(), "file") +
                          " without the ending .cairn or .changes, such as " + ignored.front());
    std::ranges::stable_sort(all.backups, {}, &FullBackup::revision);
    found.push_back(std::move(all));
  }
  return found;
}

bool has_backup_suffix(std::string_view name) {
  return !name.starts_with('.') && (name.ends_with(".cairn") || name.ends_with(kChangeFileSuffix));
}

std::string full_backup_name(std::uint64_t cluster, std::uint64_t date_ms) {
  std::string time;
  append_utc_time(time, date_ms);
  std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
  return backup_name_stem(cluster) + time + ".cairn";
}

bool is_full_backup_name(std::string_view name, std::uint64_t cluster) {
  const std::string stem = backup_name_stem(cluster);
  const auto fits = [](char c, char form) {
    return form == '0' ? c >= '0' && c <= '9' : c == form;
  };
  return name.starts_with(stem) &&
         std::ranges::equal(name.substr(stem.size()), kBackupNameEnd, fits);
}

const ChangeFile* BackupHistory::file_after(Revision revision) const {
  for (const ChangeFile& file : changes)
    if (file.header.after <= revision && revision < file.header.upto) return &file;
  return nullptr;
}

std::vector<ChangeFile> BackupHistory::chain(const FullBackup& from, Revision target) const {
  std::vector<ChangeFile> chosen;
  Revision reached = from.revision;
  for (const ChangeFile& file : changes) {
    if (!from.is_one_revision || reached >= target || file.header.after > reached) break;
    if (file.header.upto <= reached) continue;
    chosen.push_back(file);
    reached = file.header.upto;
  }
  return chosen;
}

void BackupHistory::set_aside(const std::string& path, Error why) {
  const auto is_it = [&path](const auto& file) { return file.path == path; };
  std::erase_if(changes, is_it);
  std::erase_if(backups, is_it);
  unreadable.push_back({path.substr(path.rfind('/') + 1), std::move(why)});
}

std::string revision_time_text(Revision revision) {
  const auto since_1970 = time_of(revision).time_since_epoch();
  std::string text;
  append_utc_time(text, static_cast<std::uint64_t>(since_1970 / std::chrono::milliseconds{1}));
  return text;
}

std::string dated_revision_text(Revision revision) {
  return revision_time_text(revision) + " (revision " + std::to_string(revision) + ")";
}

bool is_backup_folder(wal::FileSystem& files, const std::string& path) {
  const auto names = files.list(path);
  const auto is_of_node = [](const auto& name) { return name == "identity" || name == "engine"; };
  return names && std::ranges::any_of(*names, has_backup_suffix) &&
         std::ranges::none_of(*names, is_of_node);
}

BackupFolderReport verify_history(wal::FileSystem& files, const BackupHistory& all,
                                  const Progress& progress) {
  BackupHistory sound = all;
  std::uint64_t done = 0, total = 0;
  for (const FullBackup& backup : all.backups) total += backup.bytes;
  for (const ChangeFile& file : all.changes) total += file.bytes;
  const auto show = [&](std::uint64_t more, std::uint64_t /*of*/) {
    if (progress) progress(done + more, total);
  };
  for (const FullBackup& backup : all.backups) {
    const Result<BackupFile> file = BackupFile::open(files, backup.path);
    if (const auto whole = file ? file->check(show) : file.error(); !whole)
      sound.set_aside(backup.path, whole.error());
    done += backup.bytes;
  }
  for (const ChangeFile& file : all.changes) {
    if (const auto whole = read_change_file(files, file.path); !whole)
      sound.set_aside(file.path, whole.error());
    show(file.bytes, file.bytes);
    done += file.bytes;
  }
  const std::vector<RevisionSpan> spans = spans_in(sound);
  if (spans.size() > holes_in(sound, spans).size() + 1)
    sound.notes.emplace_back(
        "between some spans the store was idle, or no changes were saved, or all their files are "
        "missing");
  for (const FullBackup& backup : sound.backups)
    if (!backup.warning.empty()) sound.notes.push_back(backup.warning);
  std::vector<Error> damaged;
  damaged.reserve(sound.unreadable.size());
  for (const UnreadableFile& file : sound.unreadable) damaged.push_back(file.why);
  return {
      sound.cluster, sound.backups.size(), sound.changes.size(), spans,    holes_in(sound, spans),
      damaged,       sound.notes,          sound.name,           sound.own};
}

}  // namespace cairn::kv
