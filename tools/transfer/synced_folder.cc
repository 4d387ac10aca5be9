#include "tools/transfer/synced_folder.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>

#include "tools/lib/output/console.h"
#include "tools/transfer/record.h"
#include "wal/posix_file_system.h"

namespace cairn::tools::transfer {
namespace {

constexpr std::size_t kFileNameBytesMax = 255;
constexpr std::size_t kFolderDepthMax = 64;
constexpr int kNoLinks = O_CLOEXEC | O_NOFOLLOW;
constexpr std::string_view kSourceEntry = "//source ", kOwedEntry = "//owed ",
                           kPaidEntry = "//paid ";

Descriptor open_subfolder(int parent, const std::string& name) {
  return Descriptor(::openat(parent, name.c_str(), O_RDONLY | O_DIRECTORY | kNoLinks));
}

/// Returns the mode of the entry itself, or 0 if there is none.
mode_t mode_of_entry(int folder, const char* name) {
  struct stat status {};
  return ::fstatat(folder, name, &status, AT_SYMLINK_NOFOLLOW) == 0 ? status.st_mode : 0;
}

Descriptor open_regular_file(int folder, const char* name) {
  if (!S_ISREG(mode_of_entry(folder, name))) return Descriptor();
  return Descriptor(::openat(folder, name, O_RDONLY | O_NONBLOCK | kNoLinks));
}

/// Gives `fresh` the owner, the group, the ACL and the SELinux label of the file that it replaces.
/// Returns false if this user may not.
bool copy_access(const struct stat& status, const Descriptor& old, const Descriptor& fresh) {
  bool kept = ::fchown(fresh.number(), static_cast<uid_t>(-1), status.st_gid) == 0;
  constexpr const char* kAcl = "system.posix_acl_access";
  constexpr std::size_t kAttributeBytesMax = 64u << 10;
  if (old.is_open()) ::fremovexattr(fresh.number(), kAcl);  // which the folder may have given it
  std::string value(kAttributeBytesMax, '\0');
  for (const char* name : {kAcl, "security.selinux"}) {
    const ssize_t size = ::fgetxattr(old.number(), name, value.data(), value.size());
    if (size > 0 &&
        ::fsetxattr(fresh.number(), name, value.data(), static_cast<std::size_t>(size), 0) != 0)
      kept = kept && errno == ENOTSUP;
  }
  if (::fchmod(fresh.number(), status.st_mode & 0777) != 0) return false;
  // The owner comes last, because the rest needs the file to be ours.
  return ::fchown(fresh.number(), status.st_uid, static_cast<gid_t>(-1)) == 0 && kept;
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
        part.size() > kFileNameBytesMax || part.contains('\0') || parts.size() == kFolderDepthMax)
      return {};
    parts.emplace_back(part);
    if (part.size() == path.size()) return parts;
    path.remove_prefix(part.size() + 1);
  }
}

SyncedFolder::SyncedFolder(const std::string& path, const std::string& prefix, bool runs_commands)
    : root_path_(path),
      hidden_prefix_(prefix.substr(0, prefix.rfind('/') + 1)),
      runs_commands_(runs_commands) {
  if (const auto made = wal::PosixFileSystem().create_directories(path); !made)
    throw Failure("cannot create " + in_quotes(path) + ": " + made.error().message());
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
       at = end + 1, end = paths.find('\0', at))
    read_manifest_entry(std::string_view(paths).substr(at, end - at));
  rewrite_manifest();
}

void SyncedFolder::read_manifest_entry(std::string_view entry) {
  if (entry.starts_with(kSourceEntry))
    source_ = entry.substr(kSourceEntry.size());
  else if (entry.starts_with(kOwedEntry))
    owed_.emplace(entry.substr(kOwedEntry.size()));
  else if (entry.starts_with(kPaidEntry))
    owed_.erase(std::string(entry.substr(kPaidEntry.size())));
  else if (entry.starts_with('/'))
    listed_.erase(std::string(entry.substr(1)));
  else
    listed_[std::string(entry)] = false;
}

void SyncedFolder::check_path() const {
  struct stat named {};
  struct stat opened {};
  if (::stat(root_path_.c_str(), &named) != 0 || ::fstat(root_.number(), &opened) != 0 ||
      named.st_dev != opened.st_dev || named.st_ino != opened.st_ino)
    throw Failure(in_quotes(root_path_) +
                  " was moved, removed or replaced; start kvctl again to follow that path");
}

void SyncedFolder::set_source(const std::string& source) {
  source_ = source;
  rewrite_manifest();
}

std::string SyncedFolder::path_of(const std::string& key) const {
  return key.substr(std::min(key.size(), hidden_prefix_.size()));
}

bool SyncedFolder::has_file(const std::string& key) const {
  return listed_.contains(path_of(key));
}

bool SyncedFolder::has_files_below(const std::string& path) const {
  const auto below = listed_.lower_bound(path + '/');
  return below != listed_.end() && below->first.starts_with(path + '/');
}

SyncedFolder::Presence SyncedFolder::presence() const {
  Presence found;
  for (const auto& [path, listed] : listed_) {
    if (mode_of_entry(root_.number(), path.c_str()) == 0) continue;
    ++found.files;
    if (!listed) ++found.unlisted;
  }
  return found;
}

std::optional<std::string> SyncedFolder::content(const std::string& key) {
  const std::vector<std::string> parts = safe_path_parts(path_of(key));
  if (parts.empty()) return std::nullopt;
  const std::vector<Descriptor> folders = open_folders(parts, false);
  if (folders.size() < parts.size()) return std::nullopt;
  const Descriptor own_folder = open_subfolder(folders.back().number(), parts.back());
  const Descriptor file = own_folder.is_open()
                              ? open_regular_file(own_folder.number(), kFolderValueFile)
                              : open_regular_file(folders.back().number(), parts.back().c_str());
  if (!file.is_open()) return std::nullopt;
  return file.read_all(kValueBytesMax, shown(path_of(key)));
}

bool SyncedFolder::owes_command(const std::string& key) const {
  return runs_commands_ && owed_.contains(path_of(key));
}

std::vector<std::string> SyncedFolder::keys_owed_a_command() const {
  std::vector<std::string> keys;
  if (!runs_commands_) return keys;
  for (const std::string& path : owed_) keys.push_back(hidden_prefix_ + path);
  return keys;
}

void SyncedFolder::owe_command(const std::string& path) {
  if (runs_commands_ && owed_.insert(path).second) add_to_manifest(std::string(kOwedEntry) + path);
}

void SyncedFolder::settle_command(const std::string& key) {
  if (owed_.erase(path_of(key)) > 0) add_to_manifest(std::string(kPaidEntry) + path_of(key));
}

std::string SyncedFolder::shown(const std::string& path) const {
  return in_quotes(root_path_ + '/' + path);
}

void SyncedFolder::begin_listing() {
  for (auto& [path, listed] : listed_) listed = false;
  lacks_.clear();
}

void SyncedFolder::note_listed(const std::string& key, bool present) {
  if (const auto file = listed_.find(path_of(key)); file != listed_.end()) file->second = present;
}

std::size_t SyncedFolder::keys_with(Lack lack) const {
  return static_cast<std::size_t>(
      std::ranges::count_if(lacks_, [lack](const auto& entry) { return entry.second == lack; }));
}

std::vector<std::string> SyncedFolder::unlisted_keys() const {
  std::vector<std::string> keys;
  for (const auto& [path, listed] : listed_)
    if (!listed) keys.push_back(hidden_prefix_ + path);
  return keys;
}

void SyncedFolder::put(const std::string& key, std::string_view value) {
  const std::string path = path_of(key);
  const std::vector<std::string> parts = safe_path_parts(path);
  if (parts.empty()) {
    say("warning: the key " + in_quotes(key) + " cannot be a path, and gets no file");
    lacks_[path] = Lack::kNoPath;
    return;
  }
  const std::vector<Descriptor> folders = open_folders(parts, true);
  if (folders.size() < parts.size()) {
    say("warning: the key " + in_quotes(key) + " gets no file, because " +
        shown(first_parts(parts, folders.size())) + " is not a folder");
    lacks_[path] = Lack::kPathTaken;
    return;
  }
  const Descriptor own_folder = open_subfolder(folders.back().number(), parts.back());
  const int folder = (own_folder.is_open() ? own_folder : folders.back()).number();
  const char* const name = own_folder.is_open() ? kFolderValueFile : parts.back().c_str();
  const Descriptor old = open_regular_file(folder, name);
  const bool is_right = old.is_open() && old.read_all(value.size(), shown(path)) == value;
  if (!is_right && !listed_.contains(path) && mode_of_entry(folder, name) != 0) {
    say("warning: kvctl has not written " + shown(path) + ", and does not replace it by the key " +
        in_quotes(key));
    lacks_[path] = Lack::kForeignFile;
    return;
  }
  if (listed_.insert_or_assign(path, true).second) add_to_manifest(path);
  // The folders above it now hold a key's file, so they stand in nobody's way.
  for (std::size_t depth = 1; depth <= parts.size(); ++depth)
    lacks_.erase(first_parts(parts, depth));
  if (own_folder.is_open() && !has_files_below(path)) {
    say("warning: " + shown(path) + " is a folder, so the value of the key " + in_quotes(key) +
        " goes to the file " + kFolderValueFile + " in it");
    lacks_[path] = Lack::kPathTaken;
  }
  if (is_right) return;
  owe_command(path);
  replace_file(folder, name, value, path);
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
  if (!listed_.contains(path) || has_files_below(path)) return false;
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

void SyncedFolder::remove(const std::string& key) {
  const std::string path = path_of(key);
  const std::vector<std::string> parts = safe_path_parts(path);
  lacks_.erase(path);
  if (!parts.empty() && listed_.contains(path)) owe_command(path);
  if (listed_.erase(path) == 0 || parts.empty()) return;
  const std::vector<Descriptor> folders = open_folders(parts, false);
  if (folders.size() == parts.size()) {
    const Descriptor own_folder = open_subfolder(folders.back().number(), parts.back());
    const int result = own_folder.is_open()
                           ? ::unlinkat(own_folder.number(), kFolderValueFile, 0)
                           : ::unlinkat(folders.back().number(), parts.back().c_str(), 0);
    if (result != 0 && errno != ENOENT) throw_system_failure("cannot remove " + shown(path));
    // A crash may have left this, and it would keep the folder from going.
    ::unlinkat((own_folder.is_open() ? own_folder : folders.back()).number(), kScratchFile, 0);
    std::size_t depth = parts.size() - (own_folder.is_open() ? 0 : 1);
    while (depth > 0 &&
           tidy_folder(folders[depth - 1].number(), parts[depth - 1], first_parts(parts, depth)))
      --depth;
  }
  add_to_manifest('/' + path);
}

void SyncedFolder::replace_file(int folder, const char* name, std::string_view content,
                                const std::string& path) {
  struct stat old {};
  const bool replaces =
      ::fstatat(folder, name, &old, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(old.st_mode);
  ::unlinkat(folder, kScratchFile, 0);
  const Descriptor fresh(::openat(folder, kScratchFile, O_WRONLY | O_CREAT | O_EXCL | kNoLinks,
                                  replaces ? 0600 : 0666));
  if (!fresh.is_open()) throw_system_failure("cannot write " + shown(path));
  fresh.write_all(content, shown(path));
  if (replaces && !copy_access(old, open_regular_file(folder, name), fresh))
    say("warning: " + shown(path) + " cannot keep its owner " + std::to_string(old.st_uid) +
        ", its group " + std::to_string(old.st_gid) +
        " or its permissions; run kvctl as that owner or as root");
  if (::fdatasync(fresh.number()) != 0 || ::renameat(folder, kScratchFile, folder, name) != 0)
    throw_system_failure("cannot write " + shown(path));
}

void SyncedFolder::add_to_manifest(const std::string& entry) {
  constexpr std::size_t kSpareEntries = 1000;
  if (++manifest_entries_ > 2 * (listed_.size() + owed_.size()) + kSpareEntries)
    return rewrite_manifest();
  manifest_.write_all(entry + '\0', shown(kManifestFile));
}

void SyncedFolder::rewrite_manifest() {
  std::string paths;
  for (const auto& [path, listed] : listed_) paths.append(path) += '\0';
  if (!source_.empty()) paths.append(kSourceEntry).append(source_) += '\0';
  for (const std::string& path : owed_) paths.append(kOwedEntry).append(path) += '\0';
  const Descriptor old = open_regular_file(root_.number(), kManifestFile);
  if (!old.is_open() || old.read_all(paths.size(), shown(kManifestFile)) != paths)
    replace_file(root_.number(), kManifestFile, paths, kManifestFile);
  manifest_ = Descriptor(::openat(root_.number(), kManifestFile, O_WRONLY | O_APPEND | kNoLinks));
  if (!manifest_.is_open()) throw_system_failure("cannot open " + shown(kManifestFile));
  manifest_entries_ = listed_.size() + owed_.size();
}

}  // namespace cairn::tools::transfer
