// kvd's flags for the audit log.
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/option_ranges.h"
#include "tools/kvd.h"

namespace cairn::tools {

std::vector<Setting> kvd_audit_settings() {
  return {
      {.name = "audit-log",
       .kind = Setting::Kind::kPath,
       .argument = "FILE|-|syslog",
       .help = "record who does what to which key, as lines of JSON; - is stdout, and syslog:PATH "
               "names syslog's socket"},
      {.name = "audit-on-failure",
       .kind = Setting::Kind::kWord,
       .argument = "WHAT",
       .fallback = "refuse",
       .help = "while it cannot be written: refuse requests, or continue and count what is lost"},
      {.name = "audit-skip-reads",
       .kind = Setting::Kind::kSwitch,
       .help = "leave out reads that succeed"},
      {.name = "audit-file-bytes-max",
       .kind = Setting::Kind::kBytes,
       .argument = "SIZE",
       .fallback = "100MiB",
       .help = "rotate the file at this size; 0 leaves that to logrotate"},
      {.name = "audit-files-kept",
       .kind = Setting::Kind::kNumber,
       .argument = "N",
       .fallback = "10",
       .help = "rotated files that are kept",
       .min = kv::option_ranges::kAuditFilesKept.min,
       .max = kv::option_ranges::kAuditFilesKept.max},
      {.name = "audit-queue-bytes-max",
       .kind = Setting::Kind::kBytes,
       .argument = "SIZE",
       .fallback = "8MiB",
       .help = "lines that may wait to be written",
       .min = kv::option_ranges::kAuditQueueBytesMax.min,
       .max = kv::option_ranges::kAuditQueueBytesMax.max},
  };
}

std::optional<std::string> read_kvd_audit(const Settings& settings, kv::AuditOptions& audit) {
  const std::string& on_failure = settings.text("audit-on-failure");
  if (on_failure != "refuse" && on_failure != "continue")
    return settings.where("audit-on-failure") + ": must be refuse or continue";
  audit.log = settings.text("audit-log");
  audit.on_failure =
      on_failure == "refuse" ? kv::AuditFailure::kRefuse : kv::AuditFailure::kContinue;
  audit.reads = !settings.on("audit-skip-reads");
  audit.file_bytes_max = settings.number("audit-file-bytes-max");
  audit.files_kept = static_cast<std::uint32_t>(settings.number("audit-files-kept"));
  audit.queue_bytes_max = settings.number("audit-queue-bytes-max");
  return std::nullopt;
}

}  // namespace cairn::tools
