#include "tools/lib/text/read_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include "tools/lib/text/units.h"

namespace cairn::tools {

std::optional<std::string> read_file(const std::string& path, std::size_t bytes_max,
                                     std::string& why) {
  const bool from_stdin = path == "-";
  const auto refuse = [&](const std::string& what) {
    why = "cannot read " + (from_stdin ? "stdin" : path) + ": " + what;
    return std::nullopt;
  };
  const int file = from_stdin ? STDIN_FILENO : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return refuse(std::generic_category().message(errno));
  std::string bytes;
  int error = 0;
  for (ssize_t n = 1; n != 0 && error == 0 && bytes.size() <= bytes_max;) {
    constexpr std::size_t kPiece = 64u << 10;
    const std::size_t before = bytes.size();
    bytes.resize(before + kPiece);
    n = ::read(file, bytes.data() + before, kPiece);
    if (n < 0 && errno != EINTR) error = errno;
    bytes.resize(before + (n > 0 ? static_cast<std::size_t>(n) : 0));
  }
  if (!from_stdin) ::close(file);
  if (error != 0) return refuse(std::generic_category().message(error));
  if (bytes.size() > bytes_max) return refuse("it has more than " + format_bytes(bytes_max));
  return bytes;
}

}  // namespace cairn::tools
