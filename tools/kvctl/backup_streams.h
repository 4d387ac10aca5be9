// The files and pipes that backups are written to and read from.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "tools/lib/output/piecewise_sync.h"
#include "wal/file_system.h"

namespace cairn::tools::ctl {

inline std::string reason(int error) {
  return std::generic_category().message(error);
}

/// Owns a file descriptor, and closes it when it is destroyed.
class Descriptor {
 public:
  explicit Descriptor(int number = -1) : number_(number) {}
  ~Descriptor() { close(); }
  Descriptor(Descriptor&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    close();
    number_ = std::exchange(other.number_, -1);
    return *this;
  }
  void close() {
    if (number_ > STDERR_FILENO) ::close(number_);
    number_ = -1;
  }
  [[nodiscard]] int number() const { return number_; }
  [[nodiscard]] bool open() const { return number_ >= 0; }

 private:
  int number_;
};

/// Writes all of `bytes` to the file descriptor. On failure it returns false, and errno says why.
inline bool write_whole(int file, std::string_view bytes) {
  const std::size_t size = bytes.size();
  while (!bytes.empty()) {
    const ssize_t n = ::write(file, bytes.data(), bytes.size());
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return false;
    bytes.remove_prefix(static_cast<std::size_t>(n));
  }
  return sync_full_piece(file, size);
}

/// Presents a pipe as a file. A pipe cannot seek, so its bytes can be read only once and in order.
class PipeFile final : public wal::File {
 public:
  /// What is read is also written to `copy`, if that is given.
  explicit PipeFile(int file, int copy = -1) : file_(file), copy_(copy) {}

  /// Returns errno if the copy could not be written, and else 0.
  [[nodiscard]] int copy_error() const { return copy_error_; }

  wal::Result<std::size_t> read_at(std::uint64_t offset,
                                   std::span<char> out) const noexcept override {
    if (offset != at_) return wal::system_error(ESPIPE);
    std::size_t got = 0;
    while (got < out.size()) {
      const ssize_t n = ::read(file_, out.data() + got, out.size() - got);
      if (n < 0 && errno == EINTR) continue;
      if (n < 0) return wal::system_error(errno);
      if (n == 0) break;
      got += static_cast<std::size_t>(n);
    }
    if (copy_ >= 0 && !write_whole(copy_, {out.data(), got})) {
      copy_error_ = errno;
      return wal::system_error(copy_error_);
    }
    at_ += got;
    return got;
  }
  wal::Result<void> write_at(std::uint64_t, std::span<const char>) noexcept override {
    return wal::system_error(EBADF);
  }
  wal::Result<void> sync() noexcept override { return wal::system_error(EBADF); }
  wal::Result<std::uint64_t> size() const noexcept override { return wal::system_error(ESPIPE); }
  wal::Result<void> truncate(std::uint64_t) noexcept override { return wal::system_error(EBADF); }

 private:
  const int file_, copy_;
  mutable int copy_error_ = 0;
  mutable std::uint64_t at_ = 0;
};

/// Opens `path` if it is a stream that can be read only once: "-" for stdin, a pipe or a device.
/// Returns nullopt if it is a regular file or a directory, or does not exist.
inline std::optional<Descriptor> open_stream(const std::string& path) {
  if (path == "-") return Descriptor(STDIN_FILENO);
  struct stat there {};
  if (::stat(path.c_str(), &there) != 0 || S_ISREG(there.st_mode) || S_ISDIR(there.st_mode))
    return std::nullopt;
  return Descriptor(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY));
}

inline std::string stream_name(const std::string& path) {
  return path == "-" ? "stdin" : path;
}

}  // namespace cairn::tools::ctl
