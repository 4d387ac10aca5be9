// The start of a program, its standard streams, and its rights.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::tools {

inline constexpr int kStandardError = 2;

/// Returns the arguments of main() without the program's name, in UTF-8.
[[nodiscard]] std::vector<std::string> program_arguments(int argc, char** argv);

/// Call it first in main(). On POSIX it opens /dev/null in place of a standard stream that is
/// closed, since the next file would otherwise get that number, and with it the messages. On
/// Windows it has the streams pass bytes unchanged, and the console show them as UTF-8.
void prepare_standard_streams();

/// Waits for as long as the reader likes. Returns how many bytes were written before an error.
[[nodiscard]] std::size_t write_to_stream(int descriptor, std::string_view text);

/// Keeps this process's memory out of core dumps, wherever the system sends them.
void forbid_core_dumps();

/// Makes room for many descriptors. Call it before the first thread starts.
void grow_descriptor_table(std::size_t file_limit);

/// If another user's file keeps this process from using the directory, returns the end of an error
/// message that names the owner and the repair. Otherwise it returns an empty text.
[[nodiscard]] std::string advice_on_owner(const std::string& data_dir);

}  // namespace cairn::tools
