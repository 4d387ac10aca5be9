// The settings of a running kvd. The cluster's values lie over the node's own, which SIGHUP reads
// again. The data directory has a copy of the cluster's, so that a node starts with them: with its
// own retention it might discard what the cluster wants kept.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/config.h"
#include "tools/kvd/kvd.h"
#include "wal/port/mutex.h"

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
  /// Returns the settings without those of the cluster. Only the thread that reloads may call it,
  /// because no other changes them.
  [[nodiscard]] const Settings& own() const CAIRN_NO_LOCK_CHECK { return own_; }
  [[nodiscard]] std::string print_config(std::size_t files_max) const;
  /// Changes take effect from now on, and so do those that have arrived since the start.
  void attach(Log log, Enforce enforce);
  void detach();
  /// Reads the files again. If anything is wrong with them, nothing changes.
  void reload();
  /// Writes the copy of the cluster's values, if they have changed.
  void save_copy(const kv::Store& store);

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
  /// Leaves out, with a warning, those of the cluster's values that this node cannot take.
  [[nodiscard]] Settings compose(KvdOptions& options) CAIRN_REQUIRES(mutex_);
  /// Returns the number of settings that have changed.
  std::size_t put_into_force(const std::string& cause) CAIRN_REQUIRES(mutex_);
  void tell(kv::LogLine::Level level, std::string text, const char* event) CAIRN_REQUIRES(mutex_);

  const std::vector<std::string> arguments_;
  std::vector<Row> rows_;
  bool copy_failed_ = false;

  mutable port::Mutex mutex_;
  Settings own_ CAIRN_GUARDED_BY(mutex_);  // What needs a restart stays as it was at the start.
  Settings in_force_ CAIRN_GUARDED_BY(mutex_);
  KvdOptions options_ CAIRN_GUARDED_BY(mutex_);
  std::vector<kv::ConfigValue> cluster_ CAIRN_GUARDED_BY(mutex_);
  /// Is nullopt if the copy cannot be read.
  std::optional<std::vector<kv::ConfigValue>> saved_ CAIRN_GUARDED_BY(mutex_);
  std::vector<std::string> own_warnings_ CAIRN_GUARDED_BY(mutex_);  // of the last reload
  /// The warnings about the values that are not applied.
  std::vector<std::string> cluster_warnings_ CAIRN_GUARDED_BY(mutex_);
  std::vector<kv::LogLine> untold_ CAIRN_GUARDED_BY(mutex_);  // before attach()
  Log log_ CAIRN_GUARDED_BY(mutex_);
  Enforce enforce_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::tools
