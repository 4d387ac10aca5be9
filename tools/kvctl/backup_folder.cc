#include "tools/kvctl/backup_folder.h"

#include <boost/json.hpp>
#include <vector>

#include "kv/offline/backup_folder.h"
#include "kv/offline/rewind.h"
#include "kv/util/count_text.h"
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

std::string backup_folder_json(const std::string& dir, const kv::BackupFolderReport& report) {
  boost::json::array damaged;
  for (const kv::Error& error : report.damaged) damaged.emplace_back(error.detail);
  const boost::json::object out{
      {"directory", dir},
      {"whole", report.holes.empty() && report.damaged.empty()},
      {"cluster_id", format_id(report.cluster_id)},
      {"backups", report.backups},
      {"change_files", report.change_files},
      {"spans", revision_spans_json(report.spans)},
      {"holes", revision_spans_json(report.holes)},
      {"damaged", std::move(damaged)},
      {"notes", boost::json::array(report.notes.begin(), report.notes.end())}};
  return boost::json::serialize(out) + "\n";
}

std::string backup_folder_text(const std::string& dir, const kv::BackupFolderReport& report) {
  TextTable spans({"CAN BE RESTORED FROM", "TO"});
  for (const auto& [from, to] : report.spans)
    spans.add({kv::dated_revision_text(from), kv::dated_revision_text(to)});
  std::string text = dir + ": cluster " + format_id(report.cluster_id) + ", " +
                     kv::count_text(report.backups, "full backup") + ", " +
                     kv::count_text(report.change_files, "change file") + "\n" + spans.text();
  for (const std::string& note : report.notes) text += "note: " + printable(note) + "\n";
  return text;
}

}  // namespace

std::optional<std::string> read_folder_options(const Settings& settings,
                                               kv::RestoreOptions& options) {
  options.up_to_hole = settings.on("up-to-hole");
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
    return "--leased is skip, permanent, or a ttl from 1s to 30d";
  return std::nullopt;
}

std::string tell_of_roll_forward(const kv::Restored& restored) {
  for (const std::string& note : restored.notes) say("warning: " + printable(note));
  if (const std::uint64_t keys = restored.losses.of_later_leases)
    say("warning: keys whose leases the full backup lacks have a ttl instead, or what --leased "
        "says: " +
        std::to_string(keys));
  say("users, tokens, quotas, settings, partitions and leases are those of the full backup, and "
      "all locks are free");
  say("ship the new cluster's backups to another folder, since a restore refuses a mix of "
      "clusters");
  return "reached " + kv::dated_revision_text(restored.reached) + ": " +
         printable(restored.full_backup) + " and " + kv::count_text(restored.changes, "change") +
         "\n";
}

int verify_backup_folder(const Context& context, const std::string& dir) {
  const auto report = [&dir] {
    wal::PosixFileSystem files;
    ProgressLine line("verify:");
    return kv::verify_backup_folder(
        files, dir, [&line](std::uint64_t done, std::uint64_t all) { line.show(done, all); });
  }();
  if (!report) return fail(kRefused, report.error().message());
  const auto as_text = context.output == Output::kTable ? backup_folder_text : backup_folder_json;
  int status = print(as_text(dir, *report)) ? kDone : kRefused;
  for (const kv::Error& error : report->damaged) status = fail(kRefused, error.message());
  for (const auto& [from, to] : report->holes)
    status =
        fail(kRefused, "there is a hole: no file has the changes from " +
                           kv::dated_revision_text(from) + " to " + kv::dated_revision_text(to));
  return status;
}

}  // namespace cairn::tools::ctl
