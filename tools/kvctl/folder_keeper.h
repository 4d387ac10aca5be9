// What kvctl watch --to-dir does with its events. It lets a listing replace the folder's files
// only if it trusts their source, and runs the commands that changed files are owed.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/kvctl/kvctl.h"
#include "tools/kvctl/watch_command.h"
#include "tools/transfer/synced_folder.h"

namespace cairn::tools::ctl {

/// What the user may read. It has a connection of its own, since it asks during a stream.
class ReadRights {
 public:
  explicit ReadRights(const Context& context);

  /// Asks a node, and returns whether the rights have changed.
  bool refresh();
  [[nodiscard]] bool is_due() const;
  /// Says whether the user may read the key, and a node confirms that it is absent.
  bool is_surely_absent(const std::string& key);

 private:
  ClusterClient client_;
  std::chrono::steady_clock::time_point asked_;
  bool enforced_ = true;  // until a node says otherwise
  std::vector<std::string> prefixes_;
};

/// Its calls may throw transfer::Failure and WatchEnded. It begins with a listing.
class FolderKeeper {
 public:
  explicit FolderKeeper(const Context& context);

  [[nodiscard]] ReadRights& rights() { return rights_; }
  /// Says whether SIGHUP has come since the last call.
  [[nodiscard]] static bool take_hangup();

  /// Announces a put for each present key.
  void begin_listing();
  [[nodiscard]] bool is_listing() const { return listing_; }
  /// Removes the files whose keys are gone. `filtered` says that rights have hidden keys. Returns
  /// false if the listing was withheld and its source is no mistake, so that another is needed.
  [[nodiscard]] bool finish_listing(const std::string& revision, bool filtered);

  /// Returns false if it withholds the change, because the source differs and may be a mistake.
  [[nodiscard]] bool apply(const KeyChange& change);
  void check_path() const { folder_.check_path(); }

  /// Runs the command for each changed file, and again for those where it failed a while ago.
  void run_due_commands();
  [[nodiscard]] bool owes_commands() const { return !debts_.empty(); }

 private:
  struct Debt {
    std::string revision;
    std::optional<std::string> value;  // none: the file has it
    bool due = false;
  };

  void identify_source();
  void trust_source_or_fail();
  /// Returns the keys whose files stay although they were not listed.
  [[nodiscard]] std::vector<std::string> remove_unlisted(bool filtered);
  void tell_state(const std::vector<std::string>& stale) const;
  void owe(const std::string& key, const std::string& revision, const std::string* value);
  void make_due(const std::string& key, Debt& debt);
  void forget_value(Debt& debt);
  [[nodiscard]] bool pay(const std::string& key, const Debt& debt);

  const Context& context_;
  const std::string shown_;  // the folder's name
  transfer::SyncedFolder folder_;
  ReadRights rights_;
  bool listing_ = true;
  bool has_listed_ = false;
  std::string source_;    // of this listing; empty until its first event
  std::string trusted_;   // a changed source whose listing has had the keys of enough files
  bool doubted_ = false;  // This listing is withheld, and only shows which keys its source has.
  std::map<std::string, Debt> debts_;  // by key
  std::deque<std::string> due_;        // in the order of the changes
  std::size_t held_bytes_ = 0;         // of the debts' values
  std::chrono::seconds retry_pause_{0};
  std::optional<std::chrono::steady_clock::time_point> retry_at_;
};

}  // namespace cairn::tools::ctl
