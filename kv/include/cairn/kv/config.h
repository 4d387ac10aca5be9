// Settings for all nodes of a cluster, kept as replicated versions (docs/settings.md). The store
// keeps them as text. The program that runs a node says what they mean, by a ConfigHandler.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/history.h"
#include "cairn/kv/item.h"
#include "cairn/kv/status.h"

namespace cairn::kv {

struct ConfigValue {
  std::string name{};   // for kvd a key of the settings file, such as "slow_request"
  std::string value{};  // such as "250ms"
  friend bool operator==(const ConfigValue&, const ConfigValue&) = default;
};

struct ConfigVersion {
  std::uint64_t version = 0;          // 0 is the empty version with which a cluster begins
  std::uint64_t time_ms = 0;          // since 1970
  std::string author{};               // the user, or the client's address without access control
  std::vector<ConfigValue> values{};  // all that are set, ordered by name
};

/// A setting as one node has it now.
struct EffectiveSetting {
  std::string name{}, value{};
  std::string source{};  // "cluster", "stored", "default", a flag, a variable, or a file's line
};

/// A point in the cluster's history, with a digest of the changes that led to it.
struct HistoryMark {
  Revision revision = 0;
  std::uint64_t digest = 0;
  friend bool operator==(const HistoryMark&, const HistoryMark&) = default;
};

/// How far the cluster's continuous backup has come (docs/backups.md).
struct ChangeBackupStatus {
  std::uint64_t version = 0;  // rises every few seconds while the writer works; 0: never used
  std::uint64_t cluster = 0;
  std::uint64_t writer = 0;       // the node that saves the changes
  std::uint64_t destination = 0;  // tells the places apart where files end up
  Revision shipped_upto = 0;      // the end of the last shipped change file
  Revision quiet_upto = 0;        // No key has changed above `shipped_upto` and up to here.
  std::uint64_t complete_ms = 0;  // All writes before this date can be restored.
  bool needs_full_backup = false;
  bool has_access_control = false;

  // The following fields are 0 in a record that 0.7.0 or earlier has stored.

  Revision began = 0;   // where the chain of files began, or went on after its last hole
  HistoryMark broke{};  // where that hole begins; at revision 0 if there was none
  HistoryMark saved{};  // the end of the last change file, shipped or not
  HistoryMark seen{};   // the last change that a writer has read
  std::uint64_t shipped_digest = 0;  // at `shipped_upto`
  bool is_stuck = false;             // This version does not renew the writer's claim.
  friend bool operator==(const ChangeBackupStatus&, const ChangeBackupStatus&) = default;
};

struct ConfigState {
  std::vector<ConfigVersion> versions{};     // newest first; only kHistory gives more than one
  std::vector<EffectiveSetting> settings{};  // all that can be set, on the node that answers
  bool changed = false;                      // this request has made a version
  BackupStatus backup{};                     // stored in the same table as the settings
  Revision revision = 0;                     // always 0; every reply has this member
  TimingPtr timing{};
  HistorySettings history{};  // partition 0's history settings, however they were set
  ChangeBackupStatus changes{};
};

/// Reads or changes the cluster's settings. Needs `admin` on all keys.
struct ConfigRequest {
  using Reply = ConfigState;
  enum class Action : std::uint8_t { kGet, kHistory, kChange, kRollback };

  Action action = Action::kGet;
  std::vector<ConfigValue> set{};          // kChange
  std::vector<std::string> unset{};        // kChange: each node's own value applies again
  std::optional<std::uint64_t> version{};  // kRollback: the version to copy into a new version
  bool eventual = false;                   // kGet and kHistory: read without a quorum
  Timeout timeout{};
  bool explain = false;
};

/// Checks and applies settings. It runs on the store's loop, and must neither block nor throw.
class ConfigHandler {
 public:
  virtual ~ConfigHandler() = default;
  /// Validates the values of a new version. On success, returns the history settings that they
  /// imply, which the store applies if "history" or "history_bytes_max" changes.
  [[nodiscard]] virtual Result<HistorySettings> check(const std::vector<ConfigValue>& values) = 0;
  /// Gets the present version once the node has caught up, and then each newer one that the node
  /// sees. It may call Store::reconfigure().
  virtual void apply(const ConfigVersion& version) = 0;
  /// Returns the settings in effect on this node. `history` has the current history settings, which
  /// a HistoryRequest may have changed without a new version.
  [[nodiscard]] virtual std::vector<EffectiveSetting> effective(
      const HistorySettings& history) const = 0;
  /// Adds to the node's status what is wrong with its settings.
  virtual void add_warnings(std::vector<NodeWarning>& /*out*/) const {}
};

}  // namespace cairn::kv
