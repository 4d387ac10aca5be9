#include "kv/store/host/audit_sinks.h"

#include <cctype>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <system_error>
#include <utility>

#include "kv/store/host/store_files.h"
#include "kv/store/port/audit_outputs.h"
#include "wal/port/paths.h"
#include "wal/posix_file_system.h"

namespace cairn::kv {
namespace {

/// A sink that appends to a file. It checks its path before each write, so it follows a file that
/// was moved, removed or truncated without needing reopen().
class AuditFile final : public AuditSink {
 public:
  /// `home` is the data directory if the file lies in it and is to move with it, or else empty.
  AuditFile(std::string path, const std::string& home, const AuditOptions& options)
      : path_(std::move(path)),
        bytes_max_(options.file_bytes_max),
        files_kept_(options.files_kept) {
    if (const auto pinned = files_.pin_directory(home)) pinned_home_ = *pinned;
    file_ = make_appended_file(path_, home);
  }

  /// Opens the file. On failure it returns false and sets errno, as do the private functions below
  /// that return a bool.
  [[nodiscard]] bool open() {
    const std::optional<std::uint64_t> size = file_->open();
    if (!size) return false;
    size_ = *size;
    may_end_in_a_line_ = true;
    return true;
  }

  Written write(std::string_view lines) override {
    Written done;
    while (done.bytes < lines.size()) {
      const std::string_view rest = lines.substr(done.bytes);
      if (!follow_path() || !end_torn_line() || !rotate_for(rest.find('\n') + 1))
        return {done.bytes, audit_failure(path_)};
      const Written piece = append(what_fits(rest));
      done = {done.bytes + piece.bytes, piece.error};
      if (!done.error.empty()) break;
    }
    return done;
  }

  std::string sync() override { return flush() ? "" : audit_failure(path_); }

  std::string reopen() override {
    std::string unsynced = sync();
    return open() ? unsynced : audit_failure(path_);
  }

 private:
  [[nodiscard]] bool flush() const { return !file_->is_regular() || file_->sync(); }

  /// Says whether the file may be rotated. A link such as /dev/stdout is never renamed, whatever it
  /// leads to.
  [[nodiscard]] bool rotates() const {
    std::error_code unknown;
    return bytes_max_ > 0 && file_->is_regular() &&
           is_regular_file(std::filesystem::symlink_status(port::native_path(path_), unknown));
  }

  bool follow_path() {
    const std::optional<std::uint64_t> size = file_->size_at_path();
    if (!size) return flush() && open();
    size_ = *size;
    return true;
  }

  /// Adds a newline after a partial line that a crash has left, so the next line stays intact.
  bool end_torn_line() {
    char last = '\n';
    if (may_end_in_a_line_ && file_->is_regular() && size_ > 0)
      if (const auto reader = files_.open(path_, wal::OpenMode::kRead))
        (void)(*reader)->read_at(size_ - 1, {&last, 1});
    if (last != '\n' && file_->append("\n") != 1) return false;
    if (last != '\n') ++size_;
    may_end_in_a_line_ = false;
    return true;
  }

  bool rotate_for(std::size_t line_bytes) {
    if (size_ == 0 || size_ + line_bytes <= bytes_max_ || !rotates()) return true;
    const auto name = [this](std::uint32_t age) {
      return age == 0 ? path_ : path_ + "." + std::to_string(age);
    };
    // Rotation renames each old file from PATH.N to PATH.N+1, and overwrites the oldest. If it
    // failed halfway and started over each time, every attempt would push out one more file. So
    // only the files below the first unused number move.
    std::uint32_t free_age = 1;
    for (; free_age < files_kept_; ++free_age)
      if (const auto is_taken = files_.exists(name(free_age)); !is_taken || !*is_taken) break;
    if (!flush()) return false;
    for (std::uint32_t age = free_age; age > 0; --age) {
      const auto moved = files_.rename(name(age - 1), name(age), wal::RenameMode::kReplace);
      if (moved) continue;
      errno = moved.error().value();
      return false;
    }
    return open();
  }

  /// Returns the lines that fit into the file, and at least one.
  [[nodiscard]] std::string_view what_fits(std::string_view lines) const {
    if (size_ + lines.size() <= bytes_max_ || !rotates()) return lines;
    const std::size_t room = bytes_max_ > size_ ? bytes_max_ - size_ : 0;
    const std::size_t end = lines.substr(0, room).rfind('\n');
    return lines.substr(0, (end != std::string_view::npos ? end : lines.find('\n')) + 1);
  }

  /// Appends the lines. If the write fails in the middle of a line, that part is truncated away:
  /// the file may be rotated before the next attempt, which would split the line between two files.
  Written append(std::string_view lines) {
    std::size_t done = file_->append(lines);
    if (done == lines.size()) return {done};
    const std::string error = audit_failure(path_);
    const std::size_t whole = lines.substr(0, done).rfind('\n') + 1;
    if (whole < done && file_->is_regular() && file_->drop_last(done - whole)) done = whole;
    return {done, error};
  }

  const std::string path_;
  const std::uint64_t bytes_max_;
  const std::uint32_t files_kept_;
  std::unique_ptr<AppendedFile> file_;
  wal::PosixFileSystem files_;
  std::shared_ptr<const void> pinned_home_;
  std::uint64_t size_ = 0;
  bool may_end_in_a_line_ = false;
};

}  // namespace

std::optional<std::string> syslog_socket_of(std::string_view log) {
  constexpr std::string_view kPrefix = "syslog:";
  if (log == "syslog") return "/dev/log";
  if (!log.starts_with(kPrefix)) return std::nullopt;
  return std::string(log.substr(kPrefix.size()));
}

std::string doubt_about_audit_file(const std::string& log) {
  std::error_code unknown;
  if (syslog_socket_of(log) || log == "-") return "";
  if (is_null_device(log))
    return "the audit log goes to /dev/null, so nothing is recorded; to have none, leave it unset";
  std::string word = log;
  for (char& c : word) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  std::string meant;
  if (word == "stdout" || word == "console") meant = "for stdout give -";
  if (word == "stderr") meant = "for stderr give /dev/stderr";
  if (word == "syslog" || word == "rsyslog") meant = "for syslog give syslog, in lower case";
  if (word == "journal" || word == "journald") meant = "for the journal give - or syslog";
  if (word == "off" || word == "none" || word == "false" || word == "no" || word == "null")
    meant = "to have none, leave it unset";
  if (meant.empty()) return meant;
  return "the audit log is the file " + port::absolute_path(log, unknown) + "; " + meant +
         ", and for that file ./" + log;
}

Result<std::unique_ptr<AuditSink>> open_audit_sink(const AuditOptions& options,
                                                   const std::string& data_dir) {
  const std::optional<std::string> socket = syslog_socket_of(options.log);
  // Make the path absolute, since the program may change its directory later.
  std::error_code unknown;
  const std::string path = port::absolute_path(socket.value_or(options.log), unknown);
  if (unknown)
    return Error(Errc::kConfiguration, "audit.log: the path is empty or cannot be found");
  if (socket) return open_audit_syslog(path);
  if (auto stream = open_audit_stream(options.log); !stream || *stream) return stream;
  const std::optional<std::string> inside = path_in_store(data_dir, path);
  auto file = std::make_unique<AuditFile>(inside.value_or(path), inside ? data_dir : "", options);
  if (!file->open()) return Error(Errc::kConfiguration, "audit.log: " + audit_failure(path));
  return std::unique_ptr<AuditSink>(std::move(file));
}

}  // namespace cairn::kv
