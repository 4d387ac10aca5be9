// The settings of a running kvd. The cluster's values lie over the node's own, which SIGHUP reads
// again. The data directory has a copy of the cluster's, so that a node starts with them: with its
// own retention it might discard what the cluster wants kept.
#pragma once

#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/config.h"
#include "tools/kvd/kvd.h"

namespace cairn::tools {

/// The main thread calls it, and the store's loop calls it as a ConfigHandler.
class LiveSettings final : public kv::ConfigHandler {
 public:
  using Log = std::function<void(const kv::LogLine&)>;
  /// Puts options into force, given those before them. It must not wait for the store.
  using Enforce = std::function<void(const KvdOptions& before, const KvdOptions& now)>;

  /// `own` was loaded from `arguments`, and is valid.
  LiveSettings(const Settings& own, std::vector<std::string> arguments);

  [[nodiscard]] KvdOptions options() const;
  /// Returns the settings without those of the cluster. Only the thread that reloads may call it.
  [[nodiscard]] const Settings& own() const { return own_; }
  [[nodiscard]] std::string print_config(std::size_t files_max) const;
  /// Changes take effect from now on, and so do those that have arrived since the start.
  void attach(Log log, Enforce enforce);
  void detach();
  /// Reads the files again. If anything is wrong with them, nothing changes.
  void reload();
  /// Writes the copy of the cluster's values, if they have changed.
  void save_copy();

  kv::Result<kv::HistorySettings> check(const std::vector<kv::ConfigValue>& values) override;
  void apply(const kv::ConfigVersion& version) override;
  std::vector<kv::EffectiveSetting> effective(const kv::HistorySettings& history) const override;
  void add_warnings(std::vector<kv::NodeWarning>& out) const override;

 private:
  struct Row {
    std::string key, flag;
    kv::OptionDetails details;
  };

  [[nodiscard]] std::optional<std::string> lay_over(const kv::ConfigValue& value,
                                                    Settings& settings) const;
  [[nodiscard]] std::optional<std::string> read_files(Settings& fresh) const;
  // The rest needs mutex_.
  /// Leaves out, with a warning, those of the cluster's values that this node cannot take.
  [[nodiscard]] Settings compose(KvdOptions& options);
  /// Returns the number of settings that have changed.
  std::size_t put_into_force(const std::string& cause);
  void tell(kv::LogLine::Level level, std::string text, const char* event);

  const std::vector<std::string> arguments_;
  const std::string copy_path_;
  std::vector<Row> rows_;
  bool copy_failed_ = false;

  mutable std::mutex mutex_;
  Settings own_;  // What needs a restart stays as it was at the start.
  Settings in_force_;
  KvdOptions options_;
  std::vector<kv::ConfigValue> cluster_;
  std::optional<std::vector<kv::ConfigValue>> saved_;  // nullopt if the copy cannot be read
  std::vector<std::string> own_warnings_;              // of the last reload
  std::vector<std::string> cluster_warnings_;          // of the values that are not applied
  std::vector<kv::LogLine> untold_;                    // before attach()
  Log log_;
  Enforce enforce_;
};

}  // namespace cairn::tools
