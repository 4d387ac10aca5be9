#include "wal/port/windows/win32.h"

#include <array>
#include <cerrno>
#include <cstddef>

namespace cairn::port {
namespace {

/// An access list with one entry, for this process's user. It inherits nothing from the directory.
class OwnerOnly {
 public:
  OwnerOnly() noexcept {
    DWORD size = 0;
    HANDLE token = nullptr;
    if (!::OpenProcessToken(::GetCurrentProcess(), TOKEN_QUERY, &token) ||
        !::GetTokenInformation(Handle(token).get(), TokenUser, user_.data(), kBytes, &size)) {
      error_ = ::GetLastError();
      return;
    }
    const PSID user = reinterpret_cast<TOKEN_USER*>(user_.data())->User.Sid;
    auto* const list = reinterpret_cast<ACL*>(list_.data());
    if (!::InitializeAcl(list, kBytes, ACL_REVISION) ||
        !::AddAccessAllowedAceEx(list, ACL_REVISION, OBJECT_INHERIT_ACE | CONTAINER_INHERIT_ACE,
                                 FILE_ALL_ACCESS, user) ||
        !::InitializeSecurityDescriptor(&descriptor_, SECURITY_DESCRIPTOR_REVISION) ||
        !::SetSecurityDescriptorOwner(&descriptor_, user, FALSE) ||
        !::SetSecurityDescriptorDacl(&descriptor_, TRUE, list, FALSE) ||
        !::SetSecurityDescriptorControl(&descriptor_, SE_DACL_PROTECTED, SE_DACL_PROTECTED))
      error_ = ::GetLastError();
  }

  SECURITY_ATTRIBUTES* attributes() noexcept {
    ::SetLastError(error_);
    return error_ == ERROR_SUCCESS ? &attributes_ : nullptr;
  }

 private:
  static constexpr DWORD kBytes = 64 + SECURITY_MAX_SID_SIZE;

  alignas(TOKEN_USER) std::array<std::byte, kBytes> user_{};
  alignas(DWORD) std::array<std::byte, kBytes> list_{};
  SECURITY_DESCRIPTOR descriptor_{};
  SECURITY_ATTRIBUTES attributes_{sizeof(SECURITY_ATTRIBUTES), &descriptor_, FALSE};
  DWORD error_ = ERROR_SUCCESS;
};

template <class Open>
Handle open_with_retries(Open open) noexcept {
  HANDLE handle = nullptr;
  const bool is_open = retry_while_held([&] { return (handle = open()) != INVALID_HANDLE_VALUE; });
  return Handle(is_open ? handle : nullptr);
}

}  // namespace

int last_errno() noexcept {
  switch (::GetLastError()) {
    case ERROR_FILE_NOT_FOUND:
    case ERROR_PATH_NOT_FOUND:
    case ERROR_INVALID_DRIVE:
    case ERROR_DELETE_PENDING:
      return ENOENT;
    case ERROR_FILE_EXISTS:
    case ERROR_ALREADY_EXISTS:
      return EEXIST;
    case ERROR_ACCESS_DENIED:
      return EACCES;
    case ERROR_SHARING_VIOLATION:
    case ERROR_USER_MAPPED_FILE:
      return EBUSY;
    case ERROR_LOCK_VIOLATION:
      return EAGAIN;
    case ERROR_DISK_FULL:
    case ERROR_HANDLE_DISK_FULL:
    case ERROR_DISK_QUOTA_EXCEEDED:
      return ENOSPC;
    case ERROR_TOO_MANY_OPEN_FILES:
      return EMFILE;
    case ERROR_NOT_ENOUGH_MEMORY:
    case ERROR_OUTOFMEMORY:
    case ERROR_NO_SYSTEM_RESOURCES:
      return ENOMEM;
    case ERROR_DIR_NOT_EMPTY:
      return ENOTEMPTY;
    case ERROR_DIRECTORY:
      return ENOTDIR;
    case ERROR_BROKEN_PIPE:
    case ERROR_NO_DATA:
      return EPIPE;
    case ERROR_WRITE_PROTECT:
      return EROFS;
    case ERROR_NOT_SAME_DEVICE:
      return EXDEV;
    case ERROR_FILENAME_EXCED_RANGE:
      return ENAMETOOLONG;
    case ERROR_INVALID_NAME:
    case ERROR_NEGATIVE_SEEK:
    case ERROR_BAD_PATHNAME:
    case ERROR_INVALID_PARAMETER:
      return EINVAL;
    case ERROR_INVALID_FUNCTION:
    case ERROR_CALL_NOT_IMPLEMENTED:
    case ERROR_NOT_SUPPORTED:
      return ENOTSUP;
    default:
      return EIO;
  }
}

std::wstring to_utf16(std::string_view text) {
  std::wstring out(text.size(), L'\0');
  out.resize(std::size_t(::MultiByteToWideChar(CP_UTF8, MB_ERR_INVALID_CHARS, text.data(),
                                               int(text.size()), out.data(), int(out.size()))));
  return out;
}

std::string to_utf8(std::wstring_view text) {
  std::string out(3 * text.size(), '\0');
  out.resize(std::size_t(::WideCharToMultiByte(CP_UTF8, 0, text.data(), int(text.size()),
                                               out.data(), int(out.size()), nullptr, nullptr)));
  return out;
}

std::wstring long_path(const std::string& path) {
  // "C:" is what remains of "C:/a" for a caller that cuts at the last slash.
  const std::wstring given = to_utf16(path.size() == 2 && path[1] == ':' ? path + '/' : path);
  if (given.empty()) return {};
  std::wstring full(::GetFullPathNameW(given.c_str(), 0, nullptr, nullptr), L'\0');
  const DWORD size = ::GetFullPathNameW(given.c_str(), DWORD(full.size()), full.data(), nullptr);
  full.resize(size < full.size() ? size : 0);
  while (full.ends_with(L'\\') && !full.ends_with(L":\\")) full.pop_back();
  if (full.empty() || full.starts_with(LR"(\\?\)") || full.starts_with(LR"(\\.\)")) return full;
  return full.starts_with(LR"(\\)") ? LR"(\\?\UNC)" + full.substr(1) : LR"(\\?\)" + full;
}

void HandleCloser::operator()(HANDLE handle) const noexcept {
  const DWORD error = ::GetLastError();
  ::CloseHandle(handle);
  ::SetLastError(error);
}

SECURITY_ATTRIBUTES* owner_only() noexcept {
  static OwnerOnly rights;
  return rights.attributes();
}

Handle open_handle(const std::wstring& path, DWORD access, DWORD creation, DWORD flags,
                   DWORD share) noexcept {
  SECURITY_ATTRIBUTES* const rights = creation == OPEN_EXISTING ? nullptr : owner_only();
  if (creation != OPEN_EXISTING && rights == nullptr) return nullptr;
  return open_with_retries(
      [&] { return ::CreateFileW(path.c_str(), access, share, rights, creation, flags, nullptr); });
}

Handle reopen_to_write(HANDLE file) noexcept {
  return open_with_retries([file] { return ::ReOpenFile(file, GENERIC_WRITE, kShareAll, 0); });
}

bool is_at_path(HANDLE file, const std::wstring& path) noexcept {
  const Handle other = open_handle(path, 0);
  if (!other) return last_errno() != ENOENT;
  BY_HANDLE_FILE_INFORMATION held{}, named{};
  return !::GetFileInformationByHandle(file, &held) ||
         !::GetFileInformationByHandle(other.get(), &named) ||
         (held.nFileIndexLow == named.nFileIndexLow &&
          held.nFileIndexHigh == named.nFileIndexHigh &&
          held.dwVolumeSerialNumber == named.dwVolumeSerialNumber);
}

std::optional<std::uint64_t> size_of(HANDLE file) noexcept {
  LARGE_INTEGER size{};
  if (!::GetFileSizeEx(file, &size)) return std::nullopt;
  return static_cast<std::uint64_t>(size.QuadPart);
}

bool set_size(HANDLE file, std::uint64_t size) noexcept {
  FILE_END_OF_FILE_INFO end{};
  end.EndOfFile.QuadPart = static_cast<LONGLONG>(size);
  return retry_while_held(
      [&] { return ::SetFileInformationByHandle(file, FileEndOfFileInfo, &end, sizeof end); });
}

std::size_t write_all(HANDLE file, std::string_view bytes) noexcept {
  std::size_t done = 0;
  for (DWORD written = 0; done < bytes.size(); done += written) {
    const auto size = static_cast<DWORD>(std::min<std::size_t>(bytes.size() - done, 1u << 20));
    if (::WriteFile(file, bytes.data() + done, size, &written, nullptr)) continue;
    errno = last_errno();
    break;
  }
  return done;
}

}  // namespace cairn::port
