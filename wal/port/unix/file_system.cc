#include "wal/posix_file_system.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <limits>
#include <memory>
#include <new>
#include <string_view>
#include <utility>

#include "wal/port/files.h"
#include "wal/process.h"

namespace cairn::wal {
namespace {

using boost::system::error_code;

constexpr mode_t kFileMode = 0600;
constexpr mode_t kDirectoryMode = 0700;
/// Uncached bytes are gathered in a buffer of this size. Less than the minimum is not worth a
/// request to the disk of its own.
constexpr std::size_t kDirectBytesMax = 2u << 20;
constexpr std::size_t kDirectBytesMin = 128u << 10;

error_code last_error() noexcept {
  return system_error(errno);
}

/// Offsets and sizes of ours are unsigned, the system's are signed.
bool fits(std::uint64_t offset, std::size_t length) noexcept {
  constexpr auto kMax = static_cast<std::uint64_t>(std::numeric_limits<off_t>::max());
  return offset <= kMax && length <= kMax - offset;
}

/// Repeats a call that a signal interrupted.
template <class Call>
auto uninterrupted(Call call) noexcept -> decltype(call()) {
  for (;;) {
    auto r = call();
    if (r != -1 || errno != EINTR) return r;
  }
}

/// Owns a descriptor. Errors of close() are not looked at: whatever had to be durable was synced.
class Descriptor {
 public:
  explicit Descriptor(int fd) noexcept : fd_(fd) {}
  Descriptor(Descriptor&& o) noexcept : fd_(o.fd_) { o.fd_ = -1; }
  Descriptor& operator=(Descriptor&&) = delete;
  ~Descriptor() {
    if (fd_ >= 0) ::close(fd_);  // never repeated: on Linux the descriptor is gone even on EINTR
  }
  int get() const noexcept { return fd_; }
  bool valid() const noexcept { return fd_ >= 0; }
  void release() noexcept { fd_ = -1; }

 private:
  int fd_;
};

Descriptor open_descriptor(int directory, const char* name, int flags) noexcept {
  const auto open = [&] { return ::openat(directory, name, flags | O_CLOEXEC, kFileMode); };
  Descriptor fd(uninterrupted([&] { return open_above_standard(open); }));
  if (fd.valid()) close_in_children(fd.get());
  // The program's umask may have taken rights that the next open needs.
  struct stat st {};
  if (fd.valid() && (flags & O_CREAT) != 0 && ::fstat(fd.get(), &st) == 0 &&
      (st.st_mode & kFileMode) != kFileMode)
    (void)::fchmod(fd.get(), st.st_mode | kFileMode);
  return fd;
}

/// Reads pieces as if they were joined.
class JoinedPieces {
 public:
  explicit JoinedPieces(std::span<const std::string_view> pieces) noexcept : pieces_(pieces) {
    for (const std::string_view piece : pieces) left_ += piece.size();
  }
  [[nodiscard]] std::size_t left() const noexcept { return left_; }

  /// Fills `out`, which is no larger than left().
  void take(std::span<char> out) noexcept {
    left_ -= out.size();
    while (!out.empty()) {
      if (current_.empty()) {
        current_ = pieces_.front();
        pieces_ = pieces_.subspan(1);
      }
      const std::size_t copied = current_.copy(out.data(), out.size());
      current_.remove_prefix(copied);
      out = out.subspan(copied);
    }
  }

 private:
  std::span<const std::string_view> pieces_;
  std::string_view current_;
  std::size_t left_ = 0;
};

class PosixFile final : public File {
 public:
  explicit PosixFile(Descriptor fd) noexcept : fd_(std::move(fd)) {}

  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> out) const noexcept override {
    if (!fits(offset, out.size())) return system_error(EINVAL);
    std::size_t done = 0;
    while (done < out.size()) {
      const ssize_t n = uninterrupted([&] {
        return ::pread(fd_.get(), out.data() + done, out.size() - done,
                       static_cast<off_t>(offset + done));
      });
      if (n < 0) return last_error();
      if (n == 0) break;
      done += static_cast<std::size_t>(n);
    }
    return done;
  }

  Result<void> write_at(std::uint64_t offset, std::span<const char> bytes) noexcept override {
    if (!fits(offset, bytes.size())) return system_error(EFBIG);
    std::size_t done = 0;
    while (done < bytes.size()) {
      const ssize_t n = uninterrupted([&] {
        return ::pwrite(fd_.get(), bytes.data() + done, bytes.size() - done,
                        static_cast<off_t>(offset + done));
      });
      if (n < 0) return last_error();
      if (n == 0) return system_error(EIO);  // no progress and no reason: not to be looped on
      done += static_cast<std::size_t>(n);
    }
    return {};
  }

  /// Whole pages go past the cache. The partial ones at both ends go through it, so the file gets
  /// no padding and no page is written in both ways.
  Result<void> write_uncached(std::uint64_t offset,
                              std::span<const std::string_view> pieces) noexcept override {
    const auto page = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
    JoinedPieces bytes(pieces);
    if (bytes.left() < kDirectBytesMin || !takes_direct_)
      return File::write_uncached(offset, pieces);
    if (!pages_) pages_.reset(static_cast<char*>(std::aligned_alloc(page, kDirectBytesMax)));
    if (!pages_) return File::write_uncached(offset, pieces);
    while (bytes.left() > 0) {
      const bool direct = offset % page == 0 && bytes.left() >= page;
      const std::size_t size = direct ? std::min(bytes.left(), kDirectBytesMax) / page * page
                                      : std::min<std::size_t>(bytes.left(), page - offset % page);
      const std::span part(pages_.get(), size);
      bytes.take(part);
      auto written = direct ? write_direct(offset, part) : write_at(offset, part);
      if (!written) return written;
      offset += size;
    }
    return {};
  }

  Result<void> allocate(std::uint64_t size) noexcept override {
    if (!fits(size, 0)) return system_error(EFBIG);
    if (uninterrupted([&] { return port::allocate(fd_.get(), static_cast<off_t>(size)); }) != 0)
      return last_error();
    return {};
  }

  Result<void> sync() noexcept override {
    if (uninterrupted([&] { return port::sync_data(fd_.get()); }) != 0) return last_error();
    return {};
  }

  Result<std::uint64_t> size() const noexcept override {
    struct stat st {};
    if (::fstat(fd_.get(), &st) != 0) return last_error();
    return static_cast<std::uint64_t>(st.st_size);
  }

  Result<void> truncate(std::uint64_t size) noexcept override {
    if (!fits(size, 0)) return system_error(EFBIG);
    if (uninterrupted([&] { return ::ftruncate(fd_.get(), static_cast<off_t>(size)); }) != 0) {
      return last_error();
    }
    return {};
  }

 private:
  struct Free {
    void operator()(char* memory) const noexcept { std::free(memory); }
  };

  /// A file system may refuse the flag or the write, and then gets the bytes in the usual way.
  Result<void> write_direct(std::uint64_t offset, std::span<const char> pages) noexcept {
    if (takes_direct_ && port::bypass_cache(fd_.get(), true) == 0) {
      const Result<void> written = write_at(offset, pages);
      if (port::bypass_cache(fd_.get(), false) != 0) return last_error();
      if (written || written.error() != system_error(EINVAL)) return written;
    }
    takes_direct_ = false;
    return write_at(offset, pages);
  }

  Descriptor fd_;
  std::unique_ptr<char, Free> pages_;  // null until write_uncached() needs it
  bool takes_direct_ = true;
};

/// Returns 0 if `path` leads to the open file, EEXIST if it leads to another, and ENOENT if it
/// leads to none. Where that cannot be told, it returns 0.
int compare_with_path(const Descriptor& fd, const std::string& path) noexcept {
  struct stat held {};
  struct stat named {};
  if (::fstat(fd.get(), &held) != 0) return 0;
  if (::stat(path.c_str(), &named) != 0)
    return errno == ENOENT || errno == ENOTDIR || held.st_nlink == 0 ? ENOENT : 0;
  return held.st_nlink != 0 && held.st_ino == named.st_ino && held.st_dev == named.st_dev ? 0
                                                                                          : EEXIST;
}

class PosixLock final : public FileLock {
 public:
  /// `directory` is the lock on the file's directory, or null.
  PosixLock(Descriptor fd, std::string path, std::unique_ptr<FileLock> directory) noexcept
      : directory_(std::move(directory)), fd_(std::move(fd)), path_(std::move(path)) {}
  /// Closing is not enough, because a child that was just forked may still have the descriptor.
  ~PosixLock() override {
    if (::getpid() == owner_) ::flock(fd_.get(), LOCK_UN);
  }
  PosixLock(const PosixLock&) = delete;
  PosixLock& operator=(const PosixLock&) = delete;

  bool in_place() const noexcept override {
    const int difference = compare_with_path(fd_, path_);
    return difference == 0 || (difference == ENOENT && directory_ && directory_->in_place());
  }

 private:
  const std::unique_ptr<FileLock> directory_;
  Descriptor fd_;
  const std::string path_;
  const pid_t owner_ = ::getpid();
};

Result<std::unique_ptr<FileLock>> take_lock(Descriptor fd, const std::string& path,
                                            std::unique_ptr<FileLock> directory) {
  if (!fd.valid()) return last_error();
  if (uninterrupted([&] { return ::flock(fd.get(), LOCK_EX | LOCK_NB); }) != 0) {
    return last_error();  // held: EWOULDBLOCK, which is EAGAIN
  }
  return std::unique_ptr<FileLock>(
      std::make_unique<PosixLock>(std::move(fd), path, std::move(directory)));
}

int open_flags(OpenMode mode) noexcept {
  switch (mode) {
    case OpenMode::kRead:
      return O_RDONLY;
    case OpenMode::kReadWrite:
      return O_RDWR;
    case OpenMode::kCreate:
      return O_RDWR | O_CREAT;
    case OpenMode::kCreateTruncate:
    case OpenMode::kCreateInPlace:
      return O_RDWR | O_CREAT | O_TRUNC;
  }
  return O_RDONLY;
}

/// A directory that is there already is found before mkdir's own error counts: on a read-only or
/// foreign file system that need not be EEXIST.
Result<void> make_directory(int directory, const char* name) noexcept {
  struct stat st {};
  if (::mkdirat(directory, name, kDirectoryMode) == 0) {
    // With a umask such as 0177, the owner could not enter the directory.
    if (::fstatat(directory, name, &st, 0) == 0 && (st.st_mode & kDirectoryMode) != kDirectoryMode)
      (void)::fchmodat(directory, name, st.st_mode | kDirectoryMode, 0);
    return {};
  }
  const int e = errno;
  if (::fstatat(directory, name, &st, 0) == 0) {
    if (S_ISDIR(st.st_mode)) return {};
    return system_error(ENOTDIR);
  }
  // The name is there and leads nowhere: a symbolic link without its target.
  return system_error(e == EEXIST ? ENOENT : e);
}

/// Read-only file systems (squashfs, erofs, ISO images) and some foreign ones (9p, shared folders
/// of virtual machines) have no fsync for directories: EINVAL, or "not supported".
bool cannot_sync_directories(int error) noexcept {
  return error == EINVAL || error == EOPNOTSUPP || error == ENOSYS;
}

/// Gives back the room of a file without a name piece by piece. Where the file system tells the
/// disk what it no longer needs (mount -o discard), 64 MiB at once hold up everybody's syncs for 20
/// ms and more; between two pieces theirs have their turn.
void give_back_room(const Descriptor& fd) noexcept {
  constexpr off_t kStepBytes = 2 << 20;
  struct stat st {};
  if (::fstat(fd.get(), &st) != 0 || st.st_nlink != 0 || st.st_size <= kStepBytes) return;
  // Who still reads it must find all of it. Nobody can open it any more, so the answer stays true.
  if (!port::is_open_only_here(fd.get())) return;
  for (off_t left = st.st_size - kStepBytes; left > 0; left -= kStepBytes)
    if (::ftruncate(fd.get(), left) != 0) return;
}

}  // namespace

/// The arguments for openat() and its like. `name` points into the path that was located.
struct PosixFileSystem::Place {
  int directory = AT_FDCWD;
  const char* name = "";              // An empty one leads nowhere.
  std::shared_ptr<const int> held{};  // keeps `directory` open

  [[nodiscard]] Descriptor open(int flags) const noexcept {
    return open_descriptor(directory, name, flags);
  }
  [[nodiscard]] int stat(struct stat& st, int flags = 0) const noexcept {
    return ::fstatat(directory, name, &st, flags);
  }
};

PosixFileSystem::Place PosixFileSystem::locate(const std::string& path) const noexcept {
  const std::size_t end = pinned_path_.size();
  if (end == 0 || !path.starts_with(pinned_path_) || (path.size() > end && path[end] != '/'))
    return {AT_FDCWD, path.c_str()};
  std::shared_ptr<const int> held = pinned_.lock();
  if (!held) return {};
  const std::size_t name = path.find_first_not_of('/', end);
  return {*held, name == std::string::npos ? "." : path.c_str() + name, held};
}

Result<std::shared_ptr<const void>> PosixFileSystem::pin_directory(const std::string& path) noexcept
    try {
  if (const auto made = create_directories(path); !made) return made.error();
  Descriptor fd = locate(path).open(O_RDONLY | O_DIRECTORY);
  if (!fd.valid()) return last_error();
  const auto held = std::make_shared<std::pair<int, Descriptor>>(fd.get(), std::move(fd));
  pinned_path_ = path.substr(0, path.find_last_not_of('/') + 1);
  pinned_ = std::shared_ptr<const int>(held, &held->first);
  return std::shared_ptr<const void>(held);
} catch (const std::bad_alloc&) {
  return system_error(ENOMEM);
}

Result<std::unique_ptr<File>> PosixFileSystem::open(const std::string& path,
                                                    OpenMode mode) noexcept {
  Descriptor fd = locate(path).open(open_flags(mode));
  if (!fd.valid()) return last_error();
  // Otherwise a file that has all of its room may find none on a full disk.
  if (mode == OpenMode::kCreateInPlace) port::write_in_place(fd.get());
  auto* file = new (std::nothrow) PosixFile(std::move(fd));
  if (file == nullptr) return system_error(ENOMEM);
  return std::unique_ptr<File>(file);
}

Result<void> PosixFileSystem::rename(const std::string& from, const std::string& to,
                                     RenameMode mode) noexcept {
  const Place old = locate(from), next = locate(to);
  if (mode == RenameMode::kNoReplace) {
    if (port::rename_without_replacing(old.directory, old.name, next.directory, next.name) == 0)
      return {};
    if (errno != ENOTSUP) return last_error();
    // Looking first leaves a gap, but the directory's lock keeps other processes out of it.
    struct stat st {};
    if (next.stat(st, AT_SYMLINK_NOFOLLOW) == 0) return system_error(EEXIST);
    if (errno != ENOENT) return last_error();
  }
  if (::renameat(old.directory, old.name, next.directory, next.name) != 0) return last_error();
  return {};
}

Result<void> PosixFileSystem::remove(const std::string& path) noexcept {
  const Place place = locate(path);
  const Descriptor fd = place.open(O_WRONLY | O_NONBLOCK);
  if (::unlinkat(place.directory, place.name, 0) != 0) return last_error();
  if (fd.valid()) give_back_room(fd);
  return {};
}

Result<void> PosixFileSystem::create_directories(const std::string& path) noexcept try {
  const Place place = locate(path);
  std::string whole = place.name;
  if (whole.empty()) return system_error(ENOENT);
  while (whole.size() > 1 && whole.back() == '/') whole.pop_back();
  if (whole == "/") return {};
  for (std::size_t slash = whole.find('/', 1); slash != std::string::npos;
       slash = whole.find('/', slash + 1)) {
    if (auto made = make_directory(place.directory, whole.substr(0, slash).c_str()); !made)
      return made;
  }
  return make_directory(place.directory, whole.c_str());
} catch (const std::bad_alloc&) {
  return system_error(ENOMEM);
}

Result<void> PosixFileSystem::remove_directory(const std::string& path) noexcept {
  const Place place = locate(path);
  if (::unlinkat(place.directory, place.name, AT_REMOVEDIR) != 0) return last_error();
  return {};
}

Result<void> PosixFileSystem::sync_directory(const std::string& path) noexcept {
  const Descriptor fd = locate(path).open(O_RDONLY | O_DIRECTORY);
  if (!fd.valid()) return last_error();
  if (uninterrupted([&] { return port::sync_all(fd.get()); }) == 0) return {};
  if (!cannot_sync_directories(errno)) return last_error();
  // All of it, then; where nothing can be written that is nothing.
  if (uninterrupted([&] { return port::sync_file_system(fd.get()); }) != 0) return last_error();
  return {};
}

Result<std::vector<std::string>> PosixFileSystem::list(const std::string& path) noexcept try {
  struct Closer {
    void operator()(DIR* d) const noexcept { ::closedir(d); }
  };
  Descriptor fd = locate(path).open(O_RDONLY | O_DIRECTORY);
  const std::unique_ptr<DIR, Closer> directory(fd.valid() ? ::fdopendir(fd.get()) : nullptr);
  if (!directory) return last_error();
  fd.release();
  std::vector<std::string> names;
  for (;;) {
    errno = 0;
    const dirent* entry = ::readdir(directory.get());
    if (entry == nullptr) break;
    std::string name = entry->d_name;
    if (name != "." && name != "..") names.push_back(std::move(name));
  }
  if (errno != 0) return last_error();
  std::sort(names.begin(), names.end());
  return names;
} catch (const std::bad_alloc&) {
  return system_error(ENOMEM);
}

Result<bool> PosixFileSystem::exists(const std::string& path) noexcept {
  struct stat st {};
  if (locate(path).stat(st) == 0) return true;
  if (errno == ENOENT || errno == ENOTDIR) return false;
  return {boost::system::in_place_error, last_error()};
}

Result<std::uint64_t> PosixFileSystem::file_size(const std::string& path) noexcept {
  struct stat st {};
  if (locate(path).stat(st) != 0) return last_error();
  return static_cast<std::uint64_t>(st.st_size);
}

Result<std::unique_ptr<FileLock>> PosixFileSystem::lock(const std::string& path) noexcept try {
  std::unique_ptr<FileLock> directory;
  if (path.ends_with("/LOCK")) {
    // Some file systems, such as NFS, cannot lock a directory. There the file alone must do.
    const std::string parent = path.substr(0, path.rfind('/') + 1);
    auto taken = take_lock(locate(parent).open(O_RDONLY | O_DIRECTORY), parent, nullptr);
    if (!taken && taken.error() == system_error(EWOULDBLOCK)) return taken;
    if (taken) directory = std::move(*taken);
  }
  return take_lock(locate(path).open(O_RDWR | O_CREAT), path, std::move(directory));
} catch (const std::bad_alloc&) {
  return system_error(ENOMEM);
}

}  // namespace cairn::wal
