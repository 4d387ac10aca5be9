#include "wal/port/paths.h"

#include <fcntl.h>
#include <io.h>

#include <algorithm>
#include <cerrno>

#include "wal/port/windows/win32.h"

namespace cairn::port {
namespace {

/// Returns the folder at which the path's volume is mounted, or an empty string.
std::wstring volume_of(const std::string& path) {
  const std::wstring whole = long_path(path);
  std::wstring volume(whole.size() + 2, L'\0');
  if (!::GetVolumePathNameW(whole.c_str(), volume.data(), DWORD(volume.size()))) return {};
  volume.resize(volume.find(L'\0'));
  return volume;
}

}  // namespace

std::filesystem::path native_path(const std::string& path) {
  return long_path(path);
}

std::string path_text(const std::filesystem::path& path) {
  std::string text = to_utf8(path.native());
  std::ranges::replace(text, '\\', '/');
  if (text.starts_with("//?/UNC/")) return text.erase(2, 6);
  return text.starts_with("//?/") && text.find(':') == 5 ? text.substr(4) : text;
}

std::string absolute_path(const std::string& path, std::error_code& failure) {
  std::string whole = path_text(native_path(path));
  failure = whole.empty() ? std::make_error_code(std::errc::invalid_argument) : std::error_code();
  return whole;
}

std::string normal_path(const std::string& path) {
  std::error_code unknown;
  const std::string whole = absolute_path(path, unknown);
  return unknown ? path : whole;
}

std::string resolved_path(const std::string& path) {
  return normal_path(path);
}

namespace {

InputFile open_unbuffered(const std::string& path, bool writes) {
  InputFile file(nullptr, std::fclose);
  Handle handle =
      open_handle(long_path(path), writes ? GENERIC_WRITE : GENERIC_READ, OPEN_EXISTING, 0);
  if (!handle) {
    errno = last_errno();
    return file;
  }
  const int descriptor = ::_open_osfhandle(reinterpret_cast<std::intptr_t>(handle.get()),
                                           (writes ? _O_WRONLY : _O_RDONLY) | _O_NOINHERIT);
  if (descriptor < 0) return file;
  (void)handle.release();  // The descriptor owns it now.
  file.reset(::_fdopen(descriptor, writes ? "wb" : "rb"));
  if (file)
    std::setvbuf(file.get(), nullptr, _IONBF, 0);
  else
    ::_close(descriptor);
  return file;
}

}  // namespace

InputFile open_input(const std::string& path) {
  return open_unbuffered(path, false);
}

InputFile open_output_stream(const std::string& path) {
  return open_unbuffered(path, true);
}

std::optional<Volume> look_at_volume(const std::string& directory) {
  std::wstring folder = long_path(directory);
  if (!folder.ends_with(L'\\')) folder += L'\\';
  ULARGE_INTEGER free{}, total{};
  if (!::GetDiskFreeSpaceExW(folder.c_str(), &free, &total, nullptr)) return std::nullopt;
  return Volume{free.QuadPart, total.QuadPart};
}

bool are_on_one_volume(const std::string& a, const std::string& b) {
  const std::wstring volume = volume_of(a);
  return !volume.empty() && ::_wcsicmp(volume.c_str(), volume_of(b).c_str()) == 0;
}

std::optional<std::string> refuse_volume(const std::string& directory) {
  const std::wstring path = long_path(directory);
  if (path.empty()) return "the path of the data directory is not UTF-8";
  const std::string network =
      directory +
      " is on a network drive, which Cairn does not support on Windows: use a local disk";
  if (path.starts_with(LR"(\\?\UNC\)")) return network;
  const std::wstring volume = volume_of(directory);
  if (::GetDriveTypeW(volume.c_str()) == DRIVE_REMOTE) return network;
  const Handle root = open_handle(volume, 0);
  DWORD abilities = 0;
  if (root &&
      ::GetVolumeInformationByHandleW(root.get(), nullptr, 0, nullptr, nullptr, &abilities, nullptr,
                                      0) &&
      (abilities & FILE_PERSISTENT_ACLS) == 0)
    return directory + " is on a volume that cannot keep files private, such as FAT: use NTFS";
  return std::nullopt;
}

}  // namespace cairn::port
