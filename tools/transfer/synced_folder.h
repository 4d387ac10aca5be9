// A folder with a file for each key below a prefix.
//
// Every path is opened part by part from the folder's own descriptor, and no symbolic link is
// followed, so no key leads outside. Only files that a SyncedFolder has written are ever replaced
// or removed.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/transfer/descriptor.h"

namespace cairn::tools::transfer {

/// Lists the files that were written, for the next run. Each path ends with a zero byte, and one
/// behind a slash has been removed again. Entries behind two slashes, which 0.3.0 passes over, name
/// the source and the commands that are owed.
inline constexpr const char* kManifestFile = ".cairn-files";
/// Holds a file's next content until it is renamed. It lies beside the file, so that it gets the
/// group and the default rights of that folder.
inline constexpr const char* kScratchFile = ".cairn-new";
/// Holds the value of the key `a` inside the folder `a`, while there are keys such as `a/b`.
inline constexpr const char* kFolderValueFile = ".cairn-value";

/// Returns the parts of a relative path, or none if it cannot name a file inside the folder.
[[nodiscard]] std::vector<std::string> safe_path_parts(std::string_view path);

class SyncedFolder {
 public:
  /// Locks the folder, and creates it for this user alone if it is missing.
  /// A file's path is its key behind the last slash of the prefix.
  /// With `runs_commands` a key is owed a command from just before its file changes.
  SyncedFolder(const std::string& path, const std::string& prefix, bool runs_commands);

  /// Fails if the path no longer leads to this folder. Its successor is not taken over, because
  /// whoever makes it may still be copying old files into it.
  void check_path() const;

  /// Says where the files come from, in the caller's words. It is empty if no run has said so.
  [[nodiscard]] const std::string& source() const { return source_; }
  void set_source(const std::string& source);

  /// These two count the files that were written, even if somebody has removed them.
  [[nodiscard]] std::size_t files() const { return listed_.size(); }
  [[nodiscard]] bool has_file(const std::string& key) const;
  struct Presence {
    std::size_t files = 0;     // that were written and are still there
    std::size_t unlisted = 0;  // those of them that unlisted_keys() names
  };
  [[nodiscard]] Presence presence() const;
  [[nodiscard]] std::optional<std::string> content(const std::string& key);

  /// Announces a put() for each present key.
  void begin_listing();
  /// Returns the keys that have a file, but have not been put since begin_listing().
  [[nodiscard]] std::vector<std::string> unlisted_keys() const;

  /// Lets a key count as present or absent in this listing, and leaves its file alone.
  void note_listed(const std::string& key, bool present);
  /// Why a key has no file at its path.
  enum class Lack { kNoPath, kPathTaken, kForeignFile };
  /// Counts such keys since begin_listing().
  [[nodiscard]] std::size_t keys_with(Lack lack) const;

  /// Replaces the file atomically. A key that cannot have one is skipped with a warning.
  /// A file that is right already stays untouched, so that nobody reloads it after a restart.
  /// It then counts as written, while one with other content that was never written is left alone.
  void put(const std::string& key, std::string_view value);
  void remove(const std::string& key);

  /// Debts outlast the run. One without commands keeps those of other runs, but shows none.
  [[nodiscard]] bool owes_command(const std::string& key) const;
  [[nodiscard]] std::vector<std::string> keys_owed_a_command() const;
  void settle_command(const std::string& key);

 private:
  [[nodiscard]] std::string path_of(const std::string& key) const;
  /// Opens the root and each folder on the way. The result is shorter than `parts` if something
  /// else than a folder is there.
  [[nodiscard]] std::vector<Descriptor> open_folders(const std::vector<std::string>& parts,
                                                     bool create);
  [[nodiscard]] bool has_files_below(const std::string& path) const;
  void turn_file_into_folder(int parent, const std::string& name, const std::string& path);
  /// Removes the folder if it is empty, or turns it back into its own key's file. Returns whether
  /// it is gone.
  bool tidy_folder(int parent, const std::string& name, const std::string& path);
  void owe_command(const std::string& path);
  void replace_file(int folder, const char* name, std::string_view content,
                    const std::string& path);
  void read_manifest_entry(std::string_view entry);
  void add_to_manifest(const std::string& entry);
  void rewrite_manifest();
  [[nodiscard]] std::string shown(const std::string& path) const;

  std::string root_path_;
  std::string hidden_prefix_;  // the part of each key that its path lacks
  bool runs_commands_;
  std::string source_;
  Descriptor root_;
  Descriptor manifest_;
  std::size_t manifest_entries_ = 0;
  std::map<std::string, bool> listed_;  // by the path of each file that was written
  std::set<std::string> owed_;          // paths
  std::map<std::string, Lack> lacks_;   // by path
};

}  // namespace cairn::tools::transfer
