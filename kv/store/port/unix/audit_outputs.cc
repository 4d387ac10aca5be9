#include "kv/store/port/audit_outputs.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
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

/// A path, and a descriptor that is opened again after a failure.
class Output {
 public:
  explicit Output(std::string path) : path_(std::move(path)) {}
  Output(const Output&) = delete;
  Output& operator=(const Output&) = delete;

  [[nodiscard]] std::string failure() const { return audit_failure(path_); }

 protected:
  ~Output() { close(); }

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

class SinkAtPath : public AuditSink, public Output {
 public:
  using Output::Output;

  /// Returns false and sets errno if it fails.
  [[nodiscard]] virtual bool open() = 0;
  std::string reopen() override {
    std::string unsynced = sync();
    return open() ? unsynced : failure();
  }
};

class UnixAppendedFile final : public AppendedFile, private Output {
 public:
  UnixAppendedFile(const std::string& path, const std::string& home) : Output(path), name_(path) {
    const int opened = wal::open_above_standard(
        [&] { return ::open(home.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); });
    if (opened < 0) return;
    wal::close_in_children(opened);
    home_ = opened;
    name_.erase(0, path.find_first_not_of('/', home.size()));
  }
  ~UnixAppendedFile() override {
    if (home_ != AT_FDCWD) ::close(home_);
  }

  std::optional<std::uint64_t> open() override {
    const int flags = O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK | O_NOCTTY;
    const auto open_by_name = [&] { return ::openat(home_, name_.c_str(), flags, 0600); };
    if (!adopt(wal::open_above_standard(open_by_name)) || ::fstat(descriptor(), &file_) != 0)
      return std::nullopt;
    return static_cast<std::uint64_t>(file_.st_size);
  }

  [[nodiscard]] std::optional<std::uint64_t> size_at_path() const override {
    struct stat now {};
    if (::fstatat(home_, name_.c_str(), &now, 0) != 0 || now.st_ino != file_.st_ino ||
        now.st_dev != file_.st_dev)
      return std::nullopt;
    return static_cast<std::uint64_t>(now.st_size);
  }

  [[nodiscard]] bool is_regular() const override { return S_ISREG(file_.st_mode); }

  std::size_t append(std::string_view bytes) override {
    std::size_t done = 0;
    while (done < bytes.size()) {
      const ssize_t written = write_some(bytes.substr(done));
      if (written < 0) break;
      done += static_cast<std::size_t>(written);
    }
    return done;
  }

  bool drop_last(std::size_t bytes) override {
    struct stat now {};
    return ::fstat(descriptor(), &now) == 0 &&
           ::ftruncate(descriptor(), now.st_size - static_cast<off_t>(bytes)) == 0;
  }

  bool sync() override { return port::sync_data(descriptor()) == 0; }

 private:
  int home_ = AT_FDCWD;
  std::string name_;  // the path from `home_` on
  struct stat file_ {};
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

Result<std::unique_ptr<AuditSink>> opened(std::unique_ptr<SinkAtPath> sink) {
  if (!sink->open()) return Error(Errc::kConfiguration, "audit.log: " + sink->failure());
  return std::unique_ptr<AuditSink>(std::move(sink));
}

}  // namespace

std::unique_ptr<AppendedFile> make_appended_file(const std::string& path, const std::string& home) {
  return std::make_unique<UnixAppendedFile>(path, home);
}

Result<std::unique_ptr<AuditSink>> open_audit_stream(const std::string& log) {
  const std::optional<int> stream = standard_stream_of(log);
  if (!stream) return std::unique_ptr<AuditSink>();
  return opened(
      std::make_unique<AuditStream>(*stream == STDOUT_FILENO ? "stdout" : "stderr", *stream));
}

Result<std::unique_ptr<AuditSink>> open_audit_syslog(const std::string& socket) {
  return opened(std::make_unique<AuditSyslog>(socket));
}

std::optional<std::string> refuse_syslog() {
  return std::nullopt;
}

bool is_null_device(const std::string& path) {
  std::error_code unknown;
  return std::filesystem::canonical(path, unknown) == "/dev/null";
}

}  // namespace cairn::kv
