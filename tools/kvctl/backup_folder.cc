#include "tools/kvctl/backup_folder.h"

#include <boost/json.hpp>
#include <vector>

#include "kv/command/util/count_text.h"
#include "kv/offline/backups/backup_folder.h"
#include "kv/offline/backups/backup_histories.h"
#include "kv/offline/restore/rewind.h"
#include "tools/lib/output/progress_line.h"
#include "tools/lib/settings/setting_values.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"
#include "wal/posix_file_system.h"

namespace cairn::tools::ctl {
namespace {

boost::json::array revision_spans_json(const std::vector<kv::RevisionSpan>& spans) {
  boost::json::array out;
  for (const auto& [from, to] : spans)
    out.push_back(boost::json::object{{"from", from},
                                      {"from_time", kv::revision_time_text(from)},
                                      {"to", to},
                                      {"to_time", kv::revision_time_text(to)}});
  return out;
}

boost::json::object backup_folder_json(const std::string& dir,
                                       const kv::BackupFolderReport& report) {
  boost::json::array damaged;
  for (const kv::Error& error : report.damaged) damaged.emplace_back(error.detail);
  return {{"directory", dir},
          {"whole", report.holes.empty() && report.damaged.empty()},
          {"cluster_id", format_id(report.cluster_id)},
          {"history", report.history},
          {"own", revision_spans_json({report.own}).front()},
          {"backups", report.backups},
          {"change_files", report.change_files},
          {"spans", revision_spans_json(report.spans)},
          {"holes", revision_spans_json(report.holes)},
          {"damaged", std::move(damaged)},
          {"notes", boost::json::array(report.notes.begin(), report.notes.end())}};
}

std::string backup_folder_text(const std::string& dir, const kv::BackupFolderReport& report) {
  TextTable spans({"CAN BE RESTORED FROM", "TO"});
  for (const auto& [from, to] : report.spans)
    spans.add({kv::dated_revision_text(from),
               from == to ? "only that moment: no changes follow this full backup"
                          : kv::dated_revision_text(to)});
  std::string text = dir + ": cluster " + format_id(report.cluster_id) + ", " +
                     kv::count_text(report.backups, "full backup") + ", " +
                     kv::count_text(report.change_files, "change file") + "\n" + spans.text();
  for (const std::string& note : report.notes) text += "note: " + printable(note) + "\n";
  return text;
}

std::string backup_histories_text(const std::string& dir,
                                  const std::vector<kv::BackupFolderReport>& reports,
                                  Output output) {
  std::string text;
  boost::json::array list;
  for (const kv::BackupFolderReport& report : reports) {
    if (reports.size() > 1)
      text += (text.empty() ? "history " : "\nhistory ") + report.history + ", on its own from " +
              kv::revision_time_text(report.own.from) + " to " +
              kv::revision_time_text(report.own.to) + "\n";
    text += backup_folder_text(dir, report);
    list.push_back(backup_folder_json(dir, report));
  }
  if (output == Output::kTable) return text;
  if (list.size() == 1) return boost::json::serialize(list.front()) + "\n";
  return boost::json::serialize(
             boost::json::object{{"directory", dir}, {"whole", false}, {"histories", list}}) +
         "\n";
}

kv::Result<std::vector<kv::BackupFolderReport>> verify_histories(const std::string& dir,
                                                                 const std::string& name) {
  wal::PosixFileSystem files;
  ProgressLine line("verify:");
  const auto show = [&line](std::uint64_t done, std::uint64_t all) { line.show(done, all); };
  if (name.empty()) return kv::verify_backup_histories(files, dir, show);
  auto histories = kv::read_histories(files, dir);
  const auto named =
      histories ? kv::choose_history(std::move(*histories), name) : histories.error();
  if (!named) return named.error();
  return std::vector{kv::verify_history(files, *named, show)};
}

}  // namespace

std::optional<std::string> read_folder_options(const Settings& settings,
                                               kv::RestoreOptions& options) {
  options.up_to_hole = settings.on("up-to-hole");
  options.history = settings.text("history");
  options.allow_open = settings.on("allow-open");
  if (!settings.given("leased")) return std::nullopt;
  const std::string& word = settings.text("leased");
  if (word == "skip")
    options.skip_leased = true;
  else if (word == "permanent")
    options.leased_ttl.emplace(0);
  else if (const auto ttl = parse_duration(word); ttl && ttl->count() > 0)
    options.leased_ttl = *ttl;
  else
    return "--leased is skip, permanent, or a ttl from 1s to 10 years";
  return std::nullopt;
}

std::string tell_of_roll_forward(const kv::Restored& restored) {
  for (const std::string& note : restored.notes) say("warning: " + printable(note));
  if (const std::uint64_t keys = restored.losses.of_later_leases)
    say("warning: keys whose leases the full backup lacks have a ttl instead, or what --leased "
        "says: " +
        std::to_string(keys));
  say("users, tokens, quotas, settings, partitions, leases and locks are those of the full backup");
  say("ship the new cluster's backups to another folder, or the next restore needs --history");
  return "reached " + kv::dated_revision_text(restored.reached) + ": " +
         printable(restored.full_backup) + " and " + kv::count_text(restored.changes, "change") +
         "\n";
}

int verify_backup_folder(const Context& context, const std::string& dir) {
  const auto reports = verify_histories(dir, context.settings.text("history"));
  if (!reports) return fail(kRefused, reports.error().message());
  int status = print(backup_histories_text(dir, *reports, context.output)) ? kDone : kRefused;
  for (const kv::BackupFolderReport& report : *reports) {
    const std::string where = reports->size() > 1 ? "history " + report.history + ": " : "";
    for (const kv::Error& error : report.damaged) status = fail(kRefused, where + error.message());
    if (report.backups == 0) status = fail(kRefused, where + "there is no sound full backup");
    for (const auto& [from, to] : report.holes)
      status = fail(kRefused, where + "there is a hole: no file has the changes from " +
                                  kv::dated_revision_text(from) + " to " +
                                  kv::dated_revision_text(to) + kv::kAdviceOnHoles);
  }
  if (reports->size() > 1)
    return fail(kRefused, "the folder has several histories: name one with --history");
  return status;
}

}  // namespace cairn::tools::ctl
