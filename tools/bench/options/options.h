// kvbench's settings, and what they ask for.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "net/tls/tls_context.h"
#include "tools/bench/cluster/chaos_plan.h"
#include "tools/bench/cluster/relay.h"
#include "tools/bench/drivers/driver.h"
#include "tools/bench/options/headers.h"
#include "tools/bench/verdicts/slo.h"
#include "tools/bench/workloads/work.h"
#include "tools/lib/client/http_message.h"
#include "tools/lib/settings/settings.h"

namespace cairn::tools::bench {

enum class Output { kTable, kJson, kCsv };

struct Options {
  std::vector<Endpoint> endpoints;  // over HTTP
  std::vector<std::string> native;  // or native doors, "host:port"
  bool sessions = false;            // there: writes that may be sent again
  net::TlsFiles tls;                // With any of them, the native port is reached by TLS.
  std::string token;                // for the native door; each HTTP endpoint has its own copy
  std::vector<Endpoint> watch;      // looked at by HTTP; empty: `endpoints`
  Headers headers;                  // for `endpoints`
  std::string embedded;             // or a store in this directory
  std::size_t nodes = 0;            // or processes of kvd, started here
  std::vector<std::string> node_flags;
  LinkShape link;
  std::string link_text;  // as it was given, for the report
  bool etcd = false;      // etcd's API, by its JSON gateway unless `grpc` is set
  bool grpc = false;
  Work work;
  std::shared_ptr<const Mix> own_mix;  // of --reads, --fill or -P; `work` points to it
  Concurrency concurrency;
  Phase phase;
  std::optional<Ramp> ramp;
  bool capacity = false;
  bool adds_clients = false;  // --capacity without --clients
  std::chrono::milliseconds warmup{0};
  std::chrono::milliseconds timeout{0};
  std::uint64_t runs = 1;
  bool load = true;
  bool cleanup = false;
  bool overwrite = false;  // whatever its keys hold
  bool check = false;      // --check linearizable
  bool check_serializable = false;
  bool verify = false;
  std::vector<ChaosStep> chaos;
  std::vector<Clause> slo;
  std::string data_dir;  // whose disk is timed; empty: not known
  std::string report;    // a file of HTML; empty: none
  Output output = Output::kTable;

  [[nodiscard]] const std::vector<Endpoint>& watched() const {
    return watch.empty() ? endpoints : watch;
  }
  [[nodiscard]] bool has_steps() const { return ramp || capacity; }
  [[nodiscard]] bool stamps() const { return check || verify; }
};

struct FlagGroup {
  std::string title;
  std::vector<Setting> flags;
};
/// The flags as the help shows them, and as one table.
[[nodiscard]] std::vector<FlagGroup> bench_flag_groups();
[[nodiscard]] std::vector<Setting> bench_settings();
/// An error says what is wrong and where it came from.
[[nodiscard]] std::optional<std::string> read_bench_options(const Settings& settings,
                                                            Options& options);

}  // namespace cairn::tools::bench
