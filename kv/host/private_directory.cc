#include "kv/host/private_directory.h"

#include <sys/stat.h>
#include <unistd.h>

#include <string>

namespace cairn::kv {

void make_directory_private(const Options& options) {
  constexpr mode_t kOthers = S_IRWXG | S_IRWXO;
  const char* const path = options.data_dir.c_str();
  struct stat found {};
  if (::stat(path, &found) != 0 || (found.st_mode & kOthers) == 0) return;
  // A directory of another user, or a shared one such as /tmp, is not ours to lock.
  const bool ours = found.st_uid == ::geteuid() && (found.st_mode & S_ISVTX) == 0;
  const bool closed = ours && ::chmod(path, found.st_mode & ALLPERMS & ~kOthers) == 0;
  if (!options.log) return;
  options.log({closed ? LogLine::Level::kInfo : LogLine::Level::kWarning,
               options.data_dir + (closed ? " was open to other users, and now has mode 0700"
                                          : " is open to other users: give this node a directory "
                                            "of its own, with mode 0700"),
               "data_dir_open", options.node_id});
}

}  // namespace cairn::kv
