#include "tools/transfer/synced_folder.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <system_error>

#include "tools/lib/console.h"
#include "tools/transfer/record.h"

namespace cairn::tools::transfer {
namespace {

constexpr std::size_t kFileNameBytesMax = 255;
constexpr std::size_t kFolderDepthMax = 64;
constexpr int kNoLinks = O_CLOEXEC | O_NOFOLLOW;

Descriptor open_subfolder(int parent, const std::string& name) {
  return Descriptor(::openat(parent, name.c_str(), O_RDONLY | O_DIRECTORY | kNoLinks));
}

/// Returns the mode of the entry itself, or 0 if there is none.
mode_t mode_of_entry(int folder, const char* name) {
  struct stat status {};
  return ::fstatat(folder, name, &status, AT_SYMLINK_NOFOLLOW) == 0 ? status.st_mode : 0;
}

std::string first_parts(const std::vector<std::string>& parts, std::size_t count) {
  std::string path = parts[0];
  for (std::size_t i = 1; i < count; ++i) path.append(1, '/').append(parts[i]);
  return path;
}

}  // namespace

std::vector<std::string> safe_path_parts(std::string_view path) {
  std::vector<std::string> parts;
  for (;;) {
    const std::string_view part = path.substr(0, path.find('/'));
    if (part.empty() || part == "." || part == ".." || part.starts_with(".cairn-") ||
        part.size() > kFileNameBytesMax || part.find('\0') != std::string_view::npos ||
        parts.size() == kFolderDepthMax)
      return {};
    parts.emplace_back(part);
    if (part.size() == path.size()) return parts;
    path.remove_prefix(part.size() + 1);
  }
}

SyncedFolder::SyncedFolder(const std::string& path, const std::string& prefix)
    : root_path_(path), hidden_prefix_(prefix.substr(0, prefix.rfind('/') + 1)) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  if (error) throw Failure("cannot create " + in_quotes(path) + ": " + error.message());
  root_ = Descriptor(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!root_.is_open()) throw_system_failure("cannot open " + in_quotes(path));
  if (::flock(root_.number(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    throw Failure("another kvctl keeps " + in_quotes(path) + " in step; give each its own folder");
  const Descriptor manifest(
      ::openat(root_.number(), kManifestFile, O_RDONLY | O_NONBLOCK | kNoLinks));
  if (!manifest.is_open() && errno != ENOENT)
    throw_system_failure("cannot open " + shown(kManifestFile));
  const std::string paths =
      manifest.is_open() ? manifest.read_all(SIZE_MAX, shown(kManifestFile)) : "";
  // A last entry without its end was being written in a crash, before its file.
  for (std::size_t at = 0, end = paths.find('\0'); end != std::string::npos;
       at = end + 1, end = paths.find('\0', at)) {
    if (paths[at] == '/')
      listed_.erase(paths.substr(at + 1, end - at - 1));
    else
      listed_[paths.substr(at, end - at)] = false;
  }
  rewrite_manifest();
}

std::string SyncedFolder::shown(const std::string& path) const {
  return in_quotes(root_path_ + '/' + path);
}

void SyncedFolder::begin_listing() {
  for (auto& [path, listed] : listed_) listed = false;
}

std::vector<std::string> SyncedFolder::unlisted_keys() const {
  std::vector<std::string> keys;
  for (const auto& [path, listed] : listed_)
    if (!listed) keys.push_back(hidden_prefix_ + path);
  return keys;
}

bool SyncedFolder::put(const std::string& key, std::string_view value) {
  const std::string path = key.substr(std::min(key.size(), hidden_prefix_.size()));
  const std::vector<std::string> parts = safe_path_parts(path);
  if (parts.empty()) {
    say("warning: the key " + in_quotes(key) + " cannot be a path, and gets no file");
    return false;
  }
  const std::vector<Descriptor> folders = open_folders(parts, true);
  if (folders.size() < parts.size()) {
    say("warning: the key " + in_quotes(key) + " gets no file, because " +
        shown(first_parts(parts, folders.size())) + " is not a folder");
    return false;
  }
  if (listed_.insert_or_assign(path, true).second) add_to_manifest(path);
  const Descriptor own_folder = open_subfolder(folders.back().number(), parts.back());
  if (own_folder.is_open()) return replace_file(own_folder.number(), kFolderValueFile, value, path);
  return replace_file(folders.back().number(), parts.back().c_str(), value, path);
}

bool SyncedFolder::remove(const std::string& key) {
  const std::string path = key.substr(std::min(key.size(), hidden_prefix_.size()));
  const bool had_file = listed_.contains(path);
  remove_file(path);
  return had_file;
}

std::vector<Descriptor> SyncedFolder::open_folders(const std::vector<std::string>& parts,
                                                   bool create) {
  std::vector<Descriptor> folders;
  folders.push_back(open_subfolder(root_.number(), "."));
  while (folders.back().is_open() && folders.size() < parts.size()) {
    const int parent = folders.back().number();
    const std::string& name = parts[folders.size() - 1];
    const std::string path = first_parts(parts, folders.size());
    const mode_t mode = mode_of_entry(parent, name.c_str());
    if (create && mode == 0) {
      if (::mkdirat(parent, name.c_str(), 0777) != 0)
        throw_system_failure("cannot create " + shown(path));
    } else if (create && S_ISREG(mode) && listed_.contains(path)) {
      turn_file_into_folder(parent, name, path);
    } else if (!S_ISDIR(mode)) {
      return folders;
    }
    folders.push_back(open_subfolder(parent, name));
  }
  if (!folders.back().is_open())
    throw_system_failure("cannot open a folder above " + shown(first_parts(parts, parts.size())));
  return folders;
}

void SyncedFolder::turn_file_into_folder(int parent, const std::string& name,
                                         const std::string& path) {
  if (::renameat(parent, name.c_str(), root_.number(), kScratchFile) != 0 ||
      ::mkdirat(parent, name.c_str(), 0777) != 0 ||
      ::renameat(root_.number(), kScratchFile, open_subfolder(parent, name).number(),
                 kFolderValueFile) != 0)
    throw_system_failure("cannot make a folder of " + shown(path));
}

bool SyncedFolder::tidy_folder(int parent, const std::string& name, const std::string& path) {
  if (::unlinkat(parent, name.c_str(), AT_REMOVEDIR) == 0) return true;
  const auto below = listed_.lower_bound(path + '/');
  if (!listed_.contains(path) || (below != listed_.end() && below->first.starts_with(path + '/')))
    return false;
  const Descriptor folder = open_subfolder(parent, name);
  if (::renameat(folder.number(), kFolderValueFile, root_.number(), kScratchFile) != 0)
    return false;
  // The folder stays if somebody else has put a file into it.
  const bool emptied = ::unlinkat(parent, name.c_str(), AT_REMOVEDIR) == 0;
  if (::renameat(root_.number(), kScratchFile, emptied ? parent : folder.number(),
                 emptied ? name.c_str() : kFolderValueFile) != 0)
    throw_system_failure("cannot write " + shown(path));
  return false;
}

void SyncedFolder::remove_file(const std::string& path) {
  const std::vector<std::string> parts = safe_path_parts(path);
  if (listed_.erase(path) == 0 || parts.empty()) return;
  const std::vector<Descriptor> folders = open_folders(parts, false);
  if (folders.size() == parts.size()) {
    const Descriptor own_folder = open_subfolder(folders.back().number(), parts.back());
    const int result = own_folder.is_open()
                           ? ::unlinkat(own_folder.number(), kFolderValueFile, 0)
                           : ::unlinkat(folders.back().number(), parts.back().c_str(), 0);
    if (result != 0 && errno != ENOENT) throw_system_failure("cannot remove " + shown(path));
    std::size_t depth = parts.size() - (own_folder.is_open() ? 0 : 1);
    while (depth > 0 &&
           tidy_folder(folders[depth - 1].number(), parts[depth - 1], first_parts(parts, depth)))
      --depth;
  }
  add_to_manifest('/' + path);
}

bool SyncedFolder::replace_file(int folder, const char* name, std::string_view content,
                                const std::string& path) {
  const mode_t mode = mode_of_entry(folder, name);
  if (S_ISREG(mode)) {
    // A file that is right already stays untouched, so that nobody reloads it after a restart.
    const Descriptor old(::openat(folder, name, O_RDONLY | O_NONBLOCK | kNoLinks));
    if (old.is_open() && old.read_all(content.size(), shown(path)) == content) return false;
  }
  ::unlinkat(root_.number(), kScratchFile, 0);
  const Descriptor fresh(::openat(root_.number(), kScratchFile,
                                  O_WRONLY | O_CREAT | O_EXCL | kNoLinks,
                                  S_ISREG(mode) ? 0600 : 0666));
  if (!fresh.is_open()) throw_system_failure("cannot write " + shown(path));
  fresh.write_all(content, shown(path));
  if ((S_ISREG(mode) && ::fchmod(fresh.number(), mode & 0777) != 0) ||
      ::fdatasync(fresh.number()) != 0 ||
      ::renameat(root_.number(), kScratchFile, folder, name) != 0)
    throw_system_failure("cannot write " + shown(path));
  return true;
}

void SyncedFolder::add_to_manifest(const std::string& entry) {
  constexpr std::size_t kSpareEntries = 1000;
  if (++manifest_entries_ > 2 * listed_.size() + kSpareEntries) return rewrite_manifest();
  manifest_.write_all(entry + '\0', shown(kManifestFile));
}

void SyncedFolder::rewrite_manifest() {
  std::string paths;
  for (const auto& [path, listed] : listed_) paths.append(path) += '\0';
  replace_file(root_.number(), kManifestFile, paths, kManifestFile);
  manifest_ = Descriptor(::openat(root_.number(), kManifestFile, O_WRONLY | O_APPEND | kNoLinks));
  if (!manifest_.is_open()) throw_system_failure("cannot open " + shown(kManifestFile));
  manifest_entries_ = listed_.size();
}

}  // namespace cairn::tools::transfer
