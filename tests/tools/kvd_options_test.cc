#include <gtest/gtest.h>

#include <set>

#include "kv/store/host/recent_refusals.h"
#include "tools/kvd/flags.h"
#include "tools/kvd/kvd.h"

namespace cairn::tools {
namespace {

class KvdOptionsTest : public testing::Test {
 protected:
  std::string read(const std::vector<std::string>& arguments) {
    Settings settings(kvd_settings());
    const auto nothing = [](const std::string&) { return std::optional<std::string>(); };
    if (auto error = settings.load(arguments, nothing)) return *error;
    options_ = {};
    return read_kvd_options(settings, options_).value_or("");
  }
  KvdOptions options_;
};

TEST_F(KvdOptionsTest, SmallMemory_LowersTheBuffersThatWereNotSet) {
  ASSERT_EQ(read({"--memory", "32MiB", "--client", "127.0.0.1:7001"}), "");
  EXPECT_EQ(options_.http.buffer_bytes_max, 32u << 20);
  EXPECT_EQ(options_.store.client_limits.bytes_max, 32u << 20);
  ASSERT_EQ(
      read({"--memory", "32MiB", "--client", "127.0.0.1:7001", "--client-bytes-max", "128MiB"}),
      "");
  EXPECT_EQ(options_.store.client_limits.bytes_max, 128u << 20);
}

TEST_F(KvdOptionsTest, Nothing_OneNodeWithTheContractsDefaults) {
  ASSERT_EQ(read({}), "");
  const kv::Options defaults;
  const kv::Options& store = options_.store;
  EXPECT_EQ(store.data_dir, "cairn-data");
  EXPECT_EQ(store.node_id, 0u);
  EXPECT_TRUE(store.cluster.empty());
  EXPECT_EQ(store.http, "127.0.0.1:8001");
  EXPECT_EQ(options_.http.listen, "127.0.0.1:8001");
  // What the library says of itself is what kvd's help says.
  EXPECT_EQ(store.partitions, defaults.partitions);
  EXPECT_EQ(store.replicas, defaults.replicas);
  EXPECT_EQ(store.heartbeat, defaults.heartbeat);
  EXPECT_EQ(store.election_timeout, defaults.election_timeout);
  EXPECT_EQ(store.lease_drift_ppm, defaults.lease_drift_ppm);
  EXPECT_EQ(store.compress, defaults.compress);
  EXPECT_EQ(store.scrub_bytes_per_second, defaults.scrub_bytes_per_second);
  EXPECT_EQ(store.snapshot_bytes_per_second, defaults.snapshot_bytes_per_second);
  EXPECT_EQ(store.log_entries_kept, defaults.log_entries_kept);
  EXPECT_EQ(store.log_bytes_kept, defaults.log_bytes_kept);
  EXPECT_EQ(store.unflushed_entries_max, defaults.unflushed_entries_max);
  EXPECT_EQ(store.segment_bytes, defaults.segment_bytes);
  EXPECT_EQ(store.timeout, defaults.timeout);
  EXPECT_EQ(store.value_bytes_max, defaults.value_bytes_max);
  EXPECT_EQ(store.batch_bytes_max, defaults.batch_bytes_max);
  EXPECT_EQ(store.batch_operations_max, defaults.batch_operations_max);
  EXPECT_EQ(store.idempotency_window, defaults.idempotency_window);
  EXPECT_EQ(store.idempotency_keys_max, defaults.idempotency_keys_max);
  EXPECT_FALSE(store.insecure);
  EXPECT_EQ(store.client, "");
  EXPECT_EQ(store.client_limits.connections_max, defaults.client_limits.connections_max);
  EXPECT_EQ(store.client_limits.in_flight_max, defaults.client_limits.in_flight_max);
  EXPECT_EQ(store.client_limits.frame_bytes_max, defaults.client_limits.frame_bytes_max);
  EXPECT_EQ(store.client_limits.bytes_max, defaults.client_limits.bytes_max);
  EXPECT_EQ(store.client_limits.hello_timeout, defaults.client_limits.hello_timeout);
  EXPECT_EQ(store.client_limits.idle_timeout, defaults.client_limits.idle_timeout);
  EXPECT_EQ(store.client_limits.bytes_in_flight_max, defaults.client_limits.bytes_in_flight_max);
  EXPECT_EQ(store.client_limits.bytes_unsent_max, defaults.client_limits.bytes_unsent_max);
  EXPECT_EQ(store.client_limits.write_timeout, defaults.client_limits.write_timeout);
  const http::ServerOptions door;
  EXPECT_EQ(options_.http.head_timeout, door.head_timeout);
  EXPECT_EQ(options_.http.request_timeout, door.request_timeout);
  EXPECT_EQ(options_.http.idle_timeout, door.idle_timeout);
  EXPECT_EQ(options_.http.connections_max, door.connections_max);
  EXPECT_GE(store.memory_bytes, 32u << 20);
}

TEST_F(KvdOptionsTest, Member_AsInTheContract) {
  ASSERT_EQ(
      read({"--id", "1", "--data-dir", "d1", "--http", "127.0.0.1:8001", "--peer", "127.0.0.1:9001",
            "--cluster", "1=127.0.0.1:9001,2=127.0.0.1:9002,3=127.0.0.1:9003", "--partitions", "16",
            "--replicas", "3", "--insecure"}),
      "");
  EXPECT_EQ(options_.store.node_id, 1u);
  ASSERT_EQ(options_.store.cluster.size(), 3u);
  EXPECT_EQ(options_.store.cluster[2].id, 3u);
  EXPECT_EQ(options_.store.cluster[2].peer, "127.0.0.1:9003");
  EXPECT_EQ(options_.store.partitions, 16u);
  EXPECT_TRUE(options_.store.insecure);
}

TEST_F(KvdOptionsTest, Cluster_AsPeoplePasteIt_Taken) {
  for (const char* list :
       {"1=127.0.0.1:9001, 2=127.0.0.1:9002,", " 1 = 127.0.0.1:9001 ,\n2=127.0.0.1:9002"}) {
    ASSERT_EQ(read({"--id", "1", "--peer", "127.0.0.1:9001", "--cluster", list}), "") << list;
    ASSERT_EQ(options_.store.cluster.size(), 2u) << list;
    EXPECT_EQ(options_.store.cluster[0].peer, "127.0.0.1:9001");
    EXPECT_EQ(options_.store.cluster[1].peer, "127.0.0.1:9002");
  }
  EXPECT_EQ(read({"--id", "1", "--cluster",
                  "1=127.0.0.1\uff1a"
                  "9001"}),
            "--cluster: it has \uff1a (U+FF1A), which is not ASCII; retype it");
}

TEST_F(KvdOptionsTest, BadCluster_NamesTheEntry) {
  for (const char* bad : {"1", "1=", "0=a:1", "x=a:1", "4294967296=a:1"}) {
    EXPECT_EQ(read({"--id", "1", "--cluster", bad}),
              std::string("--cluster: \"") + bad + "\" is not ID=HOST:PORT");
  }
  const std::string needs_id = " needs --id N: a number that no other member has or ever had";
  EXPECT_EQ(read({"--cluster", "1=a:1"}), "--cluster" + needs_id);
  EXPECT_EQ(read({"--peer", "10.0.0.5:9001"}), "--peer" + needs_id);
}

TEST_F(KvdOptionsTest, AllowedNames_ThatNeverMatch_AreRefused) {
  EXPECT_EQ(read({"--allow-host", "db,http://db.example:8001"}),
            "--allow-host: \"http://db.example:8001\" is no host's name: write db.example, without "
            "scheme, port and path");
  EXPECT_NE(read({"--allow-host", "*"}), "");
  EXPECT_NE(read({"--allow-origin", "https://ui.example/"}), "");
}

TEST_F(KvdOptionsTest, IoThreads_AreANumber_OrFollowTheCores) {
  ASSERT_EQ(read({"--io-threads", "5"}), "");
  EXPECT_EQ(options_.http.io_threads, 5u);
  for (const char* wrong : {"65", "-1", "many", ""})
    EXPECT_NE(read({"--io-threads", wrong}).find("--io-threads"), std::string::npos) << wrong;
  for (const auto& [cores, threads] : {std::pair{1u, 0u}, {3, 0}, {4, 2}, {8, 6}, {256, 12}})
    EXPECT_EQ(io_threads_for(cores), threads);
}

TEST_F(KvdOptionsTest, BusyPoll_IsOnUnlikeInTheLibrary_AndCanBeTurnedOff) {
  EXPECT_FALSE(kv::Options().busy_poll);
  ASSERT_EQ(read({}), "");
  EXPECT_TRUE(options_.store.busy_poll);
  ASSERT_EQ(read({"--busy-poll=false"}), "");
  EXPECT_FALSE(options_.store.busy_poll);
  EXPECT_NE(read({"--busy-poll=50us"}).find("--busy-poll"), std::string::npos);
}

TEST_F(KvdOptionsTest, NativeDoor_OnlyWhenAsked_WithItsBounds) {
  ASSERT_EQ(
      read({"--client", "127.0.0.1:7001", "--client-connections-max", "7", "--client-in-flight-max",
            "8", "--client-idle-timeout", "9s", "--client-in-flight-bytes-max", "1MiB",
            "--client-unsent-bytes-max", "2MiB", "--client-write-timeout", "3s"}),
      "");
  EXPECT_EQ(options_.store.client, "127.0.0.1:7001");
  EXPECT_EQ(options_.store.client_limits.connections_max, 7u);
  EXPECT_EQ(options_.store.client_limits.in_flight_max, 8u);
  EXPECT_EQ(options_.store.client_limits.idle_timeout, std::chrono::seconds{9});
  EXPECT_EQ(options_.store.client_limits.bytes_in_flight_max, 1u << 20);
  EXPECT_EQ(options_.store.client_limits.bytes_unsent_max, 2u << 20);
  EXPECT_EQ(options_.store.client_limits.write_timeout, std::chrono::seconds{3});
}

TEST_F(KvdOptionsTest, FewFiles_FewerConnections) {
  ASSERT_EQ(read({}), "");
  EXPECT_FALSE(fit_connections(16'384, options_));
  EXPECT_EQ(options_.http.connections_max, 10'000u);
  EXPECT_EQ(options_.http.watchers_max, 16'384u - 16'384 / 8 - 88 - 128 - 10'000);
  const auto told = fit_connections(4096, options_);
  ASSERT_TRUE(told);
  EXPECT_NE(told->find("4096"), std::string::npos) << *told;
  EXPECT_EQ(options_.http.connections_max + options_.http.watchers_max, 4096u - 600 - 128);

  ASSERT_EQ(read({"--client", "127.0.0.1:7001"}), "");
  EXPECT_TRUE(fit_connections(100, options_));
  EXPECT_LE(options_.http.connections_max + options_.store.client_limits.connections_max, 25u);
  EXPECT_GE(options_.store.client_limits.connections_max, 1u);
}

TEST_F(KvdOptionsTest, FewFiles_ThePrintedLimitsAreThoseInEffect) {
  ASSERT_EQ(read({}), "");
  const Settings printed = with_file_limit(Settings(kvd_settings()), options_, 4096);
  ASSERT_TRUE(fit_connections(4096, options_));
  EXPECT_EQ(printed.number("connections-max"), options_.http.connections_max);
  EXPECT_EQ(printed.number("watchers-max"), options_.http.watchers_max);
  EXPECT_EQ(printed.where("watchers-max"), "lowered from 10000 by ulimit -n 4096");
  EXPECT_FALSE(printed.given("client-connections-max")) << "that port is off";
}

TEST(RecentRefusals, AWarning_LastsFiveMinutesFromTheLatestRefusal) {
  using std::chrono::minutes;
  const kv::RecentRefusals::Time start{};
  kv::RecentRefusals refusals;
  refusals.note(kv::RefusedAt::kHttpConnections, 7, start);
  refusals.note(kv::RefusedAt::kClientConnections, 8, start);
  refusals.note(kv::RefusedAt::kClientConnections, 8, start + minutes{3});
  for (const auto& [after, count] : {std::pair{4, 2U}, {5, 1U}, {8, 0U}}) {
    std::vector<kv::NodeWarning> warnings;
    refusals.add_warnings(warnings, start + minutes{after});
    EXPECT_EQ(warnings.size(), count) << after;
  }
}

TEST_F(KvdOptionsTest, Limits_ReachStoreAndDoor) {
  ASSERT_EQ(read({"--value-bytes-max", "2MiB", "--memory", "128MiB", "--idle-timeout", "2s",
                  "--allow-host", "cairn.example", "--allow-origin", "https://ui.example"}),
            "");
  EXPECT_EQ(options_.store.value_bytes_max, 2u << 20);
  EXPECT_EQ(options_.http.body_bytes_max, 2u << 20);
  EXPECT_EQ(options_.store.memory_bytes, 128u << 20);
  EXPECT_EQ(options_.http.idle_timeout, std::chrono::seconds(2));
  EXPECT_EQ(options_.http.allowed_hosts, std::vector<std::string>{"cairn.example"});
  EXPECT_EQ(options_.http.allowed_origins, std::vector<std::string>{"https://ui.example"});
}

TEST_F(KvdOptionsTest, ValueFileThreshold_IsASizeOrOff) {
  ASSERT_EQ(read({"--value-file-threshold", "4KiB"}), "");
  EXPECT_EQ(options_.store.value_file_threshold, 4096u);
  ASSERT_EQ(read({"--value-file-threshold", "off"}), "");
  EXPECT_EQ(options_.store.value_file_threshold, 0u);
  EXPECT_NE(read({"--value-file-threshold", "0"}).find("or off"), std::string::npos);
}

TEST_F(KvdOptionsTest, TlsFlags_HoldForPeersToo_UnlessTheyHaveTheirOwn) {
  ASSERT_EQ(
      read({"--tls-cert=c", "--tls-key=k", "--tls-ca=a", "--peer-tls-ca=p", "--tls-mode=allow"}),
      "");
  const kv::Options& store = options_.store;
  EXPECT_EQ(store.peer_tls.cert + store.peer_tls.key + store.peer_tls.ca, "ckp");
  EXPECT_EQ(store.client_tls.ca, "a");
  EXPECT_EQ(store.peer_tls_mode, kv::TlsMode::kAllow);
  ASSERT_EQ(read({"--peer-tls-cert=c", "--peer-tls-key=k", "--tls-ca=a", "--tls-mode=prefer"}), "");
  EXPECT_FALSE(store.client_tls.given());
  EXPECT_EQ(store.client_tls_mode, kv::TlsMode::kRequire);
  EXPECT_EQ(store.peer_tls_mode, kv::TlsMode::kPrefer);
  EXPECT_EQ(read({"--tls-mode=off"}), "--tls-mode: must be require, prefer or allow");
}

TEST(OptionRows, NewOption_IsItsFieldAndOneRow) {
  std::uint64_t cache_bytes = 4u << 20;
  kv::OptionTable table;
  table.add(kv::OptionTopic::kStorage, {{"cache_bytes",
                                         &cache_bytes,
                                         {kv::option_ranges::kBytes, 1024, 1u << 30},
                                         "cache",
                                         "its size"}});
  Settings settings(settings_of(table));
  EXPECT_EQ(settings.help(), "  --cache SIZE                its size (default 4MiB)\n");
  const auto variable = [](const std::string& name) {
    return name == "CAIRN_CACHE" ? std::optional<std::string>("2KiB") : std::nullopt;
  };
  EXPECT_EQ(settings.load({"--cache=1"}, variable), "--cache: 1 is out of range: 1KiB .. 1GiB");
  ASSERT_EQ(settings.load({}, variable), std::nullopt);
  EXPECT_EQ(settings.print_config(), "cache = \"2KiB\"  # CAIRN_CACHE\n");
  ASSERT_EQ(write_fields(settings, table), std::nullopt);
  EXPECT_EQ(cache_bytes, 2048u);
  cache_bytes = 1;
  EXPECT_EQ(table.check().error().detail, "cache_bytes: must be from 1 KiB to 1 GiB");
}

TEST(OptionRows, SwitchOrList_KeepsItsDefault_UntilItIsGiven) {
  bool on = true;
  std::vector<std::string> list{"a", "b"};
  kv::OptionTable table;
  table.add(kv::OptionTopic::kStorage, {{"on", &on, {}, "on"}, {"list", &list, {}, "list"}});
  Settings settings(settings_of(table));
  ASSERT_EQ(write_fields(settings, table), std::nullopt);
  EXPECT_TRUE(on);
  EXPECT_EQ(list, (std::vector<std::string>{"a", "b"}));
  const auto nothing = [](const std::string&) { return std::optional<std::string>(); };
  ASSERT_EQ(settings.load({"--on=false", "--list="}, nothing), std::nullopt);
  ASSERT_EQ(write_fields(settings, table), std::nullopt);
  EXPECT_FALSE(on);
  EXPECT_TRUE(list.empty());
}

TEST(OptionRows, NoTwo_ShareANameAFieldOrAFlag) {
  kv::Options options;
  const kv::OptionTable table = kv::option_table(options);
  std::set<std::string> names;
  std::set<const void*> fields;
  for (const kv::OptionRow& row : table.rows()) {
    EXPECT_TRUE(names.insert(row.name).second) << row.name;
    std::visit(
        [&](const auto& field) {
          if constexpr (std::is_pointer_v<std::decay_t<decltype(field)>>) {
            EXPECT_TRUE(fields.insert(field).second) << row.name;
          }
        },
        row.field);
  }
  std::set<std::string> flags;
  for (const Setting& setting : kvd_settings())
    EXPECT_TRUE(flags.insert(setting.name).second) << setting.name;
}

}  // namespace
}  // namespace cairn::tools
