// The outputs of the audit log, as far as they differ between systems.
#pragma once

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

#include "cairn/kv/error.h"
#include "kv/store/audit/audit_sink.h"

namespace cairn::kv {

/// Returns the path with the text of errno.
[[nodiscard]] inline std::string audit_failure(const std::string& path) {
  const int error = errno;
  return path + ": " + std::generic_category().message(error);
}

/// A file, pipe or device that is written at its end. Other programs may move, remove or truncate
/// it meanwhile. A call that fails sets errno.
class AppendedFile {
 public:
  virtual ~AppendedFile() = default;
  /// Opens what is at the path now, or creates a private file there, and returns its size.
  [[nodiscard]] virtual std::optional<std::uint64_t> open() = 0;
  /// Returns the size, or nothing if the path no longer leads to what is open.
  [[nodiscard]] virtual std::optional<std::uint64_t> size_at_path() const = 0;
  [[nodiscard]] virtual bool is_regular() const = 0;
  /// Returns how many bytes were written, which are fewer than all only after a failure.
  [[nodiscard]] virtual std::size_t append(std::string_view bytes) = 0;
  /// drop_last() and sync() are only for regular files.
  [[nodiscard]] virtual bool drop_last(std::size_t bytes) = 0;
  [[nodiscard]] virtual bool sync() = 0;
};

/// Returns a file that is not open yet. If `home` is not empty, `path` begins with it, and stays in
/// the directory that is there now, as after wal::FileSystem::pin_directory().
[[nodiscard]] std::unique_ptr<AppendedFile> make_appended_file(const std::string& path,
                                                               const std::string& home);

/// Opens the sink for stdout or stderr if `log` names one of them, and otherwise returns null.
[[nodiscard]] Result<std::unique_ptr<AuditSink>> open_audit_stream(const std::string& log);
[[nodiscard]] Result<std::unique_ptr<AuditSink>> open_audit_syslog(const std::string& socket);
/// Says why this system cannot send the audit log to syslog, or returns nothing.
[[nodiscard]] std::optional<std::string> refuse_syslog();
[[nodiscard]] bool is_null_device(const std::string& path);

}  // namespace cairn::kv
