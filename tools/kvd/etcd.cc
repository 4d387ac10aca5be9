#include "tools/kvd/etcd.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include "tools/lib/text/units.h"
#include "wal/port/paths.h"

namespace cairn::tools {

Settings with_etcd_defaults(Settings settings) {
  if (settings.text("etcd").empty()) return settings;
  for (const auto& [name, value] :
       {std::pair{"value-bytes-max", std::string("1536KiB")},
        std::pair{"watch-window", format_duration(kv::kEtcdHistoryWindow)}})
    if (!settings.given(name)) (void)settings.replace(name, value, "default with --etcd");
  return settings;
}

Settings with_etcd_history(Settings settings) {
  constexpr std::chrono::minutes kShortestKept{10};
  if (!settings.text("etcd").empty() && settings.duration("history") < kShortestKept)
    (void)settings.replace("history", format_duration(kv::kEtcdHistoryWindow),
                           "--etcd, unless the cluster has another window");
  return settings;
}

std::optional<std::string> fit_to_etcd(const Settings& settings, kv::Options& store) {
  if (store.etcd.empty()) return std::nullopt;
  const std::string flag = settings.where("etcd");
  if (const auto built = http::etcd::Server::check_built(); !built)
    return flag + ": " + built.error().detail;
  // The flag only founds a cluster. One that exists may have been merged since, and answers itself.
  std::error_code absent;
  const bool is_new =
      std::filesystem::is_empty(port::native_path(store.data_dir), absent) || absent;
  if (store.partitions > 1 && is_new) return flag + ' ' + http::etcd::kNeedsOnePartition;
  const Settings fitted = with_etcd_defaults(settings);
  store.value_bytes_max = fitted.number("value-bytes-max");
  store.watch_window = fitted.duration("watch-window");
  return std::nullopt;
}

kv::Result<std::unique_ptr<http::etcd::Server>> start_etcd(kv::Store& store,
                                                           http::ServerOptions& http) {
  if (store.options().etcd.empty()) return std::unique_ptr<http::etcd::Server>();
  auto server = http::etcd::Server::start(store, http);
  if (!server) return server;
  http.more_metrics = [others = std::move(http.more_metrics), own = (*server)->metrics()] {
    std::vector<kv::Sample> all = own();
    if (others)
      for (kv::Sample& sample : others()) all.push_back(std::move(sample));
    return all;
  };
  return server;
}

}  // namespace cairn::tools
