// The commands `kvctl backup` and `kvctl verify`, which take and check backups in files and pipes.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <optional>
#include <thread>

#include "kv/offline/backups/backup_file.h"
#include "kv/store/backup_target.h"
#include "tools/kvctl/backup_streams.h"
#include "tools/kvctl/backup_summary.h"
#include "tools/kvctl/flags.h"
#include "tools/kvctl/kvctl.h"
#include "tools/kvctl/nodes.h"
#include "tools/lib/output/progress_line.h"
#include "tools/lib/settings/setting_values.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/text_table.h"
#include "wal/posix_file_system.h"

namespace cairn::tools::ctl {
namespace {

const char* backup_target(const Context& context) {
  return context.settings.on("compress") ? "/v1/backup?compress" : "/v1/backup";
}

int download_failed(const DownloadFailure& failure) {
  const int status = fail(failure.unreachable ? kUnreachable : kRefused, failure.text);
  if (failure.code == "no_leader") say(kAdviceOnLostPartitions);
  return status;
}

/// Writes a backup to `file`, a pipe or stdout, while it is downloaded, and verifies it on a second
/// thread. The reader of `file` gets the bytes before the check has ended, so a damaged backup
/// cannot be held back, and only makes this command fail.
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

/// Downloads a backup into the file `part`, and syncs it. Sets `*broke_off` if the node began to
/// send the backup but did not finish.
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

/// Downloads a backup, and starts again if it breaks off. That happens when a node from which it is
/// read restarts, leaves or dies. The next attempt may have to wait for that node or for an
/// election, and a rolling restart can break several attempts.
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

/// Takes a backup into the file `path`. It is downloaded under a temporary name, and renamed only
/// after it was verified, so that `path` never holds an incomplete or damaged backup.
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

/// Chooses the node that `kvctl backup --now` asks. It prefers the node that has the last
/// successful backup, so that the files stay in one place. A user who has only the right to take
/// backups cannot look that node up, and gets the one that kvctl is connected to.
NodeEndpoint node_to_back_up(const Context& context, const boost::json::object& status) {
  NodeEndpoint asked{json_number(status, "node"), context.client.current()};
  const std::uint64_t last = json_number(json_part(status, "backup"), "node");
  for (const boost::json::object& peer : json_objects(status, "peers")) {
    std::vector<NodeEndpoint> found;
    if (json_number(peer, "node") != last || json_text(peer, "up") != "true" ||
        find_endpoints(context, {last}, found) != kDone)
      continue;
    const std::optional<Endpoint>& endpoint = found.front().endpoint;
    const auto deadline = std::chrono::steady_clock::now() + context.settings.duration("timeout");
    if (endpoint && HttpClient(*endpoint).send({"GET", "/livez", {}, ""}, deadline).response)
      return found.front();
  }
  return asked;
}

int backup_now(const Context& context) {
  HttpResponse response;
  Answer status = fetch_answer(context, {"GET", "/v1/node", {}, ""});
  if (status.kind != Answer::Kind::kResponse) return accept_answer(std::move(status), response);
  const NodeEndpoint node = node_to_back_up(context, json_object(status.response.body));
  if (const int failed =
          ask_node(context, node, {"POST", "/v1/node/backup", {}, ""}, response, "wait-timeout"))
    return failed;
  const boost::json::object made = json_object(response.body);
  const std::string text = context.output != Output::kTable
                               ? boost::json::serialize(made)
                               : "backed up: " + size_text(json_number(made, "bytes")) +
                                     ", on node " + std::to_string(json_number(made, "node")) +
                                     " in " + printable(json_bytes(made, "file").value_or(""));
  return print(text + "\n") ? kDone : kRefused;
}

int backup(const Context& context) {
  const Settings& settings = context.settings;
  if (settings.on("now") != context.arguments.empty())
    return fail(kUsage, "backup takes either FILE|- or --now");
  if (settings.on("now") && (settings.on("force") || settings.on("compress")))
    return fail(kUsage, "--force and --compress need a FILE, and do not go with --now");
  if (settings.on("now")) return backup_now(context);
  const std::string& path = context.arguments[0];
  if (path == "-") return backup_to_stream(context, STDOUT_FILENO, "stdout");
  if (struct stat there{}; ::stat(path.c_str(), &there) == 0 && is_stdout(there))
    return backup_to_stream(context, STDOUT_FILENO, path);  // e.g. /dev/stdout
  const auto target = kv::find_backup_target(path);
  if (!target) return fail(kUsage, target.error().detail);
  if (target->kind == kv::BackupTarget::Kind::kStream) {
    const Descriptor file(::open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NOCTTY));
    if (!file.open()) return fail(kRefused, "cannot write to " + path + ": " + reason(errno));
    return backup_to_stream(context, file.number(), path);
  }
  if (target->kind == kv::BackupTarget::Kind::kOldFile && !settings.on("force"))
    return fail(kUsage, path + " exists: name another file, or say --force");
  return backup_to_file(context, target->path);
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
  const bool may_be_whole = path.ends_with(".changes") ||
                            summary.error().code == kv::Errc::kNewerFormat ||
                            summary.error().reason == kv::ErrorReason::kCompressedFile;
  return fail(kRefused,
              message + (may_be_whole ? "" : "; use another backup, this one cannot be restored"));
}

Verb backup_verb() {
  return {
      "backup",
      "[FILE|-]",
      "write a verified backup of all partitions",
      "kvctl backup monday.cairn\n  kvctl backup --compress tuesday.cairn\n  kvctl backup --now",
      0,
      1,
      {switch_flag("force", "replace FILE if it exists"),
       switch_flag("compress",
                   "have the node compress it with Snappy; restore and verify read both kinds"),
       switch_flag("now", "have the schedule write and ship a full backup, and wait for it"),
       time_flag("wait-timeout", "1h", "how long --now waits; the backup goes on afterwards", 1,
                 kFlagDayMs)},
      backup};
}

}  // namespace cairn::tools::ctl
