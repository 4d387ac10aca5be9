#include "tools/kvctl/backup_summary.h"

#include <algorithm>
#include <boost/json.hpp>
#include <chrono>
#include <cstdint>

#include "kv/command/util/count_text.h"
#include "kv/command/util/plain_text.h"
#include "kv/offline/restore/rewind.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::ctl {
namespace {

class ShownCensus final : public kv::HistoryCensus {
 public:
  ShownCensus(const kv::Progress& progress, std::uint64_t total)
      : progress_(progress), total_(total) {}
  void progress(std::uint64_t bytes) override {
    if (progress_) progress_(bytes, total_);
  }

 private:
  const kv::Progress& progress_;
  const std::uint64_t total_;
};

std::string date_text(std::chrono::system_clock::time_point time) {
  std::string text;
  kv::append_utc_time(text, time.time_since_epoch() / std::chrono::milliseconds(1));
  return text;
}

std::string taken_text(const kv::BackupHeader& header) {
  return date_text(
      std::chrono::system_clock::time_point(std::chrono::milliseconds(header.wall_ms)));
}

std::string summary_text(const std::string& name, const CheckedBackup& backup) {
  const kv::BackupSummary& summary = backup.summary;
  std::string text = name + ": whole; cluster " + format_id(summary.header.cluster) + ", " +
                     kv::count_text(summary.serving, "partition") + ", " +
                     kv::count_text(summary.items, "key") + ", " + std::to_string(summary.bytes) +
                     " bytes";
  if (summary.header.moment != 0)
    text += ", all at revision " + std::to_string(summary.header.moment);
  text += "; taken at " + taken_text(summary.header);
  if (backup.newest == 0) return text + ", without history";
  return text + ", with history from " + date_text(kv::time_of(backup.oldest)) + " to " +
         date_text(kv::time_of(backup.newest));
}

std::string summary_json(const std::string& name, const CheckedBackup& backup) {
  const kv::BackupSummary& summary = backup.summary;
  const std::uint64_t moment = summary.header.moment;
  boost::json::value history;
  if (backup.newest != 0)
    history = boost::json::object{{"from", date_text(kv::time_of(backup.oldest))},
                                  {"to", date_text(kv::time_of(backup.newest))},
                                  {"from_revision", backup.oldest},
                                  {"to_revision", backup.newest}};
  return boost::json::serialize(boost::json::object{
      {"file", name},
      {"whole", true},
      {"cluster_id", format_id(summary.header.cluster)},
      {"backup_id", format_id(summary.header.id)},
      {"partitions", summary.serving},
      {"keys", std::to_string(summary.items)},
      {"bytes", std::to_string(summary.bytes)},
      {"revision", moment != 0 ? boost::json::value(moment) : boost::json::value()},
      {"taken", taken_text(summary.header)},
      {"history", std::move(history)}});
}

}  // namespace

kv::Result<CheckedBackup> check_backup(const kv::BackupFile& backup, const kv::Progress& progress) {
  ShownCensus census(progress, backup.size());
  const kv::Result<kv::BackupSummary> summary = backup.walk(census);
  if (!summary) return summary.error();
  if (!census.has_history()) return CheckedBackup{*summary};
  return CheckedBackup{*summary, std::max<kv::Revision>(census.oldest(), 1),
                       std::max(census.oldest(), census.newest())};
}

int print_summary(const Context& context, const std::string& name, const CheckedBackup& backup,
                  bool on_stderr) {
  if (backup.summary.has_copies)
    say("keys were moving between partitions, so some are counted twice");
  const std::string text =
      context.output == Output::kTable ? summary_text(name, backup) : summary_json(name, backup);
  if (!on_stderr) return print(text + "\n") ? kDone : kRefused;
  say(text);
  return kDone;
}

}  // namespace cairn::tools::ctl
