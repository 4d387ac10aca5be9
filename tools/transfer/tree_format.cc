// Reads a folder: the path of each file is a key, and its bytes are the value.
#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "tools/transfer/descriptor.h"
#include "tools/transfer/formats.h"
#include "tools/transfer/synced_folder.h"

namespace cairn::tools::transfer {
namespace {

struct CloseDirectory {
  void operator()(DIR* directory) const { ::closedir(directory); }
};

class TreeReader {
 public:
  TreeReader(Symlinks symlinks, const RecordSink& sink) : symlinks_(symlinks), sink_(sink) {}

  /// `path` is empty for the root, and else ends with a slash.
  void read_folder(int parent, const char* name, const std::string& path) {
    const std::string shown = in_quotes(path.empty() ? name : path);
    const int number = ::openat(parent, name, flags(path.empty()) | O_DIRECTORY);
    if (number < 0) throw_system_failure("cannot open " + shown);
    const std::unique_ptr<DIR, CloseDirectory> folder(::fdopendir(number));
    struct stat status {};
    if (!folder || ::fstat(number, &status) != 0) throw_system_failure("cannot read " + shown);
    const std::pair identity{status.st_dev, status.st_ino};
    if (std::ranges::count(above_, identity) > 0)
      throw BadInput(shown + " leads back to a folder above it; give --symlinks skip");
    above_.push_back(identity);
    for (;;) {
      errno = 0;
      const dirent* const entry = ::readdir(folder.get());
      if (entry == nullptr) break;
      read_entry(number, entry->d_name, path);
    }
    if (errno != 0) throw_system_failure("cannot read " + shown);
    above_.pop_back();
  }

  void report_to(SourceReport& report) const {
    if (skipped_links_ > 0)
      report.warnings.push_back("symbolic links left out: " + std::to_string(skipped_links_));
    if (skipped_manifests_ > 0)
      report.warnings.push_back(std::string(kManifestFile) + " of synced folders left out: " +
                                std::to_string(skipped_manifests_));
    if (skipped_git_) report.warnings.emplace_back(".git is left out");
  }

 private:
  [[nodiscard]] int flags(bool root) const {
    const bool follow = root || symlinks_ == Symlinks::kFollow;
    return O_RDONLY | O_CLOEXEC | O_NONBLOCK | (follow ? 0 : O_NOFOLLOW);
  }

  void read_entry(int folder, const std::string& name, const std::string& path) {
    skipped_git_ = skipped_git_ || name == ".git";
    if (name == "." || name == ".." || name == ".git") return;
    if (name == kManifestFile && !path.empty()) ++skipped_manifests_;
    if (name == kScratchFile || name == kManifestFile) return;
    const std::string shown = in_quotes(path + name);
    struct stat status {};
    const int how = symlinks_ == Symlinks::kFollow ? 0 : AT_SYMLINK_NOFOLLOW;
    if (::fstatat(folder, name.c_str(), &status, how) != 0)
      throw_system_failure("cannot read " + shown);
    if (S_ISDIR(status.st_mode)) return read_folder(folder, name.c_str(), path + name + '/');
    if (S_ISLNK(status.st_mode)) {
      if (symlinks_ == Symlinks::kRefuse)
        throw BadInput(shown + " is a symbolic link; give --symlinks follow or --symlinks skip");
      ++skipped_links_;
      return;
    }
    if (!S_ISREG(status.st_mode)) throw BadInput(shown + " is neither a file nor a folder");
    const Descriptor file(::openat(folder, name.c_str(), flags(false)));
    if (!file.is_open()) throw_system_failure("cannot open " + shown);
    const bool of_the_folder = name == kFolderValueFile && !path.empty();
    sink_({.key = of_the_folder ? path.substr(0, path.size() - 1) : path + name,
           .value = file.read_all(kValueBytesMax, shown)});
  }

  Symlinks symlinks_;
  const RecordSink& sink_;
  std::vector<std::pair<dev_t, ino_t>> above_;
  std::uint64_t skipped_links_ = 0;
  std::uint64_t skipped_manifests_ = 0;  // below the root
  bool skipped_git_ = false;
};

}  // namespace

void read_tree(const std::string& root, Symlinks symlinks, const RecordSink& sink,
               SourceReport& report) {
  TreeReader reader(symlinks, sink);
  reader.read_folder(AT_FDCWD, root.c_str(), "");
  reader.report_to(report);
}

}  // namespace cairn::tools::transfer
