#include <utility>
#include "tools/bench/options/options.h"
#include "tools/lib/settings/flag_makers.h"
#include "tools/lib/settings/tls_flags.h"
#include "tools/lib/settings/token_flags.h"

namespace cairn::tools::bench {
namespace {

Setting adding_up(Setting flag) {
  flag.adds_up = true;
  return flag;
}

std::vector<Setting> main_flags() {
  return {
      {.name = "endpoints",
       .kind = Setting::Kind::kList,
       .argument = "URL,...",
       .fallback = "http://127.0.0.1:8001",
       .help = "http://HOST:PORT, cairn://HOST:PORT or embedded:DIR; also CAIRN_ENDPOINTS"},
      word_flag("workload", "NAME", "put", "put, get, mixed, or another of the workloads below"),
      number_flag("clients", "N", "64", "callers, each of which waits for its answer", 1, 100'000),
      time_flag("duration", "10s", "how long to measure", 0, kFlagDayMs),
      word_flag("rate", "R", "", "send R operations a second on a schedule (an open loop)"),
      switch_flag("capacity",
                  "find the highest rate that meets --slo (p99<10ms without one), and its limit"),
      path_flag("report", "FILE", "write an HTML page with charts")};
}

std::vector<Setting> target_flags() {
  std::vector<Setting> all{
      number_flag("cluster", "N", "",
                  "start N nodes for this run, with the kvd beside this program", 1, 7),
      {.name = "node-flags",
       .argument = "FLAGS",
       .help = "further flags of the nodes of --cluster",
       .flag_only = true,
       .passes_flags = true},
      time_flag("link", "", "the round trip between the nodes of --cluster", 0, kFlagDayMs),
      word_flag("link-rate", "RATE", "",
                "what each link between them carries each way, such as 10MiB a second or 100Mbit"),
      word_flag("target", "KIND", "cairn",
                "the API: cairn, or etcd's v3 by JSON (etcd) or by gRPC (grpc)"),
      switch_flag("sessions",
                  "with cairn://: repeat a write whose answer is lost; it takes effect once"),
      text_flag("watch", "URL,...", "read the metrics at these HTTP endpoints, as cairn:// needs",
                Setting::Kind::kList),
      text_flag("header", "NAME:VALUE",
                "add this header to each request to the HTTP endpoints; also -H, and repeatable"),
      path_flag("data-dir", "DIR", "time fdatasync in this directory, which the nodes use")};
  for (Setting& flag : tls_flags()) all.push_back(std::move(flag));
  for (Setting& flag : token_flags()) all.push_back(std::move(flag));
  return all;
}

std::vector<Setting> data_flags() {
  return {
      word_flag("reads", "PERCENT", "",
                "the share of reads, such as 90%; it implies --workload mixed"),
      path_flag("properties", "FILE",
                "take the workload from this file of YCSB; also -P, and -p NAME=VALUE sets one"),
      word_flag("keys", "N", "100000", "how many keys there are"),
      word_flag("value-size", "SIZE", "256", "the bytes of a value, such as 100 or 1k"),
      word_flag("key-size", "SIZE", "16", "the bytes of a key, without --prefix"),
      word_flag("distribution", "NAME", "",
                "uniform, zipfian or latest, in place of the workload's"),
      number_flag("scan-length", "N", "100", "a scan asks for 1 to N items", 1, 10'000),
      word_flag("consistency", "LEVEL", "linearizable",
                "of reads: linearizable, lease, causal, bounded or eventual"),
      time_flag("max-age", "500ms", "how old the answer to a bounded read may be", 0, kFlagDayMs),
      text_flag("prefix", "P", "put this before every key"),
      switch_flag("overwrite", "do not read the keys first, and replace even the values of others"),
      switch_flag("cleanup", "with --prefix: delete kvbench's keys at the end, also after Ctrl-C"),
      switch_flag("no-load", "do not put all keys first; then a get may find nothing"),
      switch_flag("tagged", "give the keys of --workload txn one tag, and so one partition"),
      number_flag("seed", "S", "1", "the same seed gives the same keys and values")};
}

std::vector<Setting> load_flags() {
  return {
      word_flag("ops", "N", "", "measure N operations, in place of --duration"),
      word_flag("fill", "SIZE", "",
                "measure the writing of so many bytes: random values, in random key order"),
      number_flag("readers", "N", "1",
                  "with --fill: further clients, which get the keys that are written", 0, 100'000),
      word_flag("ramp", "FROM:TO:STEP/TIME", "",
                "raise the rate until it is missed or --slo fails (p99<10ms,errors=0 without one)"),
      time_flag("warmup", "2s", "how long to run before measuring", 0, kFlagDayMs),
      number_flag("runs", "N", "1", "measure N times, and show the median run and the spread", 1,
                  1000),
      number_flag("pipeline", "N", "1", "the operations that each client has in flight", 1, 1024),
      number_flag(
          "connections", "N", "",
          "that the clients share; otherwise one a client, or with cairn:// one a thread and node",
          1, 100'000),
      number_flag("threads", "N", "1", "the threads of the load generator", 1, 64),
      time_flag("timeout", "10s", "how long to wait for an answer", 0, kFlagDayMs)};
}

std::vector<Setting> result_flags() {
  return {
      word_flag("output", "FORMAT", "table", "table, json or csv on stdout; progress is on stderr"),
      adding_up(word_flag("slo", "CLAUSES", "",
                          "exit with 1 unless each run meets all the clauses below")),
      word_flag("check", "WHAT", "",
                "check that the history is linearizable, or with --workload txn serializable"),
      switch_flag("verify", "read every key at the end, to find lost writes"),
      adding_up(word_flag(
          "chaos", "STEPS", "",
          "strike the nodes of --cluster with the faults below: FAULT@TIME[:LENGTH],...")),
      switch_flag("version", "show the version"),
      switch_flag("help", "show this")};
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
  for (Setting& flag : all) flag.is_scaled = flag.kind == Setting::Kind::kNumber;
  return all;
}

}  // namespace cairn::tools::bench
