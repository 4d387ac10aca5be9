// The outputs, or sinks, to which the audit log is written: a file, a standard stream, and syslog.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/audit.h"
#include "cairn/kv/error.h"
#include "kv/store/audit/audit_sink.h"

namespace cairn::kv {

/// Returns the path of syslog's socket if AuditOptions::log names syslog.
[[nodiscard]] std::optional<std::string> syslog_socket_of(std::string_view log);

/// Returns a warning if AuditOptions::log names a file that was most likely not meant, such as
/// "stdout", "off" or /dev/null. Otherwise returns an empty string.
[[nodiscard]] std::string doubt_about_audit_file(const std::string& log);

/// Opens the sink that the options name, so that a wrong path shows at the start. The error is
/// kConfiguration. A file inside `data_dir` stays in that very directory.
[[nodiscard]] Result<std::unique_ptr<AuditSink>> open_audit_sink(const AuditOptions& options,
                                                                 const std::string& data_dir = "");

}  // namespace cairn::kv
