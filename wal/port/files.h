// Calls on files that differ between systems. Those that return an int return 0, or -1 with
// errno set. They take descriptors of POSIX, so Windows has none of these functions.
#pragma once

#include <array>
#include <cerrno>
#include <cstdint>

namespace cairn::port {

/// The errno of a write that exceeds its user's disk quota.
#ifdef _WIN32
inline constexpr int kQuotaExceeded = ENOSPC;
#else
inline constexpr int kQuotaExceeded = EDQUOT;
#endif

/// Makes a file's bytes and its size survive a loss of power.
[[nodiscard]] int sync_data(int file) noexcept;
/// Does what sync_data() does, and covers all metadata of the file or directory.
[[nodiscard]] int sync_all(int file) noexcept;
/// Syncs the whole file system that holds the file.
[[nodiscard]] int sync_file_system(int file) noexcept;

/// Switches whether writes of whole, aligned pages bypass the page cache. Fails where the system or
/// the file system cannot do that.
[[nodiscard]] int bypass_cache(int file, bool bypass) noexcept;
/// Gives the first `size` bytes their disk space without writing them, or fails with ENOTSUP.
[[nodiscard]] int allocate(int file, std::int64_t size) noexcept;
/// Asks a file system that copies on write not to do so for this file, which must still be empty.
void write_in_place(int file) noexcept;
/// Returns true only if it is certain that nobody else has the file open.
[[nodiscard]] bool is_open_only_here(int file) noexcept;

/// Renames a file, or fails with EEXIST if the target is there. It fails with ENOTSUP where the
/// system or the file system cannot check that in the same step.
[[nodiscard]] int rename_without_replacing(int from_directory, const char* from, int to_directory,
                                           const char* to) noexcept;

/// Opens a blocking, close-on-exec pipe.
[[nodiscard]] int open_pipe(std::array<int, 2>& ends) noexcept;
/// Keeps a write to a broken pipe from killing the process, if the writing thread blocks signals.
void suppress_sigpipe(int file) noexcept;

}  // namespace cairn::port
