// Every GoogleTest program links this file. It searches each file for tokens and private keys just
// before the program removes or replaces it, and fails the program if it has found one (hazard A4).
// Files that stay are left to tests/process/canaries.py, whose rules these are.
#include "tests/removed_files.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <mutex>
#include <string_view>
#include <utility>

namespace cairn {
namespace {

using namespace std::string_view_literals;

constexpr off_t kPieceBytes = 1 << 20;
constexpr off_t kOverlapBytes = 256;
constexpr std::string_view kHex = "0123456789abcdef";
constexpr std::string_view kBase64 =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// A secret is its beginning, perhaps line breaks, and `length` bytes from `alphabet`.
struct SecretKind {
  std::string_view name, beginning, alphabet = {};
  std::size_t length = 0;
};
constexpr SecretKind kSecretKinds[] = {
    {"a token", "cairn_", kHex, 32},
    {"a private key", "PRIVATE KEY-----", kBase64, 20},
    {"the text of a private key", "MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0w"},
    {"the bytes of a private key", "\x30\x6b\x02\x01\x01\x04\x20"sv},
    {"the bytes of a private key", "\x30\x77\x02\x01\x01\x04\x20"sv}};

std::string_view without_line_breaks(std::string_view text) {
  for (const std::string_view line_break : {" ", "\r", "\n", "\\n", "%0A"})
    if (text.starts_with(line_break)) return without_line_breaks(text.substr(line_break.size()));
  return text;
}

bool has_secret(std::string_view bytes, const SecretKind& kind) {
  const std::string_view beginning = kind.beginning;
  while (const auto* found = static_cast<const char*>(
             ::memmem(bytes.data(), bytes.size(), beginning.data(), beginning.size()))) {
    bytes.remove_prefix(found - bytes.data() + beginning.size());
    const std::string_view rest = without_line_breaks(bytes.substr(0, 64)).substr(0, kind.length);
    if (rest.size() == kind.length && rest.find_first_not_of(kind.alphabet) == rest.npos)
      return true;
  }
  return false;
}

bool is_one_token(std::string_view bytes) {
  return bytes.starts_with("cairn_") &&
         bytes.find_first_not_of(" \r\n", bytes.find_first_not_of(kHex, 6)) == bytes.npos;
}

/// Returns the name of a secret in the file, or nothing. It skips holes, as log segments have them.
std::string_view secret_in(int file, off_t size) {
  std::string piece;
  for (off_t at = 0; (at = ::lseek(file, at, SEEK_DATA)) >= 0;) {
    const off_t length = std::min(kPieceBytes, ::lseek(file, at, SEEK_HOLE) - at);
    if (length <= 0) break;
    piece.resize(length + kOverlapBytes);
    piece.resize(std::max<ssize_t>(::pread(file, piece.data(), piece.size(), at), 0));
    if (size <= 100 && is_one_token(piece)) break;
    for (const SecretKind& kind : kSecretKinds)
      if (has_secret(piece, kind)) return kind.name;
    at += length;
  }
  return {};
}

struct Findings {
  std::mutex mutex;
  std::vector<std::string> lines;
};

Findings& findings() {
  static auto* const kept = new Findings;  // Destructors of static objects remove files too.
  return *kept;
}

void search_file(int directory, const char* path) {
  struct stat status {};
  if (std::string_view(path).ends_with(".key") ||
      ::fstatat(directory, path, &status, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(status.st_mode))
    return;
  const int file = ::openat(directory, path, O_RDONLY | O_CLOEXEC);
  if (file < 0) return;
  const std::string_view secret = secret_in(file, status.st_size);
  ::close(file);
  if (secret.empty()) return;
  const std::lock_guard lock(findings().mutex);
  findings().lines.push_back(std::string(path) + " had " + std::string(secret));
}

class RemovedFilesCheck final : public testing::Environment {
  void TearDown() override {
    for (const std::string& line : take_secrets_of_removed_files()) ADD_FAILURE() << line;
  }
};
[[maybe_unused]] const auto* const kCheck =
    testing::AddGlobalTestEnvironment(new RemovedFilesCheck);

}  // namespace

std::vector<std::string> take_secrets_of_removed_files() {
  const std::lock_guard lock(findings().mutex);
  return std::exchange(findings().lines, {});
}

}  // namespace cairn

// These stand in for the C library's functions, also where libstdc++ or LevelDB call them. A
// test of the simulator has its own, which forbid the calls.
extern "C" {

int unlinkat(int directory, const char* path, int flags) noexcept {
  cairn::search_file(directory, path);
  return static_cast<int>(::syscall(SYS_unlinkat, directory, path, flags));
}

[[gnu::weak]] int unlink(const char* path) noexcept {
  return unlinkat(AT_FDCWD, path, 0);
}

int remove(const char* path) noexcept {
  if (unlink(path) == 0) return 0;
  return errno == EISDIR ? ::rmdir(path) : -1;
}

[[gnu::weak]] int rename(const char* from, const char* to) noexcept {
  cairn::search_file(AT_FDCWD, to);
  return ::renameat(AT_FDCWD, from, AT_FDCWD, to);
}
}
