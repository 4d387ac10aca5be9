// Restoring and checking a backup, and checking or reading the directory of a store that is not
// open. The calls do their work on the caller's thread, as the same commands of `kvctl` do.
//
//   cairn::kv::restore({.backup = "monday.cairn", .data_dir = "new"}).value();
//   auto store = cairn::kv::Store::open({.data_dir = "new"}).value();
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/build_checks.h"
#include "cairn/kv/error.h"
#include "cairn/kv/item.h"
#include "cairn/kv/options.h"
#include "cairn/kv/string_arg.h"

namespace cairn::kv {

/// Reports the bytes read so far and the total, which is 0 if unknown.
using Progress = std::function<void(std::uint64_t done, std::uint64_t total)>;

struct RestoreOptions {
  std::string backup{};           // a backup file, or a folder of backups and change files
  std::string data_dir{};         // absent or empty, but for backups and a lost+found
  std::uint64_t node_id = 0;      // 0 with an empty `cluster`: a store of one node
  std::vector<Member> cluster{};  // the new cluster's members; the same list for each of them
  std::uint32_t replicas = 0;     // 0: as many as the partitions had, and at least three
  /// Restores of one backup to the same members form distinct clusters if their tokens differ.
  std::string token{};
  /// New revisions will also exceed this revision. Use it after clocks were wrong.
  Revision revisions_past = 0;
  /// Every restore makes all fencing tokens stale. A lock that was held in the full backup stays
  /// taken for one ttl, since its holder may still run; this frees it at once instead. Like
  /// `token`, it is the same for all members.
  bool end_locks = false;
  /// Restores the items as of this revision, which the backup's history or the folder's files must
  /// cover; 0 restores the latest state.
  Revision at = 0;
  /// Leaves out users and tokens. Roles stay, and so does access control if it was on.
  bool without_users = false;
  /// The new cluster changes to this number of partitions when it starts; 0 keeps that of the
  /// backup.
  std::uint32_t partitions = 0;
  /// Set this if `at` comes from revision_of(). The restore is then refused if the revisions of
  /// that time got their timestamps from a wrong clock.
  bool by_time = false;

  // The following options are only for a folder.

  /// Restores as far as the files are whole, instead of failing at a hole or a damaged file.
  bool up_to_hole = false;
  /// Accepts a store without access control, although changes were written with it on.
  bool allow_open = false;
  /// The ttl of keys whose lease the full backup lacks; 0 makes them permanent. By default they get
  /// their lease's ttl, or a minute if that is unknown.
  std::optional<std::chrono::milliseconds> leased_ttl{};
  bool skip_leased = false;  // leaves those keys out
  /// Chooses among the folder's histories, by a name from verify_backup_histories().
  std::string history{};

  /// Keeps the access tokens of a file or a folder, even those that were revoked after the backup.
  /// A backup with live tokens is refused without this, `without_tokens` or `without_users`.
  bool keep_tokens = false;
  /// Leaves out the access tokens. Users and roles stay, and so does access control if it was on.
  bool without_tokens = false;
};

/// What a restore to another revision than the backup's own could not recover.
struct RewindLosses {
  std::uint64_t of_ended_leases = 0;  // keys not restored, because their lease had ended
  std::uint64_t of_unknown_ttl = 0;   // keys restored without the ttl that they may have had
  std::uint64_t of_later_leases = 0;  // keys whose lease the folder's full backup lacks
};

struct Restored {
  std::uint64_t cluster_id = 0;
  std::uint32_t partitions = 0;           // of the cluster
  std::uint32_t partitions_here = 0;      // with a replica in this directory
  std::uint64_t items = 0;                // in this directory's partitions
  Revision revision = 0;                  // every new write gets a higher revision
  std::uint64_t locks_held = 0;           // in all partitions, when the backup was taken
  std::vector<std::string> lock_names{};  // the names of the first few held locks
  RewindLosses losses{};                  // in the partitions here

  // The following fields are set only by the restore of a folder.

  std::string full_backup{};  // the file that gave the users, quotas, settings and leases
  Revision reached = 0;       // the revision whose keys were restored; time_of() gives its time
  std::uint64_t changes = 0;  // that were applied after the full backup
  std::vector<std::string> notes{};  // on files that were not used
};

/// Makes the directory of a new store, or of one member of a new cluster, from a backup. Items keep
/// their revisions. It checks the whole backup before it writes, and a restore that fails leaves no
/// directory that opens. Errors: kConfiguration, kLocked, kCorrupt, kNewerFormat and kIo, and
/// kForeign for a folder with several histories, unless one is named.
[[nodiscard]] Result<Restored> restore(const RestoreOptions& options,
                                       const Progress& progress = {});

/// What a whole backup holds.
struct BackupReport {
  std::uint64_t cluster_id = 0;
  std::uint64_t backup_id = 0;
  std::uint32_t partitions = 0;
  std::uint64_t items = 0;
  std::uint64_t bytes = 0;
  Revision revision = 0;    // common to all partitions; 0 if each was read at its own revision
  bool has_copies = false;  // Keys were moving between partitions, so `items` may count some twice.
};

/// Reads all of a backup. Errors: kCorrupt, which names the offset, kNewerFormat and kIo.
[[nodiscard]] Result<BackupReport> verify_backup(const StringArg& file,
                                                 const Progress& progress = {});

struct RevisionSpan {
  Revision from = 0, to = 0;
};

/// What a folder of backups and change files holds.
struct BackupFolderReport {
  std::uint64_t cluster_id = 0;
  std::uint64_t backups = 0, change_files = 0;  // that are sound
  std::vector<RevisionSpan> spans{};            // Each revision in these can be restored.
  std::vector<RevisionSpan> holes{};            // The changes in these are missing.
  std::vector<Error> damaged{};                 // one for each file that cannot be read
  std::vector<std::string> notes{};
  std::string history{};  // the name for RestoreOptions::history
  RevisionSpan own{};     // from where it parts from the other histories to its end
};

/// Reads all files of such a folder. It fails if they are of several histories (kForeign), or if
/// none is a full backup.
[[nodiscard]] Result<BackupFolderReport> verify_backup_folder(const StringArg& folder,
                                                              const Progress& progress = {});
/// The same, with a report for each history, the one that ends last at the end. A folder has
/// several after a rollback, a restore or a recovery, or if a clone has shipped to it.
[[nodiscard]] Result<std::vector<BackupFolderReport>> verify_backup_histories(
    const StringArg& folder, const Progress& progress = {});

/// Damage in a data directory, and what to do about it.
struct Finding {
  std::string file;
  std::optional<std::uint64_t> offset;  // unset if `what` gives it, or the whole file is meant
  std::string what;
  std::string advice;
};

struct VerifiedGroup {
  std::uint32_t group = 0;
  std::uint64_t applied = 0;
  std::uint64_t last = 0;     // the last index of the group's log
  std::uint64_t entries = 0;  // records of all spaces
  std::string digest;
  /// How the hash of its records compares with the one that the node kept while it applied them.
  enum class Hash { kNotRecorded, kMatches, kDiffers, kUnreadable };
  Hash state_hash = Hash::kNotRecorded;
};

struct DirectoryReport {
  std::uint64_t node = 0;
  std::uint64_t cluster = 0;  // 0: not founded yet
  std::uint64_t tables = 0;
  std::uint64_t bytes = 0;  // of tables, value files and manifests read
  std::vector<VerifiedGroup> groups;
  std::vector<std::string> notes;  // observations that are not damage
  std::vector<Finding> findings;   // empty: all is well
  std::uint64_t value_files = 0;
};

/// Reads all of a data directory, and changes nothing. Damage is not an error, but is listed in the
/// report's findings. Errors: kLocked (a store has it open), kForeign (it is no data directory),
/// kIo.
[[nodiscard]] Result<DirectoryReport> verify_directory(const StringArg& directory);

struct ReadDirectoryOptions {
  std::string prefix{};  // only the keys that begin with it
};

struct DirectoryContents {
  std::uint64_t items = 0;  // that were visited
  /// One sentence for each thing that the items lack, such as the keys in a damaged block or in a
  /// partition without a replica here. If `visit` ends the scan early, only the part read is
  /// covered. A member's directory may also lack later writes of its cluster, which cannot be
  /// detected.
  std::vector<std::string> lacks{};
};

/// Calls `visit` with each item that a data directory has, sound or damaged, until it returns
/// false, and changes nothing. Items are not ordered across partitions, nor after damage. The ttl
/// of an item with a lease is the lease's remaining time. Errors: kLocked (a store has it open),
/// kForeign (it is no data directory), kNewerFormat, kCorrupt (nothing can be read), kIo, and
/// kBadRequest without a function.
[[nodiscard]] Result<DirectoryContents> read_directory(
    const StringArg& directory, const ReadDirectoryOptions& options,
    const std::function<bool(const Item&)>& visit);

}  // namespace cairn::kv
