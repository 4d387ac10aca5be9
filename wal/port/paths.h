// Paths and volumes. Cairn keeps a path as a string of UTF-8, and joins its parts with '/'.
// On Windows, std::filesystem and fopen() would read such a string in the user's code page, and
// refuse more than 260 characters. So a path reaches them only through these functions.
#pragma once

#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <system_error>

namespace cairn::port {

/// Returns the path in the form that std::filesystem needs. On Windows that is \\?\C:\a, which must
/// not be taken apart and joined again: lexically_normal() would make a relative path of it.
[[nodiscard]] std::filesystem::path native_path(const std::string& path);
/// Returns a path of std::filesystem in the form that Cairn keeps.
[[nodiscard]] std::string path_text(const std::filesystem::path& path);
[[nodiscard]] std::string absolute_path(const std::string& path, std::error_code& failure);
/// Returns the absolute path without "." and "..", or `path` itself if that fails.
[[nodiscard]] std::string normal_path(const std::string& path);
/// Does what normal_path() does, and drops a slash at the end. On POSIX it also follows links.
[[nodiscard]] std::string resolved_path(const std::string& path);

using InputFile = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;
/// Opens a file, a pipe or a device for reading bytes, or returns null with errno set. It has no
/// buffer, in which a secret would stay behind, and child processes do not inherit it.
[[nodiscard]] InputFile open_input(const std::string& path);
/// Does the same for writing to a pipe or a device that exists. Only a thread that blocks signals
/// may write to it.
[[nodiscard]] InputFile open_output_stream(const std::string& path);

struct Volume {
  std::uint64_t free_bytes = 0, bytes = 0;
  std::uint64_t free_files = 0, files = 0;  // 0 where their number has no limit
};
[[nodiscard]] std::optional<Volume> look_at_volume(const std::string& directory);
[[nodiscard]] bool are_on_one_volume(const std::string& a, const std::string& b);
/// Says why no store may lie in the directory, which need not exist yet, or returns nothing.
[[nodiscard]] std::optional<std::string> refuse_volume(const std::string& directory);

}  // namespace cairn::port
