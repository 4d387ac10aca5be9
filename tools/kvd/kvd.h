// kvd in pieces that tests can call: its settings, how they become the store's options, and the
// program itself over any store.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cairn/http/server.h"
#include "cairn/kv/store.h"
#include "kv/command/types/option_table.h"
#include "tools/kvd/log.h"
#include "tools/kvd/otlp_options.h"
#include "tools/kvd/ship_command.h"
#include "tools/lib/settings/settings.h"

namespace cairn::tools {

/// The origin of a value that kvctl config has set.
inline constexpr const char* kClusterSource = "cluster";

struct KvdOptions {
  kv::Options store;
  http::ServerOptions http;
  OtlpOptions otlp;
  BackupSettings backups;
  LogFormat log_format = LogFormat::kText;
  kv::LogLine::Level log_level = kv::LogLine::Level::kInfo;
  /// After SIGTERM: for a load balancer to see that /readyz says so.
  std::chrono::milliseconds drain_time{0};
  std::string admin_token_to;  // see admin_token.h
  bool core_dumps = false;
};

[[nodiscard]] kv::OptionTable kvd_table(KvdOptions& options);
[[nodiscard]] std::vector<Setting> kvd_settings();
/// What the settings ask for, or an error naming where the bad value came from.
[[nodiscard]] std::optional<std::string> read_kvd_options(const Settings& settings,
                                                          KvdOptions& options);
/// Does the same and validates them. After an error `options` are as they were.
[[nodiscard]] std::optional<std::string> read_valid_options(const Settings& settings,
                                                            KvdOptions& options);
/// Returns the store's error with kvd's flags in place of the names of C++ options.
[[nodiscard]] kv::Error with_flag_names(kv::Error error);
/// With few open files allowed there are fewer connections, so that log, tables and peers have
/// enough. Says so, for people; nothing: all fit.
[[nodiscard]] std::optional<std::string> fit_connections(std::size_t files_max,
                                                         KvdOptions& options);
/// Returns the settings of `options` as they are printed, with what fit_connections() lowers.
[[nodiscard]] Settings with_file_limit(Settings settings, KvdOptions options,
                                       std::size_t files_max);
/// A quarter of the memory that this process may use: the machine's, or less by a control group, as
/// found below `root` (wal/port/limits.h).
[[nodiscard]] std::uint64_t default_memory(const std::string& root = "");
/// Warns if that is less than a node needs under load, even with the least --memory.
[[nodiscard]] std::optional<std::string> low_memory_warning(const std::string& root = "");
/// Lowers the defaults of the native port's buffers to fit a small --memory.
[[nodiscard]] Settings with_memory_defaults(Settings settings);
/// Returns what `--io-threads auto` means for a process that may use so many cores.
[[nodiscard]] std::size_t io_threads_for(std::uint64_t cores);

using OpenStore = std::function<kv::Result<kv::Store>(kv::Options)>;
/// The whole program, from its arguments to its exit status. Blocks signals in this thread.
[[nodiscard]] int kvd_main(const std::vector<std::string>& arguments, const OpenStore& open);

}  // namespace cairn::tools
