#include "tools/kvd/ship_command.h"

#include <algorithm>

#include "kv/store/host/store_backup_ledger.h"
#include "kv/store/scheduled_backups/backup_files.h"
#include "tools/lib/port/shell_command.h"
#include "tools/lib/text/text_table.h"

namespace cairn::tools {
namespace {

constexpr std::size_t kShipOutputKept = 1024;
constexpr std::chrono::milliseconds kShipPoll{50};

kv::Result<void> run_ship_command(const BackupSettings& plan, const std::string& file,
                                  const std::stop_token& stop, std::string& output) {
  const auto command = ShellCommand::start(plan.ship, file);
  if (!command) return kv::backup_io_error("run --backup-ship", command.error());
  const auto deadline = std::chrono::steady_clock::now() + plan.ship_timeout;
  while (!stop.stop_requested() && std::chrono::steady_clock::now() < deadline) {
    const auto status = (*command)->wait(kShipPoll, output);
    output.erase(0, output.size() - std::min(output.size(), kShipOutputKept));
    if (!status) return kv::backup_io_error("wait for --backup-ship", status.error());
    if (!*status) continue;
    if (**status == 0) return {};
    return kv::Error(kv::Errc::kIo, "--backup-ship ended with status " + std::to_string(**status));
  }
  (*command)->kill();
  if (stop.stop_requested())
    return kv::Error(kv::Errc::kIo, "--backup-ship did not end, and was killed");
  return kv::Error(kv::Errc::kTimeout, "--backup-ship was killed after --backup-ship-timeout");
}

}  // namespace

kv::BackupPlan backup_plan(const BackupSettings& settings, const kv::Store& store) {
  if (settings.dir.empty()) return {};  // The cluster's settings also reach nodes without one.
  kv::BackupPlan plan{settings.dir, settings.every, settings.keep, settings.changes_every};
  plan.stop_timeout = settings.stop_timeout;
  plan.awaits_dir = true;
  if (settings.ship.empty()) return plan;
  plan.destination = settings.ship;
  plan.ship = [settings, &store](const std::string& file, const std::stop_token& stop) {
    std::string output;
    kv::Result<void> shipped = run_ship_command(settings, file, stop, output);
    if (!output.empty())
      kv::log_backup_event(store, shipped ? kv::LogLine::kDebug : kv::LogLine::Level::kError,
                           "--backup-ship printed: " + printable(output), "backup_ship_output");
    return shipped;
  };
  return plan;
}

}  // namespace cairn::tools
