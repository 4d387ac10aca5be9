#include "tools/kvd/etcd.h"

#include <filesystem>
#include <system_error>
#include <utility>

namespace cairn::tools {

std::optional<std::string> fit_to_etcd(const Settings& settings, kv::Options& store) {
  constexpr std::size_t kEtcdValueBytes = 1536u << 10;
  constexpr std::uint32_t kEtcdFeatureLevel = 5;
  if (store.etcd.empty()) return std::nullopt;
  const std::string flag = settings.where("etcd");
  if (const auto built = http::etcd::Server::check_built(); !built)
    return flag + ": " + built.error().detail;
  // The flag only founds a cluster. One that exists may have been merged since, and answers itself.
  std::error_code absent;
  const bool is_new = std::filesystem::is_empty(store.data_dir, absent) || absent;
  if (store.partitions > 1 && is_new) return flag + ' ' + http::etcd::kNeedsOnePartition;
  if (store.feature_level != 0 && store.feature_level < kEtcdFeatureLevel)
    return flag + " needs feature level 5: leave out --feature-level";
  if (!settings.given("value-bytes-max")) store.value_bytes_max = kEtcdValueBytes;
  if (!settings.given("watch-window")) store.watch_window = kv::kEtcdHistoryWindow;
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
