// A folder with a file for each key below a prefix.
//
// Every path is opened part by part from the folder's own descriptor, and no symbolic link is
// followed, so no key leads outside. Only files that a SyncedFolder has written are ever removed.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/transfer/descriptor.h"

namespace cairn::tools::transfer {

/// Lists the files that were written, for the next run. Each path ends with a zero byte, and one
/// behind a slash has been removed again.
inline constexpr const char* kManifestFile = ".cairn-files";
/// Holds a file's next content until it is renamed.
inline constexpr const char* kScratchFile = ".cairn-new";
/// Holds the value of the key `a` inside the folder `a`, while there are keys such as `a/b`.
inline constexpr const char* kFolderValueFile = ".cairn-value";

/// Returns the parts of a relative path, or none if it cannot name a file inside the folder.
[[nodiscard]] std::vector<std::string> safe_path_parts(std::string_view path);

class SyncedFolder {
 public:
  /// Creates and locks the folder. A file's path is its key behind the last slash of the prefix.
  SyncedFolder(const std::string& path, const std::string& prefix);

  /// Announces a put() for each present key.
  void begin_listing();
  /// Returns the keys that have a file, but have not been put since begin_listing().
  [[nodiscard]] std::vector<std::string> unlisted_keys() const;

  /// Replaces the file atomically. A key that cannot have one is skipped with a warning.
  /// Returns whether a file was written, which one that is right already is not.
  bool put(const std::string& key, std::string_view value);
  /// Returns whether the key had a file.
  bool remove(const std::string& key);

 private:
  /// Opens the root and each folder on the way. The result is shorter than `parts` if something
  /// else than a folder is there.
  [[nodiscard]] std::vector<Descriptor> open_folders(const std::vector<std::string>& parts,
                                                     bool create);
  void turn_file_into_folder(int parent, const std::string& name, const std::string& path);
  /// Removes the folder if it is empty, or turns it back into its own key's file. Returns whether
  /// it is gone.
  bool tidy_folder(int parent, const std::string& name, const std::string& path);
  void remove_file(const std::string& path);
  bool replace_file(int folder, const char* name, std::string_view content,
                    const std::string& path);
  void add_to_manifest(const std::string& entry);
  void rewrite_manifest();
  [[nodiscard]] std::string shown(const std::string& path) const;

  std::string root_path_;
  std::string hidden_prefix_;  // the part of each key that its path lacks
  Descriptor root_;
  Descriptor manifest_;
  std::size_t manifest_entries_ = 0;
  std::map<std::string, bool> listed_;  // by the path of each file that was written
};

}  // namespace cairn::tools::transfer
