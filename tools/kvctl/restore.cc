// The command `kvctl restore`, which restores a backup from a file, a pipe or a folder.
#include <fcntl.h>
#include <unistd.h>

#include <boost/json.hpp>
#include <cstdlib>
#include <filesystem>
#include <optional>

#include "http/text/times.h"
#include "kv/command/util/count_text.h"
#include "kv/offline/backups/backup_file.h"
#include "kv/offline/backups/backup_folder.h"
#include "kv/offline/restore/restore.h"
#include "kv/offline/restore/restore_target.h"
#include "kv/offline/restore/roll_forward.h"
#include "tools/kvctl/backup_folder.h"
#include "tools/kvctl/backup_streams.h"
#include "tools/kvctl/backup_summary.h"
#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/lib/output/progress_line.h"
#include "tools/lib/settings/setting_values.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"
#include "wal/port/system.h"
#include "wal/posix_file_system.h"

namespace cairn::tools::ctl {
namespace {

/// Copies a backup from the pipe `from` into a temporary file, because a restore reads its backup
/// more than once. The file lies on the disk of `data_dir`, and is unlinked at once, so that it
/// vanishes with this process. The backup is checked as it comes, so that a pipe with something
/// else cannot fill that disk.
std::optional<kv::Error> keep_copy(int from, const kv::RestoreOptions& options, Descriptor& copy) {
  const std::string& data_dir = options.data_dir;
  std::filesystem::path dir(data_dir);
  std::error_code ignored;
  while (!dir.empty() && !std::filesystem::is_directory(dir, ignored)) dir = dir.parent_path();
  std::string name = (dir.empty() ? "." : dir.string()) + "/restore-XXXXXX";
  copy = Descriptor(::mkostemp(name.data(), O_CLOEXEC));
  if (!copy.open()) return kv::Error(kv::Errc::kIo, "cannot create " + name + ": " + reason(errno));
  ::unlink(name.c_str());
  ProgressLine progress("reading:");
  const auto pipe = std::make_shared<PipeFile>(from, copy.number());
  const auto checked = check_backup(kv::BackupFile::of(stream_name(options.backup), pipe, 0),
                                    [&](std::uint64_t done, auto) { progress.show(done, 0); });
  if (pipe->copy_error() != 0)
    return kv::Error(kv::Errc::kIo, "not enough free space for a copy of the backup beside " +
                                        data_dir + ": " + reason(pipe->copy_error()));
  return checked ? std::nullopt : std::optional(checked.error());
}

/// Fills `options` from the command's flags. Returns an error message if a flag is missing or
/// invalid.
std::optional<std::string> read_restore_options(const Settings& settings,
                                                kv::RestoreOptions& options) {
  options.data_dir = settings.text("data-dir");
  if (options.data_dir.empty()) return "restore needs --data-dir DIR";
  if (auto wrong = leads_nowhere(options.data_dir)) return wrong;
  options.node_id = settings.number("id");
  for (const std::string& text : settings.list("cluster")) {
    auto member = parse_member(text);
    if (!member) return "--cluster: \"" + text + "\" is not ID=HOST:PORT";
    options.cluster.push_back({member->id, std::move(member->peer)});
  }
  if (!options.cluster.empty() && options.node_id == 0)
    return "--cluster needs --id, to say which member this directory is for";
  if (settings.given("replicas"))
    options.replicas = static_cast<std::uint32_t>(settings.number("replicas"));
  if (settings.given("partitions"))
    options.partitions = static_cast<std::uint32_t>(settings.number("partitions"));
  options.token = settings.text("token");
  options.revisions_past = settings.number("revisions-past");
  options.end_locks = settings.on("end-locks");
  options.keep_tokens = settings.on("keep-tokens");
  options.without_tokens = settings.on("without-tokens");
  options.without_users = settings.on("without-users");
  if (auto wrong = read_folder_options(settings, options)) return wrong;
  if (!settings.given("at")) return std::nullopt;
  const auto [kind, value] = past_named(settings.text("at"));
  options.by_time = kind == "at";
  if (!options.by_time) {
    options.at = parse_number(value).value_or(0);
    return options.at != 0 ? std::nullopt : std::optional<std::string>("--at: 0 is no revision");
  }
  if (value.starts_with('-') && options.cluster.size() > 1)
    return "--at must be the same for all members: give a time such as 2026-12-20T10:00:00Z";
  const auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
  const auto time = http::parse_time(value, now);
  if (!time) return "--at is neither a time such as 2026-12-20T10:00:00Z or 10m, nor a revision";
  if (*time > now + std::chrono::days{1}) return "--at is a time in the future";
  options.at = std::max<kv::Revision>(kv::revision_of(std::max(*time, http::WallTime())), 1);
  return std::nullopt;
}

void tell_of_locks(const kv::Restored& restored, bool ended) {
  if (restored.locks_held == 0) return;
  std::string names;
  for (const std::string& name : restored.lock_names)
    names += (names.empty() ? "" : ", ") + printable(name);
  if (restored.locks_held > restored.lock_names.size())
    names += " and " + std::to_string(restored.locks_held - restored.lock_names.size()) + " more";
  if (ended) return say("these locks were held in the backup, and are free now: " + names);
  say("these locks were held in the backup, and stay taken for one ttl, since their holders may "
      "still run: " +
      names + ". To free them at once, restore every member again with --end-locks");
}

void tell_of_members() {
  say("restore all members before you start any; if the others already run, start a late member "
      "with no data instead");
  say("every member must start once, or be removed: until then the cluster stays at the "
      "backup's feature level");
}

int print_restored(const Context& context, const std::string& dir, const kv::Restored& restored) {
  const std::string cluster = format_id(restored.cluster_id);
  const bool is_of_folder = !restored.full_backup.empty();
  const std::string reached = is_of_folder ? tell_of_roll_forward(restored) : "";
  const bool ended = context.settings.on("end-locks");
  tell_of_locks(restored, ended);
  if (context.settings.given("at") && restored.partitions_here > 0 && restored.items == 0)
    say("warning: this node's partitions had no keys at that time; check --at");
  if (const std::uint64_t keys = restored.losses.of_ended_leases)
    say("warning: keys left out because their leases had ended: " + std::to_string(keys));
  if (const std::uint64_t keys = restored.losses.of_unknown_ttl)
    say("warning: keys from below feature level 5 are back without any ttl that they had: " +
        std::to_string(keys));
  if (context.settings.given("partitions") &&
      context.settings.number("partitions") != restored.partitions)
    say("the keys move to the new partitions while the cluster serves; kvctl status shows how far");
  if (context.settings.list("cluster").size() > 1) tell_of_members();
  if (context.settings.on("without-users") || context.settings.on("without-tokens"))
    say("access tokens are left out; kvd --admin-token-to FILE makes an administrator's");
  if (context.output == Output::kTable) {
    return print(reached + dir + ": cluster " + cluster + ", " +
                 std::to_string(restored.partitions_here) + " of " +
                 kv::count_text(restored.partitions, "partition") + ", " +
                 kv::count_text(restored.items, "key") + "; new revisions are above " +
                 std::to_string(restored.revision) + "\n")
               ? kDone
               : kRefused;
  }
  boost::json::object out{{"data_dir", dir},
                          {"cluster_id", cluster},
                          {"partitions", restored.partitions},
                          {"partitions_here", restored.partitions_here},
                          {"keys", std::to_string(restored.items)},
                          {"revision", restored.revision},
                          {"locks_held", ended ? 0 : restored.locks_held},
                          {"locks_ended", ended ? restored.locks_held : 0}};
  if (is_of_folder)
    out.insert({{"full_backup", restored.full_backup},
                {"changes", std::to_string(restored.changes)},
                {"reached", restored.reached},
                {"reached_time", kv::revision_time_text(restored.reached)}});
  return print(boost::json::serialize(out) + "\n") ? kDone : kRefused;
}

kv::Result<kv::BackupFile> open_to_restore(wal::FileSystem& files,
                                           const kv::RestoreOptions& options, Descriptor& copy) {
  const auto stream = open_stream(options.backup);
  if (!stream) return kv::BackupFile::open(files, options.backup);
  if (!stream->open()) return kv::Error(kv::Errc::kIo, "cannot read " + options.backup);
  if (auto wrong = keep_copy(stream->number(), options, copy)) return *wrong;
  auto file = files.open("/proc/self/fd/" + std::to_string(copy.number()), wal::OpenMode::kRead);
  if (!file) return kv::Error(kv::Errc::kIo, "cannot read a copy: " + file.error().message());
  const auto size = (*file)->size();
  if (!size) return kv::Error(kv::Errc::kIo, "cannot read a copy: " + size.error().message());
  return kv::BackupFile::of(stream_name(options.backup), std::move(*file), *size);
}

/// Checks that the data directory holds nothing in the way and is writable, and returns an exit
/// status. The restore writes there only after it has read the whole backup, which may take long,
/// so this reports a wrong directory at once.
int check_directory_to_restore(const kv::RestoreOptions& options) {
  namespace fs = std::filesystem;
  const std::string& data_dir = options.data_dir;
  wal::PosixFileSystem files;
  if (const auto empty = kv::check_restore_target(files, options); !empty)
    return fail(empty.error().code == kv::Errc::kIo ? kRefused : kUsage, empty.error().message());
  std::error_code unknown;
  fs::path nearest = fs::absolute(data_dir, unknown);
  while (nearest.has_relative_path() && !fs::exists(nearest, unknown))
    nearest = nearest.parent_path();
  if (::access((nearest / ".").c_str(), W_OK | X_OK) == 0) return kDone;
  return fail(kRefused, kv::Error(kv::Errc::kIo, data_dir + ": " + reason(errno)).message());
}

kv::Result<kv::Restored> restore_with_progress(const kv::RestoreOptions& options) {
  wal::PosixFileSystem files;
  ProgressLine line("restore:");
  const auto show = [&line](std::uint64_t done, std::uint64_t all) { line.show(done, all); };
  if (options.backup != "-" && files.list(options.backup))
    return kv::restore_folder(files, options, port::system_random, show);
  Descriptor copy;
  const auto opened = open_to_restore(files, options, copy);
  if (!opened) return opened.error();
  return kv::restore_backup(files, *opened, options, port::system_random, show);
}

int restore(const Context& context) {
  kv::RestoreOptions options;
  if (auto wrong = read_restore_options(context.settings, options)) return fail(kUsage, *wrong);
  options.backup = context.arguments[0];
  if (const int status = check_directory_to_restore(options)) return status;
  wal::PosixFileSystem files;
  const kv::Result<kv::Restored> restored =
      kv::with_target_marked(files, options, [&options] { return restore_with_progress(options); });
  if (restored) return print_restored(context, options.data_dir, *restored);
  const bool usage = restored.error().code == kv::Errc::kConfiguration;
  return fail(usage ? kUsage : kRefused, restored.error().message());
}

}  // namespace

Verb restore_verb() {
  return {
      "restore",
      "FILE|DIR|-",
      "make a member of a new cluster from a backup, or a folder of them",
      "kvctl restore monday.cairn --data-dir n1 --id 1 --cluster 1=10.0.0.1:9001,2=10.0.0.2:9001\n"
      "  zcat monday.cairn.gz | kvctl restore - --data-dir new",
      1,
      1,
      {path_flag("data-dir", "DIR",
                 "the directory to make; it may hold only backups and hidden files"),
       {.name = "id",
        .kind = Setting::Kind::kNumber,
        .argument = "N",
        .fallback = "0",
        .help = "the member this directory is for",
        .max = UINT32_MAX,
        .flag_only = true,
        .fallback_comment = "a store of one node"},
       text_flag("cluster", "ID=HOST:PORT,...",
                 "the new cluster's members, the same for each of their restores",
                 Setting::Kind::kList),
       number_flag("replicas", "N", "",
                   "of each partition; by default as in the backup, and at least 3", 1, 7),
       text_flag("token", "TEXT",
                 "tells apart two clusters restored from the same file to the same members"),
       switch_flag(
           "end-locks",
           "free held locks at once, not after one ttl; say it for every member or for none"),
       text_flag("at", "TIME",
                 "restore the keys of 2026-12-20T10:00:00Z, of 10m ago, or of a revision"),
       text_flag("history", "NAME", "which of a folder's histories to restore; verify lists them"),
       switch_flag("up-to-hole", "restore a folder as far as its change files are whole"),
       switch_flag(
           "allow-open",
           "restore a folder although its backup lacks the access control that its changes had"),
       text_flag("leased", "skip|permanent|TTL",
                 "what becomes of keys whose lease is newer than a folder's full backup"),
       switch_flag("keep-tokens", "keep the access tokens, even those revoked since the backup"),
       switch_flag("without-tokens", "keep users and roles, but leave out the access tokens"),
       switch_flag("without-users", "leave out users and tokens, so that the copy refuses them"),
       number_flag("partitions", "N", "",
                   "the cluster changes to so many once it runs; the same for every member", 1,
                   4096),
       {.name = "revisions-past",
        .kind = Setting::Kind::kNumber,
        .argument = "REV",
        .fallback = "0",
        .help = "new revisions are above this one too",
        .max = (std::uint64_t{1} << 53) - 1,
        .flag_only = true}},
      restore};
}

}  // namespace cairn::tools::ctl
