// The real disk on Windows. Every handle lets others read, write, rename and remove its file, as
// POSIX does.
#include "wal/posix_file_system.h"

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <memory>
#include <new>
#include <utility>
#include <vector>

#include "wal/port/system.h"
#include "wal/port/windows/win32.h"

namespace cairn::wal {
namespace {

using port::Handle;
using port::long_path;
using port::open_handle;
using port::retry_while_held;

constexpr DWORD kCallBytesMax = 1u << 30;
/// Locks are mandatory, so ours lies where no file has content.
constexpr std::uint64_t kLockedByte = std::uint64_t{1} << 62;
/// The name of a removed file until its last handle is closed, on a volume that cannot unlink.
constexpr std::wstring_view kGonePrefix = L".gone-";

// Not every SDK declares these.
constexpr auto kDispositionEx = static_cast<FILE_INFO_BY_HANDLE_CLASS>(21);
constexpr auto kRenameEx = static_cast<FILE_INFO_BY_HANDLE_CLASS>(22);
constexpr DWORD kDeleteOrReplace = 1, kAsPosix = 2;

boost::system::error_code last_error() noexcept {
  return system_error(port::last_errno());
}

bool is_unsupported() noexcept {
  const int error = port::last_errno();
  return error == EINVAL || error == ENOTSUP;
}

OVERLAPPED place_at(std::uint64_t offset) noexcept {
  OVERLAPPED place{};
  place.Offset = static_cast<DWORD>(offset);
  place.OffsetHigh = static_cast<DWORD>(offset >> 32);
  return place;
}

/// Calls on one handle may overlap, so each thread waits for an event of its own. A destructor that
/// uses a file after the thread's event was closed gets a new one, which is never closed.
HANDLE event_of_this_thread() noexcept {
  thread_local HANDLE event = nullptr;
  struct Closer {
    ~Closer() { ::CloseHandle(std::exchange(event, nullptr)); }
  };
  thread_local const Closer closer;
  if (event == nullptr) event = ::CreateEventW(nullptr, TRUE, FALSE, nullptr);
  return event;
}

/// Its handle is overlapped: on any other, Windows runs one call at a time, so that reads would
/// wait for each other and for a sync.
class WindowsFile final : public File {
 public:
  explicit WindowsFile(Handle handle) noexcept : handle_(std::move(handle)) {}

  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> out) const noexcept override {
    if (offset > kLockedByte) return system_error(EINVAL);
    std::size_t done = 0;
    for (DWORD got = 1; done < out.size() && got > 0; done += got)
      if (!transfer(::ReadFile, offset + done, out.subspan(done), got)) {
        if (::GetLastError() == ERROR_HANDLE_EOF) break;
        return last_error();
      }
    return done;
  }

  Result<void> write_at(std::uint64_t offset, std::span<const char> bytes) noexcept override {
    if (offset > kLockedByte) return system_error(EFBIG);  // The highest offset would append.
    DWORD put = 0;
    for (std::size_t done = 0; done < bytes.size(); done += put) {
      if (!transfer(::WriteFile, offset + done, bytes.subspan(done), put)) return last_error();
      if (put == 0) return system_error(EIO);
    }
    return {};
  }

  Result<void> sync() noexcept override {
    if (::FlushFileBuffers(handle_.get())) return {};
    if (::GetLastError() != ERROR_ACCESS_DENIED) return last_error();
    // A file cannot be flushed through a handle that is only for reading.
    const Handle writer = port::reopen_to_write(handle_.get());
    if (!writer || !::FlushFileBuffers(writer.get())) return last_error();
    return {};
  }

  Result<std::uint64_t> size() const noexcept override {
    if (const auto bytes = port::size_of(handle_.get())) return *bytes;
    return last_error();
  }

  Result<void> truncate(std::uint64_t size) noexcept override {
    if (!port::set_size(handle_.get(), size)) return last_error();
    return {};
  }

 private:
  template <class Call, class Byte>
  bool transfer(Call call, std::uint64_t offset, std::span<Byte> bytes, DWORD& moved) const {
    OVERLAPPED place = place_at(offset);
    place.hEvent = event_of_this_thread();
    if (place.hEvent == nullptr) return false;
    const auto size = static_cast<DWORD>(std::min<std::size_t>(bytes.size(), kCallBytesMax));
    return (call(handle_.get(), bytes.data(), size, nullptr, &place) ||
            ::GetLastError() == ERROR_IO_PENDING) &&
           ::GetOverlappedResult(handle_.get(), &place, &moved, TRUE);
  }

  const Handle handle_;
};

class WindowsLock final : public FileLock {
 public:
  WindowsLock(Handle handle, std::wstring path) noexcept
      : handle_(std::move(handle)), path_(std::move(path)) {}
  ~WindowsLock() override {
    OVERLAPPED place = place_at(kLockedByte);
    ::UnlockFileEx(handle_.get(), 0, 1, 0, &place);
  }

  bool in_place() const noexcept override { return port::is_at_path(handle_.get(), path_); }

 private:
  const Handle handle_;
  const std::wstring path_;
};

/// Asks for a rename by the rules of POSIX first, which replaces a file even while a virus scanner
/// reads it. Only NTFS has that.
bool rename_handle(HANDLE handle, const std::wstring& to, bool replace) {
  const std::size_t name_bytes = to.size() * sizeof(wchar_t);
  std::vector<FILE_RENAME_INFO> room(2 + name_bytes / sizeof(FILE_RENAME_INFO));
  const auto size = static_cast<DWORD>(sizeof(FILE_RENAME_INFO) + name_bytes);
  room[0].FileNameLength = static_cast<DWORD>(name_bytes);
  std::memcpy(reinterpret_cast<char*>(room.data()) + offsetof(FILE_RENAME_INFO, FileName),
              to.c_str(), name_bytes + sizeof(wchar_t));
  if (replace) {
    const DWORD flags = kDeleteOrReplace | kAsPosix;
    std::memcpy(room.data(), &flags, sizeof flags);
    if (::SetFileInformationByHandle(handle, kRenameEx, room.data(), size)) return true;
    if (!is_unsupported()) return false;
  }
  room[0].ReplaceIfExists = replace;
  return ::SetFileInformationByHandle(handle, FileRenameInfo, room.data(), size);
}

/// Makes a name durable through the handle of its file or directory. A file server may refuse to
/// flush a directory, and then no call can. Only backups get there, as a data directory is local.
bool flush_name(HANDLE handle) noexcept {
  if (::FlushFileBuffers(handle)) return true;
  const DWORD error = ::GetLastError();
  FILE_REMOTE_PROTOCOL_INFO remote{};
  if (is_unsupported() &&
      ::GetFileInformationByHandleEx(handle, FileRemoteProtocolInfo, &remote, sizeof remote))
    return true;
  ::SetLastError(error);
  return false;
}

Result<void> make_directory(const std::wstring& path) {
  constexpr std::size_t kRootSize = std::wstring_view(LR"(\\?\C:\)").size();
  if (const DWORD kind = ::GetFileAttributesW(path.c_str()); kind != INVALID_FILE_ATTRIBUTES)
    return (kind & FILE_ATTRIBUTE_DIRECTORY) != 0 ? Result<void>() : system_error(ENOTDIR);
  if (const std::size_t cut = path.rfind(L'\\'); cut != std::wstring::npos && cut >= kRootSize)
    if (auto made = make_directory(path.substr(0, cut)); !made) return made;
  SECURITY_ATTRIBUTES* const rights = port::owner_only();
  if (rights != nullptr &&
      (::CreateDirectoryW(path.c_str(), rights) || ::GetLastError() == ERROR_ALREADY_EXISTS))
    return {};
  return last_error();
}

template <class Work>
auto catching_bad_alloc(Work work) noexcept -> decltype(work()) try {
  return work();
} catch (const std::bad_alloc&) {
  return {boost::system::in_place_error, system_error(ENOMEM)};
}

}  // namespace

Result<std::unique_ptr<File>> PosixFileSystem::open(const std::string& path,
                                                    OpenMode mode) noexcept {
  return catching_bad_alloc([&]() -> Result<std::unique_ptr<File>> {
    const bool must_exist = mode == OpenMode::kRead || mode == OpenMode::kReadWrite;
    Handle handle =
        open_handle(long_path(path), GENERIC_READ | (mode == OpenMode::kRead ? 0 : GENERIC_WRITE),
                    must_exist ? OPEN_EXISTING : OPEN_ALWAYS, FILE_FLAG_OVERLAPPED);
    if (!handle) return last_error();
    std::unique_ptr<File> file = std::make_unique<WindowsFile>(std::move(handle));
    if (!must_exist && mode != OpenMode::kCreate)
      if (const auto emptied = file->truncate(0); !emptied) return emptied.error();
    return file;
  });
}

Result<void> PosixFileSystem::rename(const std::string& from, const std::string& to,
                                     RenameMode mode) noexcept {
  return catching_bad_alloc([&]() -> Result<void> {
    const std::wstring target = long_path(to);
    const Handle handle = open_handle(long_path(from), DELETE | FILE_APPEND_DATA);
    const auto move = [&] {
      return rename_handle(handle.get(), target, mode == RenameMode::kReplace);
    };
    if (!handle || !retry_while_held(move, ERROR_ACCESS_DENIED)) return last_error();
    // Nothing promises that a flush of the directory saves the new name, so the file's is added.
    if (!flush_name(handle.get())) return last_error();
    return {};
  });
}

Result<void> PosixFileSystem::remove(const std::string& path) noexcept {
  return catching_bad_alloc([&]() -> Result<void> {
    const std::wstring name = long_path(path);
    const Handle handle = open_handle(name, DELETE, OPEN_EXISTING, FILE_FLAG_OPEN_REPARSE_POINT);
    if (!handle) return last_error();
    DWORD flags = kDeleteOrReplace | kAsPosix;
    const auto unlink = [&] {
      return ::SetFileInformationByHandle(handle.get(), kDispositionEx, &flags, sizeof flags);
    };
    if (retry_while_held(unlink, ERROR_ACCESS_DENIED)) return {};
    if (!is_unsupported()) return last_error();
    const std::wstring gone = name.substr(0, name.rfind(L'\\') + 1) + std::wstring(kGonePrefix) +
                              std::to_wstring(port::system_random());
    (void)retry_while_held([&] { return rename_handle(handle.get(), gone, false); },
                           ERROR_ACCESS_DENIED);
    FILE_DISPOSITION_INFO at_close{TRUE};
    const auto remove_at_close = [&] {
      return ::SetFileInformationByHandle(handle.get(), FileDispositionInfo, &at_close,
                                          sizeof at_close);
    };
    if (!retry_while_held(remove_at_close, ERROR_ACCESS_DENIED)) return last_error();
    return {};
  });
}

Result<void> PosixFileSystem::create_directories(const std::string& path) noexcept {
  return catching_bad_alloc([&] { return make_directory(long_path(path)); });
}

Result<void> PosixFileSystem::remove_directory(const std::string& path) noexcept {
  return catching_bad_alloc([&]() -> Result<void> {
    const std::wstring name = long_path(path);
    const auto attempt = [&] { return ::RemoveDirectoryW(name.c_str()); };
    if (retry_while_held(attempt)) return {};
    if (::GetLastError() != ERROR_DIR_NOT_EMPTY) return last_error();
    // A removed file stays in its directory, unlisted, for as long as another program holds it.
    if (const auto names = list(path); !names || !names->empty()) return system_error(ENOTEMPTY);
    if (!retry_while_held(attempt, ERROR_DIR_NOT_EMPTY)) return last_error();
    return {};
  });
}

Result<void> PosixFileSystem::sync_directory(const std::string& path) noexcept {
  return catching_bad_alloc([&]() -> Result<void> {
    // A flush needs either right.
    Handle handle = open_handle(long_path(path), FILE_ADD_SUBDIRECTORY);
    if (!handle) handle = open_handle(long_path(path), FILE_ADD_FILE);
    if (!handle || !flush_name(handle.get())) return last_error();
    return {};
  });
}

Result<std::vector<std::string>> PosixFileSystem::list(const std::string& path) noexcept {
  return catching_bad_alloc([&]() -> Result<std::vector<std::string>> {
    std::wstring folder = long_path(path);
    if (folder.empty()) return system_error(ENOENT);
    if (!folder.ends_with(L'\\')) folder += L'\\';
    WIN32_FIND_DATAW entry;
    const HANDLE search = ::FindFirstFileW((folder + L'*').c_str(), &entry);
    std::vector<std::string> names;
    if (search == INVALID_HANDLE_VALUE) {
      if (::GetLastError() == ERROR_FILE_NOT_FOUND) return names;  // an empty drive
      return last_error();
    }
    const std::unique_ptr<void, decltype(&::FindClose)> closer(search, &::FindClose);
    do {
      const std::wstring_view name = entry.cFileName;
      if (name.starts_with(kGonePrefix))
        ::DeleteFileW((folder + entry.cFileName).c_str());  // A power cut may have left it.
      else if (name != L"." && name != L"..")
        names.push_back(port::to_utf8(name));
    } while (::FindNextFileW(search, &entry));
    if (::GetLastError() != ERROR_NO_MORE_FILES) return last_error();
    std::ranges::sort(names);
    return names;
  });
}

Result<bool> PosixFileSystem::exists(const std::string& path) noexcept {
  return catching_bad_alloc([&]() -> Result<bool> {
    if (::GetFileAttributesW(long_path(path).c_str()) != INVALID_FILE_ATTRIBUTES) return true;
    const int error = port::last_errno();
    if (error == ENOENT || error == ENOTDIR) return false;
    return {boost::system::in_place_error, system_error(error)};
  });
}

/// Asks the file itself: what its directory says may be old while it is open.
Result<std::uint64_t> PosixFileSystem::file_size(const std::string& path) noexcept {
  return catching_bad_alloc([&]() -> Result<std::uint64_t> {
    Handle handle = open_handle(long_path(path), FILE_READ_ATTRIBUTES);
    if (!handle) return last_error();
    return WindowsFile(std::move(handle)).size();
  });
}

/// Windows neither moves nor removes a directory whose LOCK is held, so no handle is needed.
Result<std::shared_ptr<const void>> PosixFileSystem::pin_directory(
    const std::string& path) noexcept {
  return FileSystem::pin_directory(path);
}

/// A held file named LOCK cannot be removed, and so neither can its directory.
Result<std::unique_ptr<FileLock>> PosixFileSystem::lock(const std::string& path) noexcept {
  return catching_bad_alloc([&]() -> Result<std::unique_ptr<FileLock>> {
    std::wstring name = long_path(path);
    const DWORD share =
        path.ends_with("/LOCK") ? FILE_SHARE_READ | FILE_SHARE_WRITE : port::kShareAll;
    Handle handle = open_handle(name, GENERIC_READ | GENERIC_WRITE, OPEN_ALWAYS, 0, share);
    OVERLAPPED place = place_at(kLockedByte);
    if (!handle || !::LockFileEx(handle.get(), LOCKFILE_EXCLUSIVE_LOCK | LOCKFILE_FAIL_IMMEDIATELY,
                                 0, 1, 0, &place))
      return last_error();
    return std::unique_ptr<FileLock>(
        std::make_unique<WindowsLock>(std::move(handle), std::move(name)));
  });
}

}  // namespace cairn::wal
