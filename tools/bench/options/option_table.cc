#include <utility>
#include "tools/bench/options/options.h"
#include "tools/lib/settings/tls_flags.h"
#include "tools/lib/settings/token_flags.h"

namespace cairn::tools::bench {
namespace {

Setting number(const char* name, const char* fallback, const char* help, std::uint64_t max) {
  return {.name = name,
          .kind = Setting::Kind::kNumber,
          .argument = "N",
          .fallback = fallback,
          .help = help,
          .min = 1,
          .max = max,
          .flag_only = true};
}

Setting duration(const char* name, const char* fallback, const char* help) {
  return {.name = name,
          .kind = Setting::Kind::kDuration,
          .argument = "TIME",
          .fallback = fallback,
          .help = help,
          .min = 0,
          .max = 86'400'000,
          .flag_only = true};
}

Setting text(const char* name, const char* argument, const char* fallback, const char* help,
             Setting::Kind kind = Setting::Kind::kWord) {
  return {.name = name,
          .kind = kind,
          .argument = argument,
          .fallback = fallback,
          .help = help,
          .flag_only = true};
}

Setting flag(const char* name, const char* help) {
  return {.name = name, .kind = Setting::Kind::kSwitch, .help = help, .flag_only = true};
}

std::vector<Setting> main_flags() {
  return {{.name = "endpoints",
           .kind = Setting::Kind::kList,
           .argument = "URL,...",
           .fallback = "http://127.0.0.1:8001",
           .help = "http://HOST:PORT, cairn://HOST:PORT or embedded:DIR; also CAIRN_ENDPOINTS"},
          text("workload", "NAME", "put", "put, get, mixed, or another of the workloads below"),
          number("clients", "64", "connections, or callers of an embedded store", 100'000),
          duration("duration", "10s", "how long to measure"),
          text("rate", "R", "", "send R operations a second on a schedule (an open loop)"),
          text("report", "FILE", "", "write an HTML page with charts", Setting::Kind::kPath)};
}

std::vector<Setting> target_flags() {
  std::vector<Setting> all{
      number("cluster", "", "start N nodes for this run, with the kvd beside this program", 7),
      text("node-flags", "FLAGS", "", "further flags of the nodes of --cluster",
           Setting::Kind::kText),
      duration("link", "", "the round trip between the nodes of --cluster"),
      text("link-rate", "RATE", "",
           "what each link between them carries each way, such as 10MiB a second or 100Mbit"),
      text("target", "KIND", "cairn",
           "the API: cairn, or etcd's v3 by JSON (etcd) or by gRPC (grpc)"),
      flag("sessions", "with cairn://: repeat a write whose answer is lost; it takes effect once"),
      {.name = "watch",
       .kind = Setting::Kind::kList,
       .argument = "URL,...",
       .help = "read the metrics at these HTTP endpoints, as cairn:// needs",
       .flag_only = true},
      text("data-dir", "DIR", "", "time fdatasync in this directory, which the nodes use",
           Setting::Kind::kPath)};
  for (Setting& flag : tls_flags()) all.push_back(std::move(flag));
  for (Setting& flag : token_flags()) all.push_back(std::move(flag));
  return all;
}

std::vector<Setting> data_flags() {
  return {
      text("reads", "PERCENT", "", "the share of reads, such as 90%; it implies --workload mixed"),
      text("keys", "N", "100000", "how many keys there are"),
      text("value-size", "SIZE", "256", "the bytes of a value, such as 100 or 1k"),
      text("key-size", "SIZE", "16", "the bytes of a key, without --prefix"),
      text("distribution", "NAME", "", "uniform, zipfian or latest, in place of the workload's"),
      number("scan-length", "100", "a scan asks for 1 to N items", 10'000),
      text("consistency", "LEVEL", "linearizable",
           "of reads: linearizable, lease, causal, bounded or eventual"),
      duration("max-age", "500ms", "how old the answer to a bounded read may be"),
      text("prefix", "P", "", "put this before every key, so that no others are touched",
           Setting::Kind::kText),
      flag("cleanup", "with --prefix: delete kvbench's keys at the end, also after Ctrl-C"),
      flag("no-load", "do not put all keys first; then a get may find nothing"),
      flag("tagged", "give the keys of --workload txn one tag, and so one partition"),
      {.name = "seed",
       .kind = Setting::Kind::kNumber,
       .argument = "S",
       .fallback = "1",
       .help = "the same seed gives the same keys and values",
       .flag_only = true}};
}

std::vector<Setting> load_flags() {
  return {text("ops", "N", "", "measure N operations, in place of --duration"),
          text("fill", "SIZE", "",
               "measure the writing of so many bytes: random values, in random key order"),
          {.name = "readers",
           .kind = Setting::Kind::kNumber,
           .argument = "N",
           .fallback = "1",
           .help = "with --fill: further clients, which get the keys that are written",
           .max = 100'000,
           .flag_only = true},
          text("ramp", "FROM:TO:STEP/TIME", "",
               "raise the rate until it is missed or --slo fails (p99<10ms,errors=0 without one)"),
          duration("warmup", "2s", "how long to run before measuring"),
          number("runs", "1", "measure N times, and show the median run and the spread", 1000),
          number("pipeline", "1", "the operations that each client has in flight", 1024),
          number("threads", "1", "the threads of the load generator", 64),
          duration("timeout", "10s", "how long to wait for an answer")};
}

std::vector<Setting> result_flags() {
  return {text("output", "FORMAT", "table", "table, json or csv on stdout; progress is on stderr"),
          text("slo", "CLAUSES", "", "exit with 1 unless each run meets all the clauses below"),
          text("check", "WHAT", "",
               "check that the history is linearizable, or with --workload txn serializable"),
          flag("verify", "read every key at the end, to find lost writes"),
          text("chaos", "STEPS", "",
               "strike the nodes of --cluster with the faults below: FAULT@TIME[:LENGTH],..."),
          flag("help", "show this")};
}

}  // namespace

std::vector<FlagGroup> bench_flag_groups() {
  return {{"Main flags", main_flags()},
          {"Servers", target_flags()},
          {"Keys and values", data_flags()},
          {"Load", load_flags()},
          {"Results", result_flags()}};
}

std::vector<Setting> bench_settings() {
  std::vector<Setting> all;
  for (const FlagGroup& group : bench_flag_groups())
    all.insert(all.end(), group.flags.begin(), group.flags.end());
  return all;
}

}  // namespace cairn::tools::bench
