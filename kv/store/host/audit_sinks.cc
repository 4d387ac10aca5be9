#include "kv/store/host/audit_sinks.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <climits>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <system_error>
#include <utility>

#include "net/port/sockets.h"
#include "wal/port/files.h"
#include "wal/process.h"

namespace cairn::kv {
namespace {

/// A pipe or a socket that takes nothing for this long has failed.
constexpr int kSinkTimeoutMs = 500;

/// The base of all sinks: a path, and a descriptor that is opened again after a failure.
class SinkAtPath : public AuditSink {
 public:
  explicit SinkAtPath(std::string path) : path_(std::move(path)) {}
  ~SinkAtPath() override { close(); }
  SinkAtPath(const SinkAtPath&) = delete;
  SinkAtPath& operator=(const SinkAtPath&) = delete;

  /// Returns false and sets errno if it fails.
  [[nodiscard]] virtual bool open() = 0;
  std::string reopen() override {
    std::string unsynced = sync();
    return open() ? unsynced : failure();
  }
  /// Returns the path with the text of errno.
  [[nodiscard]] std::string failure() const {
    const int error = errno;
    return path_ + ": " + std::generic_category().message(error);
  }

 protected:
  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] int descriptor() const { return descriptor_; }
  bool adopt(int opened) {
    if (opened < 0) return false;
    close();
    descriptor_ = opened;
    wal::close_in_children(opened);
    port::suppress_sigpipe(opened);
    return true;
  }
  void close() {
    const int error = errno;
    if (descriptor_ >= 0) ::close(std::exchange(descriptor_, -1));
    errno = error;
  }
  /// Like write(2), but waits up to kSinkTimeoutMs for the descriptor to become writable.
  [[nodiscard]] ssize_t write_some(std::string_view bytes) const {
    for (;;) {
      const ssize_t written = ::write(descriptor_, bytes.data(), bytes.size());
      if (written >= 0 || (errno != EAGAIN && errno != EINTR)) return written;
      pollfd room{descriptor_, POLLOUT, 0};
      if (::poll(&room, 1, kSinkTimeoutMs) != 0) continue;
      errno = ETIMEDOUT;
      return -1;
    }
  }

 private:
  const std::string path_;
  int descriptor_ = -1;
};

/// A sink that appends to a file. It checks its path before each write, so it follows a file that
/// was moved, removed or truncated without needing reopen().
class AuditFile final : public SinkAtPath {
 public:
  AuditFile(std::string path, const AuditOptions& options)
      : SinkAtPath(std::move(path)),
        bytes_max_(options.file_bytes_max),
        files_kept_(options.files_kept) {}

  bool open() override {
    const int flags = O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK | O_NOCTTY;
    if (!adopt(wal::open_above_standard([&] { return ::open(path().c_str(), flags, 0600); })) ||
        ::fstat(descriptor(), &file_) != 0)
      return false;
    may_end_in_a_line_ = true;
    return true;
  }

  Written write(std::string_view lines) override {
    Written done;
    while (done.bytes < lines.size()) {
      const std::string_view rest = lines.substr(done.bytes);
      if (!follow_path() || !end_torn_line() || !rotate_for(rest.find('\n') + 1))
        return {done.bytes, failure()};
      const Written piece = append(what_fits(rest));
      done = {done.bytes + piece.bytes, piece.error};
      if (!done.error.empty()) break;
    }
    return done;
  }

  std::string sync() override { return flush() ? "" : failure(); }

 private:
  [[nodiscard]] std::uint64_t size() const { return static_cast<std::uint64_t>(file_.st_size); }
  [[nodiscard]] bool is_regular() const { return S_ISREG(file_.st_mode); }
  [[nodiscard]] bool flush() const { return !is_regular() || port::sync_data(descriptor()) == 0; }

  /// Says whether the file may be rotated. A link such as /dev/stdout is never renamed, whatever it
  /// leads to.
  [[nodiscard]] bool rotates() const {
    struct stat named {};
    return bytes_max_ > 0 && ::lstat(path().c_str(), &named) == 0 && S_ISREG(named.st_mode);
  }

  bool follow_path() {
    struct stat now {};
    if (::stat(path().c_str(), &now) == 0 && now.st_ino == file_.st_ino &&
        now.st_dev == file_.st_dev) {
      file_.st_size = now.st_size;
      return true;
    }
    return flush() && open();
  }

  /// Adds a newline after a partial line that a crash has left, so the next line stays intact.
  bool end_torn_line() {
    if (!may_end_in_a_line_ || !is_regular() || size() == 0) {
      may_end_in_a_line_ = false;
      return true;
    }
    char last = '\n';
    if (const int reader = ::open(path().c_str(), O_RDONLY | O_CLOEXEC); reader >= 0) {
      if (::pread(reader, &last, 1, file_.st_size - 1) != 1) last = '\n';
      ::close(reader);
    }
    if (last != '\n' && write_some("\n") != 1) return false;
    if (last != '\n') ++file_.st_size;
    may_end_in_a_line_ = false;
    return true;
  }

  bool rotate_for(std::size_t line_bytes) {
    if (size() == 0 || size() + line_bytes <= bytes_max_ || !rotates()) return true;
    const auto name = [this](std::uint32_t age) {
      return age == 0 ? path() : path() + "." + std::to_string(age);
    };
    // Only the files below the first free name move, so that a rotation which fails halfway and
    // is tried again does not push out one more file each time.
    std::uint32_t free_age = 1;
    while (free_age < files_kept_ && ::access(name(free_age).c_str(), F_OK) == 0) ++free_age;
    if (!flush()) return false;
    for (std::uint32_t age = free_age; age > 0; --age)
      if (std::rename(name(age - 1).c_str(), name(age).c_str()) != 0) return false;
    return open();
  }

  /// Returns the lines that fit into the file, and at least one.
  [[nodiscard]] std::string_view what_fits(std::string_view lines) const {
    if (size() + lines.size() <= bytes_max_ || !rotates()) return lines;
    const std::size_t room = bytes_max_ > size() ? bytes_max_ - size() : 0;
    const std::size_t end = lines.substr(0, room).rfind('\n');
    return lines.substr(0, (end != std::string_view::npos ? end : lines.find('\n')) + 1);
  }

  /// Appends the lines. A line that was written only in part is truncated away, since its rest
  /// might go to another file.
  Written append(std::string_view lines) {
    std::size_t done = 0;
    while (done < lines.size()) {
      const ssize_t written = write_some(lines.substr(done));
      if (written < 0) break;
      done += static_cast<std::size_t>(written);
    }
    if (done == lines.size()) return {done};
    const std::string error = failure();
    const std::size_t whole = lines.substr(0, done).rfind('\n') + 1;
    struct stat now {};
    if (whole < done && is_regular() && ::fstat(descriptor(), &now) == 0 &&
        ::ftruncate(descriptor(), now.st_size - static_cast<off_t>(done - whole)) == 0)
      done = whole;
    return {done, error};
  }

  const std::uint64_t bytes_max_;
  const std::uint32_t files_kept_;
  struct stat file_ {};
  bool may_end_in_a_line_ = false;
};

/// Writes to stdout or stderr as the process got it. Opening the stream by name would fail for a
/// socket, which journald gives, and for a pipe of another user. Others share the stream, so it
/// must stay blocking, and each write holds whole lines that a pipe takes in one piece.
class AuditStream final : public SinkAtPath {
 public:
  AuditStream(std::string name, int stream) : SinkAtPath(std::move(name)), stream_(stream) {}

  bool open() override {
    if (!adopt(::fcntl(stream_, F_DUPFD_CLOEXEC, STDERR_FILENO + 1))) return false;
    if (::fstat(descriptor(), &file_) != 0) return false;
    const bool writable = (::fcntl(descriptor(), F_GETFL) & O_ACCMODE) != O_RDONLY;
    errno = EBADF;
    return writable;
  }

  Written write(std::string_view lines) override {
    std::size_t done = 0;
    while (done < lines.size()) {
      std::string_view piece = lines.substr(done, PIPE_BUF);
      if (const std::size_t end = piece.rfind('\n'); end != std::string_view::npos)
        piece = piece.substr(0, end + 1);
      const ssize_t written = write_when_ready(piece);
      if (written < 0 && errno != EAGAIN && errno != EINTR) return {done, failure()};
      done += static_cast<std::size_t>(std::max<ssize_t>(written, 0));
    }
    return {done};
  }

  std::string sync() override {
    return !S_ISREG(file_.st_mode) || port::sync_data(descriptor()) == 0 ? "" : failure();
  }

 private:
  [[nodiscard]] ssize_t write_when_ready(std::string_view piece) const {
    pollfd room{descriptor(), POLLOUT, 0};
    const int ready = ::poll(&room, 1, kSinkTimeoutMs);
    if (ready == 0) errno = ETIMEDOUT;
    if (ready <= 0) return -1;
    if (!S_ISSOCK(file_.st_mode)) return ::write(descriptor(), piece.data(), piece.size());
    return ::send(descriptor(), piece.data(), piece.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
  }

  const int stream_;
  struct stat file_ {};
};

/// Returns the descriptor if `log` names stdout or stderr, also through links. A regular file that
/// such a stream was redirected to counts only under the stream's own name.
std::optional<int> standard_stream_of(const std::string& log) {
  if (log == "-" || log == "/dev/stdout") return STDOUT_FILENO;
  if (log == "/dev/stderr") return STDERR_FILENO;
  struct stat named {};
  if (::stat(log.c_str(), &named) != 0 || S_ISREG(named.st_mode)) return std::nullopt;
  for (const int stream : {STDOUT_FILENO, STDERR_FILENO}) {
    struct stat own {};
    if (::fstat(stream, &own) == 0 && own.st_dev == named.st_dev && own.st_ino == named.st_ino)
      return stream;
  }
  return std::nullopt;
}

/// Cuts each string of a JSON line to `most` characters. A string that is cut gets its length in
/// NAME_bytes, as in AuditFields::text(). No string of a line contains a quote.
std::string with_texts_cut(std::string_view line, std::size_t most) {
  constexpr std::string_view kOpening = "\":\"";
  std::string out;
  std::size_t copied = 0;
  for (std::size_t at = 0; (at = line.find(kOpening, at)) != std::string_view::npos;) {
    const std::size_t name = line.rfind('"', at - 1), begin = at + kOpening.size();
    const std::string length_name = std::string(line.substr(name, at - name)) + "_bytes\":";
    const std::string_view text = line.substr(begin, line.find('"', begin) - begin);
    at = std::min(begin + text.size() + 1, line.size());
    if (text.size() <= most) continue;
    const std::size_t kept = std::min(most, text.find('%', most - 2));
    out.append(line.substr(copied, begin + kept - copied)) += '"';
    copied = at;
    if (line.substr(at).starts_with(',' + length_name)) continue;
    const auto escapes = static_cast<std::size_t>(std::ranges::count(text, '%'));
    out.append(1, ',').append(length_name).append(std::to_string(text.size() - 2 * escapes));
  }
  return out.append(line.substr(copied));
}

/// A sink for syslog. It sends the messages itself, because syslog(3) reports no failure and its
/// settings belong to the embedding program.
class AuditSyslog final : public SinkAtPath {
 public:
  using SinkAtPath::SinkAtPath;

  bool open() override {
    sent_ = 0;
    return connect(SOCK_DGRAM) || (errno == EPROTOTYPE && connect(SOCK_STREAM));
  }

  Written write(std::string_view lines) override {
    std::size_t done = 0;
    while (done < lines.size()) {
      const std::size_t end = lines.find('\n', done);
      compose(lines.substr(done, end - done));
      if (!send()) return {done, failure()};
      done = end + 1;
    }
    return {done};
  }

  std::string sync() override { return {}; }

 private:
  static constexpr std::size_t kMessageBytesMax = 16u << 10;

  bool connect(int kind) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    errno = ENAMETOOLONG;
    if (path().size() >= sizeof address.sun_path) return false;
    path().copy(address.sun_path, path().size());
    is_stream_ = kind == SOCK_STREAM;
    if (adopt(wal::open_above_standard([&] { return port::open_socket(AF_UNIX, kind); })) &&
        ::connect(descriptor(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0)
      return true;
    close();
    return false;
  }

  /// Builds the message, and shortens its strings if it is too long. A daemon would cut a long
  /// message anywhere, which would lose its result and spoil its JSON.
  void compose(std::string_view line) {
    constexpr std::size_t kStep = 256;
    message_.assign(head_).append(line);
    for (std::size_t most = kMessageBytesMax / 2; message_.size() >= kMessageBytesMax && most > 0;
         most -= kStep)
      message_.assign(head_).append(with_texts_cut(line, most));
    message_ += '\n';
  }

  /// Sends the message, and reconnects once if that fails: a restarted daemon has a new socket.
  bool send() {
    if (descriptor() >= 0 && send_rest()) return true;
    if (descriptor() >= 0 && errno == ETIMEDOUT) return false;
    return open() && send_rest();
  }

  /// Sends what is left of the message. Only a stream socket needs the line end. It may take a
  /// part, and then gets the rest at the next try.
  bool send_rest() {
    const std::string_view whole(message_.data(), message_.size() - (is_stream_ ? 0 : 1));
    while (sent_ < whole.size()) {
      const ssize_t written = write_some(whole.substr(sent_));
      if (written < 0) return false;
      sent_ += static_cast<std::size_t>(written);
    }
    sent_ = 0;
    return true;
  }

  /// Priority 86 means facility authpriv and severity info. The daemon adds time and host.
  const std::string head_ = "<86>cairn[" + std::to_string(::getpid()) + "]: ";
  std::string message_;
  std::size_t sent_ = 0;  // bytes of message_ sent on this connection
  bool is_stream_ = false;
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
  if (std::filesystem::canonical(log, unknown) == "/dev/null")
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
  return "the audit log is the file " + std::filesystem::absolute(log, unknown).string() + "; " +
         meant + ", and for that file ./" + log;
}

Result<std::unique_ptr<AuditSink>> open_audit_sink(const AuditOptions& options) {
  const std::optional<std::string> socket = syslog_socket_of(options.log);
  // Make the path absolute, since the program may change its directory later.
  std::error_code unknown;
  const std::string path = std::filesystem::absolute(socket.value_or(options.log), unknown);
  if (unknown)
    return Error(Errc::kConfiguration, "audit.log: the path is empty or cannot be found");
  std::unique_ptr<SinkAtPath> sink;
  if (socket)
    sink = std::make_unique<AuditSyslog>(path);
  else if (const std::optional<int> stream = standard_stream_of(options.log))
    sink = std::make_unique<AuditStream>(*stream == STDOUT_FILENO ? "stdout" : "stderr", *stream);
  else
    sink = std::make_unique<AuditFile>(path, options);
  if (!sink->open()) return Error(Errc::kConfiguration, "audit.log: " + sink->failure());
  return std::unique_ptr<AuditSink>(std::move(sink));
}

}  // namespace cairn::kv
