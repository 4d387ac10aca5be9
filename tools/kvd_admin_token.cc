#include "tools/kvd_admin_token.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <string_view>
#include <system_error>

namespace cairn::tools {
namespace {

kv::Error cannot_write_token(const std::string& file) {
  return {kv::Errc::kIo, file + ": " + std::generic_category().message(errno)};
}

bool write_token_line(int descriptor, std::string_view token) {
  return ::write(descriptor, token.data(), token.size()) == static_cast<ssize_t>(token.size()) &&
         ::write(descriptor, "\n", 1) == 1 && ::fsync(descriptor) == 0;
}

}  // namespace

// The file is made first, so that a wrong path does not leave a cluster that nobody can enter.
kv::Result<bool> issue_admin_token(kv::Store& store, const std::string& file) {
  if (file.empty() || ::access(file.c_str(), F_OK) == 0) return false;
  std::string draft = file + ".XXXXXX";
  const int descriptor = ::mkostemp(draft.data(), O_CLOEXEC);
  if (descriptor < 0) return cannot_write_token(file);
  const auto state = store.auth({.action = kv::AuthRequest::Action::kRestoreAdmin});
  kv::Result<bool> issued = true;
  if (!state)
    issued = state.error();
  else if (!write_token_line(descriptor, state->secret.reveal()) ||
           std::rename(draft.c_str(), file.c_str()) != 0)
    issued = cannot_write_token(file);
  ::close(descriptor);
  if (!issued) ::unlink(draft.c_str());
  return issued;
}

}  // namespace cairn::tools
