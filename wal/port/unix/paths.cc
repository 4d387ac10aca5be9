#include "wal/port/paths.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "wal/port/files.h"

namespace cairn::port {

std::filesystem::path native_path(const std::string& path) {
  return path;
}

std::string path_text(const std::filesystem::path& path) {
  return path.string();
}

std::string absolute_path(const std::string& path, std::error_code& failure) {
  return std::filesystem::absolute(path, failure).string();
}

std::string normal_path(const std::string& path) {
  std::error_code unknown;
  const auto whole = std::filesystem::absolute(path, unknown);
  return unknown ? path : whole.lexically_normal().string();
}

std::string resolved_path(const std::string& path) {
  std::error_code unknown;
  const auto real =
      std::filesystem::weakly_canonical(std::filesystem::absolute(path, unknown), unknown);
  return unknown ? path : (real.has_filename() ? real : real.parent_path()).string();
}

InputFile open_input(const std::string& path) {
  InputFile file(std::fopen(path.c_str(), "re"), std::fclose);
  if (file) std::setvbuf(file.get(), nullptr, _IONBF, 0);
  return file;
}

InputFile open_output_stream(const std::string& path) {
  const int descriptor = ::open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NOCTTY);
  if (descriptor < 0) return {nullptr, std::fclose};
  suppress_sigpipe(descriptor);
  InputFile file(::fdopen(descriptor, "w"), std::fclose);
  file ? std::setvbuf(file.get(), nullptr, _IONBF, 0) : ::close(descriptor);
  return file;
}

std::optional<Volume> look_at_volume(const std::string& directory) {
  struct statvfs now {};
  if (::statvfs(directory.c_str(), &now) != 0) return std::nullopt;
  return Volume{std::uint64_t{now.f_bavail} * now.f_frsize,
                std::uint64_t{now.f_blocks} * now.f_frsize, now.f_favail, now.f_files};
}

bool are_on_one_volume(const std::string& a, const std::string& b) {
  struct stat one {};
  struct stat other {};
  return ::stat(a.c_str(), &one) == 0 && ::stat(b.c_str(), &other) == 0 &&
         one.st_dev == other.st_dev;
}

std::optional<std::string> refuse_volume(const std::string& /*directory*/) {
  return std::nullopt;
}

}  // namespace cairn::port
