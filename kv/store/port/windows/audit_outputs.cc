#include <utility>

#include "kv/store/port/audit_outputs.h"
#include "wal/port/windows/win32.h"

namespace cairn::kv {
namespace {

constexpr const char* kNoSyslog = "Windows has no syslog: name a file, or give - for stdout";

/// Sets errno if a call of Win32 has failed.
bool succeeds(bool result) {
  if (!result) errno = port::last_errno();
  return result;
}

class WindowsAppendedFile final : public AppendedFile {
 public:
  explicit WindowsAppendedFile(const std::string& path) : path_(port::long_path(path)) {}

  /// Without the right to write elsewhere, every write goes to the end of the file.
  std::optional<std::uint64_t> open() override {
    port::Handle opened =
        port::open_handle(path_, FILE_GENERIC_WRITE & ~FILE_WRITE_DATA, OPEN_ALWAYS, 0);
    if (!succeeds(opened != nullptr)) return std::nullopt;
    handle_ = std::move(opened);
    return size();
  }

  [[nodiscard]] std::optional<std::uint64_t> size_at_path() const override {
    if (is_regular() && !port::is_at_path(handle_.get(), path_)) return std::nullopt;
    return size();
  }

  [[nodiscard]] bool is_regular() const override {
    return ::GetFileType(handle_.get()) == FILE_TYPE_DISK;
  }

  std::size_t append(std::string_view bytes) override {
    return port::write_all(handle_.get(), bytes);
  }

  bool drop_last(std::size_t bytes) override {
    const port::Handle writer = port::reopen_to_write(handle_.get());
    return succeeds(writer && size() >= bytes && port::set_size(writer.get(), size() - bytes));
  }

  bool sync() override { return succeeds(::FlushFileBuffers(handle_.get())); }

 private:
  [[nodiscard]] std::uint64_t size() const { return port::size_of(handle_.get()).value_or(0); }

  const std::wstring path_;
  port::Handle handle_;
};

/// Writes to stdout or stderr. A write has no timeout: it waits while a pipe is full.
class AuditStream final : public AuditSink {
 public:
  AuditStream(std::string name, HANDLE stream) : name_(std::move(name)), stream_(stream) {}

  Written write(std::string_view lines) override {
    const std::size_t done = port::write_all(stream_, lines);
    return {done, done == lines.size() ? "" : audit_failure(name_)};
  }

  std::string sync() override {
    const bool is_file = ::GetFileType(stream_) == FILE_TYPE_DISK;
    return !is_file || succeeds(::FlushFileBuffers(stream_)) ? "" : audit_failure(name_);
  }

 private:
  const std::string name_;
  const HANDLE stream_;
};

}  // namespace

std::unique_ptr<AppendedFile> make_appended_file(const std::string& path,
                                                 const std::string& /*home*/) {
  return std::make_unique<WindowsAppendedFile>(path);
}

Result<std::unique_ptr<AuditSink>> open_audit_stream(const std::string& log) {
  const bool is_stdout = log == "-" || log == "/dev/stdout";
  if (!is_stdout && log != "/dev/stderr") return std::unique_ptr<AuditSink>();
  const std::string name = is_stdout ? "stdout" : "stderr";
  const HANDLE stream = ::GetStdHandle(is_stdout ? STD_OUTPUT_HANDLE : STD_ERROR_HANDLE);
  if (stream == nullptr || stream == INVALID_HANDLE_VALUE)
    return Error(Errc::kConfiguration, "audit.log: this program has no " + name + ": name a file");
  return std::unique_ptr<AuditSink>(std::make_unique<AuditStream>(name, stream));
}

Result<std::unique_ptr<AuditSink>> open_audit_syslog(const std::string& /*socket*/) {
  return Error(Errc::kConfiguration, std::string("audit.log: ") + kNoSyslog);
}

std::optional<std::string> refuse_syslog() {
  return kNoSyslog;
}

bool is_null_device(const std::string& path) {
  return ::_wcsicmp(port::long_path(path).c_str(), LR"(\\.\NUL)") == 0;
}

}  // namespace cairn::kv
