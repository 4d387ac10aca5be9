// A whole file, pipe or device, into memory.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

namespace cairn::tools {

/// Nothing: `why` says what is wrong, and with which file. "-" is stdin.
[[nodiscard]] std::optional<std::string> read_file(const std::string& path, std::size_t bytes_max,
                                                   std::string& why);

}  // namespace cairn::tools
