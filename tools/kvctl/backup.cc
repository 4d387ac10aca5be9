// The verbs that make, check and restore backups, in files and through pipes.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <boost/json.hpp>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <thread>

#include "http/text/times.h"
#include "kv/command/count_text.h"
#include "kv/offline/backup_file.h"
#include "kv/offline/restore.h"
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

using Kind = Setting::Kind;

std::string reason(int error) {
  return std::generic_category().message(error);
}

/// A file that is closed with its owner.
class Descriptor {
 public:
  explicit Descriptor(int number = -1) : number_(number) {}
  ~Descriptor() { close(); }
  Descriptor(Descriptor&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    close();
    number_ = std::exchange(other.number_, -1);
    return *this;
  }
  void close() {
    if (number_ > STDERR_FILENO) ::close(number_);
    number_ = -1;
  }
  [[nodiscard]] int number() const { return number_; }
  [[nodiscard]] bool open() const { return number_ >= 0; }

 private:
  int number_;
};

/// False: errno says why.
bool write_whole(int file, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t n = ::write(file, bytes.data(), bytes.size());
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return false;
    bytes.remove_prefix(static_cast<std::size_t>(n));
  }
  return true;
}

/// What comes out of a pipe, once and in order.
class PipeFile final : public wal::File {
 public:
  explicit PipeFile(int file) : file_(file) {}

  wal::Result<std::size_t> read_at(std::uint64_t offset,
                                   std::span<char> out) const noexcept override {
    if (offset != at_) return wal::system_error(ESPIPE);
    std::size_t got = 0;
    while (got < out.size()) {
      const ssize_t n = ::read(file_, out.data() + got, out.size() - got);
      if (n < 0 && errno == EINTR) continue;
      if (n < 0) return wal::system_error(errno);
      if (n == 0) break;
      got += static_cast<std::size_t>(n);
    }
    at_ += got;
    return got;
  }
  wal::Result<void> write_at(std::uint64_t, std::span<const char>) noexcept override {
    return wal::system_error(EBADF);
  }
  wal::Result<void> sync() noexcept override { return wal::system_error(EBADF); }
  wal::Result<std::uint64_t> size() const noexcept override { return wal::system_error(ESPIPE); }
  wal::Result<void> truncate(std::uint64_t) noexcept override { return wal::system_error(EBADF); }

 private:
  const int file_;
  mutable std::uint64_t at_ = 0;
};

const char* backup_target(const Context& context) {
  return context.settings.on("compress") ? "/v1/backup?compress" : "/v1/backup";
}

int download_failed(const DownloadFailure& failure) {
  const int status = fail(failure.unreachable ? kUnreachable : kRefused, failure.text);
  if (failure.code == "no_leader") say(kAdviceOnLostPartitions);
  return status;
}

/// Writes the backup to `file` as it comes; somebody else may have read it before its end is
/// checked.
int backup_to_stream(const Context& context, int file, const std::string& name) {
  if (::isatty(file) == 1)
    return fail(kUsage, "a backup is nothing to read on a terminal: name a file, or use > or |");
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return fail(kRefused, "no pipe: " + reason(errno));
  Descriptor to_check(ends[1]);
  std::optional<kv::Result<CheckedBackup>> checked;
  std::thread checker([&checked, &name, from = ends[0]] {
    const Descriptor closed_at_end(from);
    checked = check_backup(kv::BackupFile::of(name, std::make_shared<PipeFile>(from), 0), nullptr);
  });
  std::string trouble;
  const auto error = context.client.download(backup_target(context), [&](std::string_view piece) {
    if (!write_whole(file, piece)) trouble = name + " takes no more: " + reason(errno);
    return trouble.empty() && write_whole(to_check.number(), piece);
  });
  to_check.close();
  checker.join();
  if (!trouble.empty()) return fail(kRefused, trouble);
  if (error) return download_failed(*error);
  if (!*checked)
    return fail(kRefused,
                "the backup is incomplete or damaged, try again: " + checked->error().message());
  return print_summary(context, name, **checked, true);
}

/// Downloads into `part`, durably. `*broke_off` says that the node's answer began but did not end.
std::optional<DownloadFailure> download_once(const Context& context, const std::string& part,
                                             bool* broke_off) {
  const Descriptor file(::open(part.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (!file.open()) return DownloadFailure{"cannot create " + part + ": " + reason(errno)};
  ProgressLine progress("backup:");
  std::uint64_t written = 0;
  std::string trouble;
  auto error = context.client.download(backup_target(context), [&](std::string_view piece) {
    if (!write_whole(file.number(), piece)) trouble = "cannot write " + part + ": " + reason(errno);
    written += piece.size();
    progress.show(written, 0);
    return trouble.empty();
  });
  *broke_off = trouble.empty() && error && written > 0;
  if (trouble.empty() && !error && ::fsync(file.number()) != 0)
    trouble = "cannot sync " + part + ": " + reason(errno);
  return trouble.empty() ? error : DownloadFailure{trouble};
}

/// A backup breaks off when a node that it reads restarts, leaves or dies. The next attempt may
/// have to wait for that node or for an election, and a rolling restart can break several attempts.
std::optional<DownloadFailure> download(const Context& context, const std::string& part) {
  constexpr int kBreaksMax = 10;
  const auto outage_max = context.settings.given("timeout")
                              ? context.settings.duration("timeout")
                              : std::chrono::milliseconds(std::chrono::minutes{2});
  std::chrono::steady_clock::time_point waits_until;
  for (int breaks = 0;;) {
    bool broke_off = false;
    auto error = download_once(context, part, &broke_off);
    const auto now = std::chrono::steady_clock::now();
    if (!error || (broke_off && ++breaks == kBreaksMax)) return error;
    if (broke_off) {
      say(error->text + "; beginning again");
      waits_until = now + outage_max;
      continue;
    }
    const bool is_local = !error->unreachable && error->code.empty();
    if (is_local || now >= waits_until) return error;
    std::this_thread::sleep_for(std::chrono::milliseconds{500});
  }
}

/// What is kept under the name is a backup that can be restored, or nothing.
int backup_to_file(const Context& context, const std::string& path) {
  const std::string part = path + ".part";
  if (const auto error = download(context, part)) {
    ::unlink(part.c_str());
    return download_failed(*error);
  }
  wal::PosixFileSystem files;
  const auto opened = kv::BackupFile::open(files, part);
  const auto summary = opened ? check_backup(*opened, nullptr) : opened.error();
  if (!summary) {
    ::unlink(part.c_str());
    return fail(kRefused,
                "the backup is incomplete or damaged, try again: " + summary.error().message());
  }
  const auto slash = path.rfind('/');
  const std::string dir = slash == std::string::npos ? "." : path.substr(0, slash + 1);
  if (!files.rename(part, path, wal::RenameMode::kReplace) || !files.sync_directory(dir))
    return fail(kRefused, "cannot give " + part + " the name " + path);
  return print_summary(context, path, *summary);
}

bool is_stdout(const struct stat& file) {
  struct stat out {};
  return ::fstat(STDOUT_FILENO, &out) == 0 && out.st_dev == file.st_dev &&
         out.st_ino == file.st_ino;
}

int backup(const Context& context) {
  const std::string& path = context.arguments[0];
  if (path == "-") return backup_to_stream(context, STDOUT_FILENO, "stdout");
  struct stat there {};
  if (::stat(path.c_str(), &there) != 0) {
    const auto wrong = leads_nowhere(path);
    return wrong ? fail(kUsage, *wrong) : backup_to_file(context, path);
  }
  if (S_ISDIR(there.st_mode)) return fail(kUsage, path + " is a directory: name a file in it");
  if (is_stdout(there)) return backup_to_stream(context, STDOUT_FILENO, path);  // /dev/stdout
  if (S_ISFIFO(there.st_mode) || S_ISCHR(there.st_mode)) {
    const Descriptor file(::open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NOCTTY));
    if (!file.open()) return fail(kRefused, "cannot write to " + path + ": " + reason(errno));
    return backup_to_stream(context, file.number(), path);
  }
  if (!S_ISREG(there.st_mode))
    return fail(kUsage, path + " is neither a file nor a pipe: name another one");
  if (!context.settings.on("force"))
    return fail(kUsage, path + " exists: name another file, or say --force");
  // A link goes on leading to the file that has the backup.
  std::error_code error;
  const auto file = std::filesystem::canonical(path, error);
  return error ? fail(kRefused, path + ": " + error.message())
               : backup_to_file(context, file.string());
}

/// stdin or a pipe: what can be read once. Nothing: a file or directory, or there is none.
std::optional<Descriptor> open_stream(const std::string& path) {
  if (path == "-") return Descriptor(STDIN_FILENO);
  struct stat there {};
  if (::stat(path.c_str(), &there) != 0 || S_ISREG(there.st_mode) || S_ISDIR(there.st_mode))
    return std::nullopt;
  return Descriptor(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY));
}

std::string stream_name(const std::string& path) {
  return path == "-" ? "stdin" : path;
}

/// Copies a pipe into a file without a name on the disk that is restored to: a restore reads twice.
std::string keep_copy(int from, const std::string& data_dir, Descriptor& copy) {
  std::filesystem::path dir(data_dir);
  std::error_code ignored;
  while (!dir.empty() && !std::filesystem::is_directory(dir, ignored)) dir = dir.parent_path();
  std::string name = (dir.empty() ? "." : dir.string()) + "/restore-XXXXXX";
  copy = Descriptor(::mkostemp(name.data(), O_CLOEXEC));
  if (!copy.open()) return "cannot create " + name + ": " + reason(errno);
  ::unlink(name.c_str());
  ProgressLine progress("reading:");
  std::string piece(256u << 10, '\0');
  for (std::uint64_t done = 0;;) {
    const ssize_t n = ::read(from, piece.data(), piece.size());
    if (n == 0) return "";
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return "cannot read the backup: " + reason(errno);
    const auto size = static_cast<std::size_t>(n);
    if (!write_whole(copy.number(), std::string_view(piece).substr(0, size)))
      return "not enough free space for a copy of the backup beside " + data_dir + ": " +
             reason(errno);
    progress.show(done += size, 0);
  }
}

/// What the flags ask for. An answer is an error.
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
  options.replicas = static_cast<std::uint32_t>(settings.number("replicas"));
  if (settings.given("partitions"))
    options.partitions = static_cast<std::uint32_t>(settings.number("partitions"));
  options.token = settings.text("token");
  options.revisions_past = settings.number("revisions-past");
  options.end_locks = settings.on("end-locks");
  options.without_users = settings.on("without-users");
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
  say("warning: these locks go back to whoever held them when the backup was taken, even if they "
      "have passed to others since: " +
      names + ". To free them, restore every member again with --end-locks");
}

int print_restored(const Context& context, const std::string& dir, const kv::Restored& restored) {
  const std::string cluster = format_id(restored.cluster_id);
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
  if (context.settings.on("without-users"))
    say("users and tokens are left out; kvd --admin-token-to FILE makes a new administrator");
  if (context.output == Output::kTable) {
    return print(dir + ": cluster " + cluster + ", " + std::to_string(restored.partitions_here) +
                 " of " + kv::count_text(restored.partitions, "partition") + ", " +
                 kv::count_text(restored.items, "key") + "; new revisions are above " +
                 std::to_string(restored.revision) + "\n")
               ? kDone
               : kRefused;
  }
  const boost::json::object out{{"data_dir", dir},
                                {"cluster_id", cluster},
                                {"partitions", restored.partitions},
                                {"partitions_here", restored.partitions_here},
                                {"keys", std::to_string(restored.items)},
                                {"revision", restored.revision},
                                {"locks_held", ended ? 0 : restored.locks_held},
                                {"locks_ended", ended ? restored.locks_held : 0}};
  return print(boost::json::serialize(out) + "\n") ? kDone : kRefused;
}

kv::Result<kv::BackupFile> open_to_restore(wal::FileSystem& files,
                                           const kv::RestoreOptions& options, Descriptor& copy) {
  const auto stream = open_stream(options.backup);
  if (!stream) return kv::BackupFile::open(files, options.backup);
  if (!stream->open()) return kv::Error(kv::Errc::kIo, "cannot read " + options.backup);
  if (auto wrong = keep_copy(stream->number(), options.data_dir, copy); !wrong.empty())
    return kv::Error(kv::Errc::kIo, wrong);
  auto file = files.open("/proc/self/fd/" + std::to_string(copy.number()), wal::OpenMode::kRead);
  if (!file) return kv::Error(kv::Errc::kIo, "cannot read a copy: " + file.error().message());
  const auto size = (*file)->size();
  if (!size) return kv::Error(kv::Errc::kIo, "cannot read a copy: " + size.error().message());
  return kv::BackupFile::of(stream_name(options.backup), std::move(*file), *size);
}

/// The restore itself claims its directory only after it has read the whole backup.
int check_directory_to_restore(const std::string& data_dir) {
  namespace fs = std::filesystem;
  std::error_code unknown;
  for (fs::directory_iterator entry(data_dir, unknown); entry != fs::directory_iterator();
       entry.increment(unknown))
    if (const fs::path name = entry->path().filename(); name != "LOCK" && name != "lost+found")
      return fail(kUsage,
                  kv::Error(kv::Errc::kConfiguration,
                            data_dir + " is not empty: name another --data-dir, or remove it first")
                      .message());
  fs::path nearest = fs::absolute(data_dir, unknown);
  while (nearest.has_relative_path() && !fs::exists(nearest, unknown))
    nearest = nearest.parent_path();
  if (::access((nearest / ".").c_str(), W_OK | X_OK) == 0) return kDone;
  return fail(kRefused, kv::Error(kv::Errc::kIo, data_dir + ": " + reason(errno)).message());
}

int restore(const Context& context) {
  kv::RestoreOptions options;
  if (auto wrong = read_restore_options(context.settings, options)) return fail(kUsage, *wrong);
  if (const int status = check_directory_to_restore(options.data_dir)) return status;
  options.backup = context.arguments[0];
  wal::PosixFileSystem files;
  Descriptor copy;
  const auto opened = open_to_restore(files, options, copy);
  if (!opened) return fail(kRefused, opened.error().message());
  ProgressLine line("restore:");
  const auto restored =
      kv::restore_backup(files, *opened, options, port::system_random,
                         [&](std::uint64_t done, std::uint64_t all) { line.show(done, all); });
  if (restored) return print_restored(context, options.data_dir, *restored);
  const bool usage = restored.error().code == kv::Errc::kConfiguration;
  return fail(usage ? kUsage : kRefused, restored.error().message());
}

}  // namespace

int verify_backup(const Context& context) {
  const std::string& path = context.arguments[0];
  wal::PosixFileSystem files;
  const auto stream = open_stream(path);
  if (stream && !stream->open()) return fail(kRefused, "cannot read " + path);
  const auto opened = stream ? kv::BackupFile::of(stream_name(path),
                                                  std::make_shared<PipeFile>(stream->number()), 0)
                             : kv::BackupFile::open(files, path);
  if (!opened) return fail(kRefused, opened.error().message());
  ProgressLine line("verify:");
  const auto summary =
      check_backup(*opened, [&](std::uint64_t done, std::uint64_t all) { line.show(done, all); });
  if (summary) return print_summary(context, stream_name(path), *summary);
  const std::string message = summary.error().message();
  const bool may_be_whole = summary.error().code == kv::Errc::kNewerFormat ||
                            summary.error().reason == kv::ErrorReason::kCompressedFile;
  return fail(kRefused,
              message + (may_be_whole ? "" : "; use another backup, this one cannot be restored"));
}

Verb backup_verb() {
  return {
      "backup",
      "FILE|-",
      "write a verified backup of all partitions",
      "kvctl backup monday.cairn\n  kvctl backup - | gzip > monday.cairn.gz",
      1,
      1,
      {switch_flag("force", "replace FILE if it exists"),
       switch_flag("compress",
                   "have the node compress it with Snappy; restore and verify read both kinds")},
      backup};
}

Verb restore_verb() {
  return {
      "restore",
      "FILE|-",
      "make a member of a new cluster from a backup",
      "kvctl restore monday.cairn --data-dir n1 --id 1 --cluster 1=10.0.0.1:9001,2=10.0.0.2:9001\n"
      "  zcat monday.cairn.gz | kvctl restore - --data-dir new",
      1,
      1,
      {path_flag("data-dir", "DIR", "the directory to make; it must not exist, or be empty"),
       {.name = "id",
        .kind = Kind::kNumber,
        .argument = "N",
        .fallback = "0",
        .help = "the member this directory is for",
        .max = UINT32_MAX,
        .flag_only = true,
        .fallback_comment = "a store of one node"},
       text_flag("cluster", "ID=HOST:PORT,...",
                 "the new cluster's members, the same for each of their restores", Kind::kList),
       number_flag("replicas", "N", "3", "of each partition; all members if there are fewer", 1, 7),
       text_flag("token", "TEXT",
                 "tells apart two clusters restored from the same file to the same members"),
       switch_flag(
           "end-locks",
           "free all locks and make their tokens stale; say it for every member or for none"),
       text_flag("at", "TIME",
                 "go back in its history, to 2026-12-20T10:00:00Z, 10m ago, or a revision"),
       switch_flag("without-users", "leave out users and tokens, so that the copy refuses them"),
       number_flag("partitions", "N", "",
                   "the cluster changes to so many once it runs; the same for every member", 1,
                   4096),
       {.name = "revisions-past",
        .kind = Kind::kNumber,
        .argument = "REV",
        .fallback = "0",
        .help = "new revisions are above this one too",
        .max = (std::uint64_t{1} << 53) - 1,
        .flag_only = true}},
      restore};
}

}  // namespace cairn::tools::ctl
