#include "tools/kvctl/file_owner.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <functional>
#include <set>
#include <utility>
#include <vector>

namespace cairn::tools::ctl {
namespace {

/// Gets a path and its descriptor, and returns false if it fails.
using FileVisitor = std::function<bool(const std::string& path, int file)>;

/// Visits this user's files below the directory, and returns false if some may have been missed.
/// It works on descriptors and passes over links, so that the directory's owner cannot lead it to
/// files elsewhere.
bool visit_own_files(int parent, const char* directory, const std::string& path,
                     const FileVisitor& visit) {
  const int opened = ::openat(parent, directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (opened < 0) return false;
  DIR* const list = ::fdopendir(opened);
  if (list == nullptr) {
    ::close(opened);
    return false;
  }
  bool is_complete = true;
  while (const dirent* const entry = ::readdir(list)) {
    const std::string name = entry->d_name, whole = path + "/" + name;
    if (name == "." || name == ".." || name == "lost+found") continue;
    const int file = ::openat(opened, name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct stat about {};
    is_complete &= file >= 0 && ::fstat(file, &about) == 0 && !S_ISLNK(about.st_mode);
    const bool is_directory = S_ISDIR(about.st_mode);
    if (is_directory) is_complete &= visit_own_files(file, ".", whole, visit);
    if (about.st_uid == ::geteuid())
      is_complete &=
          (is_directory || (S_ISREG(about.st_mode) && about.st_nlink == 1)) && visit(whole, file);
    if (file >= 0) ::close(file);
  }
  ::closedir(list);
  return is_complete;
}

/// Remembers whom a directory belongs to, and which files in it were this user's already.
class DirectoryOwner {
 public:
  explicit DirectoryOwner(std::string dir) : dir_(std::move(dir)) {
    existed_ = ::stat(dir_.c_str(), &about_) == 0;
    if (!is_foreign()) return;
    (void)visit_own_files(AT_FDCWD, dir_.c_str(), dir_, [this](const std::string& path, int) {
      return earlier_files_.insert(path).second;
    });
  }

  void hand_over_new_files(bool has_succeeded) const {
    if (!existed_ && has_succeeded && ::geteuid() == 0)
      say("warning: the new directory belongs to root; if kvd runs as another user: chown -R "
          "USER: " +
          dir_);
    const auto hand_over = [this](const std::string& path, int file) {
      return earlier_files_.contains(path) ||
             ::fchownat(file, "", about_.st_uid, about_.st_gid, AT_EMPTY_PATH) == 0;
    };
    if (is_foreign() && !visit_own_files(AT_FDCWD, dir_.c_str(), dir_, hand_over) && has_succeeded)
      say("warning: some files may not belong to the directory's owner; before kvd starts, run "
          "chown -R " +
          std::to_string(about_.st_uid) + ":" + std::to_string(about_.st_gid) + " on " + dir_ +
          " and on the folders that it links to");
  }

 private:
  /// A directory of root that others may write, such as a pod's volume, says nothing of kvd's user.
  [[nodiscard]] bool is_foreign() const {
    return existed_ && about_.st_uid != ::geteuid() && about_.st_uid != 0;
  }

  std::string dir_;
  struct stat about_ {};
  bool existed_ = false;
  std::set<std::string> earlier_files_;
};

}  // namespace

Verb keeping_owner(Verb verb, const std::string& flag) {
  const bool is_list = std::ranges::any_of(verb.settings, [&flag](const Setting& setting) {
    return setting.name == flag && setting.kind == Setting::Kind::kPaths;
  });
  verb.run = [run = std::move(verb.run), flag, is_list](const Context& context) {
    const Settings& settings = context.settings;
    std::vector<DirectoryOwner> owners;
    for (const std::string& dir : is_list ? settings.list(flag) : std::vector{settings.text(flag)})
      if (!dir.empty()) owners.emplace_back(dir);
    const int status = run(context);
    for (const DirectoryOwner& owner : owners) owner.hand_over_new_files(status == kDone);
    return status;
  };
  return verb;
}

}  // namespace cairn::tools::ctl
