#include "tools/bench/options/options.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <sstream>

#include "tools/bench/text/text.h"
#include "tools/bench/workloads/txn_work.h"
#include "tools/bench/workloads/values.h"
#include "tools/lib/settings/setting_values.h"
#include "tools/lib/settings/tls_flags.h"
#include "tools/lib/settings/token_flags.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::bench {
namespace {

using Wrong = std::optional<std::string>;

std::string bad_choice(const Settings& settings, const char* name, const std::string& choices) {
  return settings.where(name) + ": \"" + settings.text(name) + "\" is not " + choices;
}

constexpr std::uint64_t kKeysMax = 1'000'000'000;
constexpr std::uint64_t kInFlightMax = 1'000'000;

enum class Amount { kCount, kSize };

/// Takes the short forms of other load generators too: 1k is 1000 of a count and 1024 of a size.
Wrong read_amount(const Settings& settings, const char* name, Amount kind, std::uint64_t max,
                  std::uint64_t& amount) {
  const std::string& given = settings.text(name);
  const bool is_size = kind == Amount::kSize;
  auto value = is_size ? parse_bytes(given) : parse_number(given);
  if (!value) value = parse_suffixed(given, is_size ? 1024 : 1000);
  if (!value)
    return bad_choice(settings, name,
                      is_size ? "a size, such as 256, 1k or 10GB" : "a number, such as 500 or 10k");
  if (*value < 1 || *value > max)
    return settings.where(name) + ": " + given + " is out of range: 1 .. " + std::to_string(max);
  amount = *value;
  return std::nullopt;
}

constexpr std::string_view kNative = "cairn://";

Wrong read_native(const Settings& settings, Options& options) {
  for (const std::string& part : settings.list("endpoints")) {
    if (!part.starts_with(kNative) || part.size() == kNative.size())
      return settings.where("endpoints") + ": \"" + part +
             "\" is no endpoint, such as cairn://127.0.0.1:7001";
    options.native.push_back(part.substr(kNative.size()));
  }
  return std::nullopt;
}

/// The token is Cairn's, so etcd is not shown it.
Wrong read_credentials(const Settings& settings, Options& options) {
  if (options.etcd) return std::nullopt;
  if (auto wrong = read_token(settings, options.token)) return wrong;
  for (auto* list : {&options.endpoints, &options.watch})
    for (Endpoint& endpoint : *list) entrust(endpoint, options.token);
  for (const std::string& address : options.native) {
    auto door = parse_endpoint(address);
    if (door && !asks_for_tls(options.tls)) entrust(*door, options.token);
  }
  return std::nullopt;
}

/// Returns bytes a second.
std::optional<std::uint64_t> parse_rate(std::string_view text) {
  if (text.ends_with("/s")) text.remove_suffix(2);
  constexpr std::array<std::pair<std::string_view, std::uint64_t>, 4> kUnits{
      {{"kbit", 125}, {"Kbit", 125}, {"Mbit", 125'000}, {"Gbit", 125'000'000}}};
  for (const auto& [unit, bytes] : kUnits) {
    if (!text.ends_with(unit)) continue;
    const auto count = parse_number(text.substr(0, text.size() - unit.size()));
    return count && *count <= UINT32_MAX ? std::optional(*count * bytes) : std::nullopt;
  }
  const auto bytes = parse_bytes(text);
  return bytes ? bytes : parse_suffixed(text);
}

Wrong read_link(const Settings& settings, Options& options) {
  constexpr std::uint64_t kRateMin = 12'500;
  if (!settings.given("link") && !settings.given("link-rate")) return std::nullopt;
  if (options.nodes < 2) return "--link and --link-rate need --cluster 2 or more";
  if (settings.given("link")) {
    options.link.round_trip = settings.duration("link");
    options.link_text = ", " + settings.text("link") + " apart";
  }
  if (options.link.round_trip > std::chrono::seconds{1})
    return settings.where("link") +
           ": must be 1s at most, or the nodes could not shake hands in time";
  if (!settings.given("link-rate")) return std::nullopt;
  const auto rate = parse_rate(settings.text("link-rate"));
  if (!rate || *rate < kRateMin)
    return bad_choice(settings, "link-rate", "a rate of 100kbit or more, such as 100Mbit or 10MiB");
  options.link.bytes_per_second = *rate;
  options.link_text += ", linked at " + settings.text("link-rate");
  return std::nullopt;
}

Wrong read_target(const Settings& settings, Options& options) {
  const std::string& endpoints = settings.text("endpoints");
  constexpr std::string_view kEmbedded = "embedded:";
  if (settings.given("cluster")) {
    if (settings.given("endpoints")) return "--cluster and --endpoints contradict each other";
    options.nodes = settings.number("cluster");
  } else if (endpoints.starts_with(kEmbedded)) {
    options.embedded = endpoints.substr(kEmbedded.size());
    if (options.embedded.empty()) return "embedded: needs a directory, as in embedded:bench-data";
    if (auto wrong = settle_path(options.embedded))
      return settings.where("endpoints") + ": " + *wrong;
  } else if (endpoints.starts_with(kNative)) {
    if (auto wrong = read_native(settings, options)) return wrong;
  } else if (auto error = parse_endpoints(endpoints, options.endpoints)) {
    return settings.where("endpoints") + ": " + *error;
  }
  if (auto error = settings.given("watch") ? parse_endpoints(settings.text("watch"), options.watch)
                                           : std::nullopt) {
    return settings.where("watch") + ": " + *error;
  }
  for (auto* list : {&options.endpoints, &options.watch})
    if (auto error = secure_endpoints(settings, *list)) return error;
  options.tls = tls_files(settings);
  options.sessions = settings.on("sessions");
  if (options.sessions && options.native.empty()) return "--sessions needs cairn:// endpoints";
  const std::string& target = settings.text("target");
  options.grpc = target == "grpc";
  options.etcd = target == "etcd" || options.grpc;
  if (target != "cairn" && !options.etcd)
    return bad_choice(settings, "target", "cairn, etcd or grpc") +
           (parse_number(target) ? "; YCSB's target is --rate here" : "");
  if (options.etcd && options.endpoints.empty())
    return "--target " + target + " needs HTTP endpoints";
  if (options.grpc &&
      std::ranges::any_of(options.endpoints, [](const Endpoint& e) { return !e.path.empty(); }))
    return "gRPC cannot be served below a path: leave it out of --endpoints";
  if (settings.given("node-flags") && options.nodes == 0) return "--node-flags needs --cluster";
  if (auto wrong = read_link(settings, options)) return wrong;
  std::istringstream flags(settings.text("node-flags"));
  for (std::string word; flags >> word;) options.node_flags.push_back(word);
  if (!options.headers.empty() && options.endpoints.empty() && options.nodes == 0)
    return "--header needs HTTP endpoints";
  return read_credentials(settings, options);
}

Wrong read_mix(const Settings& settings, Options& options) {
  Work& work = options.work;
  work.mix = find_mix(
      settings.given("reads") && !settings.given("workload") ? "mixed" : settings.text("workload"));
  if (options.own_mix) work.mix = options.own_mix.get();
  if (work.mix == nullptr) {
    std::string names;
    for (const Mix& mix : mixes()) (names += names.empty() ? "" : ", ") += mix.name;
    return bad_choice(settings, "workload", "one of " + names);
  }
  work.distribution = work.mix->distribution;
  const std::string& distribution = settings.text("distribution");
  if (distribution == "uniform") {
    work.distribution = Distribution::kUniform;
  } else if (distribution == "zipfian") {
    work.distribution = Distribution::kZipfian;
  } else if (distribution == "latest") {
    work.distribution = Distribution::kLatest;
  } else if (!distribution.empty()) {
    return bad_choice(settings, "distribution", "uniform, zipfian or latest");
  }
  return std::nullopt;
}

Wrong read_share_of_reads(const Settings& settings, Options& options) {
  if (!settings.given("reads")) return std::nullopt;
  std::string_view given = settings.text("reads");
  const bool has_sign = given.ends_with('%');
  const double percent = parse_decimal(given.substr(0, given.size() - has_sign)).value_or(-1);
  const double per_mille = std::round(10 * percent);
  // A bare 0.9 may well be meant as 90 %.
  if (percent < 0 || percent > 100 || std::abs(10 * percent - per_mille) > 1e-6 ||
      (!has_sign && percent > 0 && percent <= 1))
    return bad_choice(settings, "reads", "a share from 0% to 100%, such as 90% or 99.5%");
  Mix mix = *options.work.mix;
  if (mix.reads() == 0 || mix.reads() == 1000)
    return "--reads needs a workload that both reads and writes, such as mixed";
  for (std::size_t i = 0; i < kKinds; ++i) {
    const bool reads = static_cast<Kind>(i) == Kind::kGet || static_cast<Kind>(i) == Kind::kScan;
    if (mix.per_mille[i] > 0)
      mix.per_mille[i] = static_cast<unsigned>(reads ? per_mille : 1000 - per_mille);
  }
  options.own_mix = std::make_shared<Mix>(mix);
  options.work.mix = options.own_mix.get();
  return std::nullopt;
}

Wrong read_fill(const Settings& settings, Options& options) {
  if (!settings.given("fill"))
    return settings.given("readers") ? Wrong("--readers needs --fill") : Wrong();
  for (const char* other : {"workload", "reads", "keys", "distribution", "duration", "ops", "rate",
                            "ramp", "runs", "capacity"})
    if (settings.given(other))
      return "--fill and --" + std::string(other) + " contradict each other";
  if (settings.given("warmup") && settings.duration("warmup").count() > 0)
    return "--fill measures from its first write: leave out --warmup";
  if (settings.number("pipeline") > 1)
    return "with --pipeline the readers of --fill would wait behind writes: raise --clients";
  if (settings.number("clients") < settings.number("threads"))
    return "--fill needs at least as many --clients as --threads";
  Work& work = options.work;
  std::uint64_t bytes = 0;
  if (auto error = read_amount(settings, "fill", Amount::kSize, kKeysMax * work.item_size(), bytes))
    return error;
  work.keys = (bytes + work.item_size() - 1) / work.item_size();
  work.fills = true;
  work.readers = settings.number("readers");
  options.own_mix = std::make_shared<Mix>(Mix{"fill", {0, 1000}, Distribution::kUniform, ""});
  work.mix = options.own_mix.get();
  return std::nullopt;
}

Wrong read_sizes(const Settings& settings, Work& work) {
  std::uint64_t key_size = 0, value_size = 0;
  if (auto error = read_amount(settings, "key-size", Amount::kSize, 4096, key_size)) return error;
  if (auto error = read_amount(settings, "value-size", Amount::kSize, 8u << 20, value_size))
    return error;
  work.key_size = key_size;
  work.value_size = value_size;
  return read_amount(settings, "keys", Amount::kCount, kKeysMax, work.keys);
}

Wrong read_consistency(const Settings& settings, Options& options) {
  using enum Consistency;
  constexpr std::array kLevels{kLinearizable, kLease, kCausal, kBounded, kEventual};
  const auto* const level =
      std::ranges::find(kLevels, settings.text("consistency"), consistency_name);
  if (level == kLevels.end())
    return bad_choice(settings, "consistency", "linearizable, lease, causal, bounded or eventual");
  options.work.consistency = *level;
  options.work.max_age = settings.duration("max-age");
  if (settings.given("max-age") && *level != kBounded)
    return "--max-age needs --consistency bounded";
  if (options.work.max_age.count() == 0) return "--max-age must not be 0";
  if (options.etcd && (*level == kCausal || *level == kBounded))
    return "etcd has no causal or bounded reads: use --consistency linearizable or eventual";
  return std::nullopt;
}

Wrong check_txn_work(const Options& options) {
  const Work& work = options.work;
  const bool queue = work.mix->share(Kind::kQueue) > 0;
  if (options.etcd && (queue || work.mix->keyed))
    return "--workload " + std::string(work.mix->name) + " needs --target cairn";
  if (!options.grpc && work.mix->share(Kind::kGuarded) + work.mix->share(Kind::kList) > 0)
    return "--workload " + std::string(work.mix->name) + " needs --target grpc";
  if (queue && options.check) return "--workload queue is checked by --verify, not by --check";
  if (queue && !options.load) return "--workload queue needs its jobs: leave out --no-load";
  if (queue && options.verify && work.keys > kAccountsMax)
    return "--verify follows a queue of up to " + std::to_string(kAccountsMax) + " --keys";
  if (work.mix->share(Kind::kTxn) == 0)
    return options.check_serializable ? Wrong("--check serializable needs --workload txn")
                                      : Wrong();
  if (options.stamps())
    return "--workload txn is checked by --check serializable, not by linearizable or --verify";
  if (options.check_serializable && !options.load)
    return "--check serializable and --no-load contradict each other";
  if (work.consistency != Consistency::kLinearizable)
    return "transactions are always strict serializable: leave out --consistency";
  if (work.keys < 2 || work.keys > kAccountsMax)
    return "--workload txn needs --keys from 2 to " + std::to_string(kAccountsMax);
  if (work.value_size < kStampSize)
    return "--workload txn needs values of " + std::to_string(kStampSize) + " bytes or more";
  return std::nullopt;
}

/// Keys go into JSON as they are, so a prefix must need no escapes there.
Wrong read_prefix(const Settings& settings, Options& options) {
  constexpr std::size_t kKeyBytesMax = 4096;
  const std::string& prefix = options.work.prefix = settings.text("prefix");
  for (std::string_view rest = prefix; !rest.empty(); rest.remove_prefix(utf8_length(rest))) {
    const auto byte = static_cast<unsigned char>(rest[0]);
    if (utf8_length(rest) == 0 || byte < ' ' || byte == 0x7f || byte == '"' || byte == '\\')
      return "--prefix must be UTF-8 text without double quotes, backslashes or control characters";
  }
  if (prefix.size() + options.work.key_size > kKeyBytesMax)
    return "--prefix and --key-size make keys of more than 4096 bytes: shorten one of them";
  options.overwrite = settings.on("overwrite");
  options.cleanup = settings.on("cleanup");
  if (options.cleanup && prefix.empty()) return "--cleanup needs --prefix, such as --prefix bench/";
  return std::nullopt;
}

Wrong read_work(const Settings& settings, Options& options) {
  Work& work = options.work;
  if (auto error = read_mix(settings, options)) return error;
  if (auto error = read_consistency(settings, options)) return error;
  if (auto error = read_sizes(settings, work)) return error;
  if (auto error = read_prefix(settings, options)) return error;
  if (auto error = read_fill(settings, options)) return error;
  if (auto error = read_share_of_reads(settings, options)) return error;
  work.scan_length = settings.number("scan-length");
  work.seed = settings.number("seed");
  work.tagged = settings.on("tagged");
  if (work.tagged && work.mix->share(Kind::kTxn) == 0) return "--tagged needs --workload txn";
  // Inserted keys have larger numbers than those that are loaded.
  constexpr std::size_t kInsertSize = 12;
  std::size_t least = key_size_min(work.keys);
  if (work.mix->adds_keys()) least = std::max(least, kInsertSize);
  if (work.mix->share(Kind::kTxn) > 0) least += txn_prefix(work).size();
  if (work.key_size < least) {
    return settings.where("key-size") + ": " + std::to_string(work.keys) + " keys of " +
           std::string(work.mix->name) + " need at least " + std::to_string(least) + " bytes";
  }
  options.load = !settings.on("no-load") && !work.fills;
  work.absent_is_error = options.load || work.fills;
  return std::nullopt;
}

Wrong read_rates(const Settings& settings, Options& options) {
  if (settings.given("rate")) {
    const auto rate = parse_scaled(settings.text("rate"));
    if (!rate || *rate <= 0 || *rate > 1e8) {
      return bad_choice(settings, "rate", "a number of operations a second");
    }
    options.phase.rate = *rate;
  }
  if (settings.given("ramp")) {
    for (const char* other : {"rate", "duration", "ops", "runs"}) {
      if (settings.given(other))
        return "--ramp and --" + std::string(other) + " contradict each other";
    }
    Ramp ramp;
    if (auto error = parse_ramp(settings.text("ramp"), ramp)) {
      return settings.where("ramp") + ": " + *error;
    }
    options.ramp = ramp;
  }
  options.capacity = settings.on("capacity");
  options.adds_clients = options.capacity && !settings.given("clients");
  for (const char* other : {"rate", "ramp", "ops", "runs", "chaos"})
    if (options.capacity && settings.given(other))
      return "--capacity and --" + std::string(other) + " contradict each other";
  return std::nullopt;
}

Wrong read_connections(const Settings& settings, Options& options) {
  if (!settings.given("connections")) return std::nullopt;
  if (!options.embedded.empty()) return "an embedded store has no --connections: give --clients";
  if (options.work.fills && options.native.empty())
    return "with --connections the readers of --fill would wait behind writes: give --clients";
  Concurrency& load = options.concurrency;
  load.connections = settings.number("connections");
  if (!settings.given("clients")) load.clients = std::max(load.clients, load.connections);
  if (load.connections > load.slots())
    return "some of the --connections would be idle: raise --clients, or leave it out";
  return std::nullopt;
}

Wrong read_load(const Settings& settings, Options& options) {
  if (settings.given("ops") && settings.given("duration")) {
    return "--ops and --duration contradict each other";
  }
  if (settings.given("ops")) {
    if (auto error =
            read_amount(settings, "ops", Amount::kCount, UINT64_MAX - 1, options.phase.operations))
      return error;
  } else if (!options.work.fills) {
    options.phase.duration = settings.duration("duration");
    if (options.phase.duration <= Clock::duration::zero()) return "--duration must not be 0";
  }
  options.concurrency.clients = settings.number("clients") + options.work.readers;
  options.concurrency.pipeline = settings.number("pipeline");
  if (options.concurrency.slots() > kInFlightMax)
    return "--clients times --pipeline must be " + std::to_string(kInFlightMax) + " at most";
  options.concurrency.threads = settings.number("threads");
  if (!options.work.fills) options.warmup = settings.duration("warmup");
  options.work.timeout = options.timeout = settings.duration("timeout");
  if (options.timeout.count() == 0) return "--timeout must not be 0";
  options.runs = settings.number("runs");
  if (auto error = read_connections(settings, options)) return error;
  return read_rates(settings, options);
}

Wrong read_checks(const Settings& settings, Options& options) {
  if (auto error = parse_slo(settings.text("slo"), options.slo)) {
    return settings.where("slo") + ": " + *error;
  }
  const std::string& check = settings.text("check");
  options.check_serializable = check == "serializable";
  if (!check.empty() && check != "linearizable" && !options.check_serializable) {
    return bad_choice(settings, "check", "linearizable or serializable");
  }
  options.check = check == "linearizable" || asks_for(options.slo, Clause::What::kLinearizable);
  options.verify = settings.on("verify") || asks_for(options.slo, Clause::What::kVerified);
  if (options.stamps() && options.work.value_size < kStampSize) {
    return "--check and --verify need values of " + std::to_string(kStampSize) + " bytes or more";
  }
  if (options.check && options.work.consistency > Consistency::kLease) {
    return "--check linearizable and --consistency " + settings.text("consistency") +
           " contradict each other";
  }
  return check_txn_work(options);
}

Wrong read_verdict(const Settings& settings, Options& options) {
  if (auto error = read_checks(settings, options)) return error;
  if (auto error = parse_chaos(settings.text("chaos"), options.chaos)) {
    return settings.where("chaos") + ": " + *error;
  }
  if (!options.chaos.empty() && options.nodes == 0) {
    return "--chaos needs --cluster: kvbench harms only nodes that it started";
  }
  if (!options.chaos.empty() && options.nodes < 3) {
    return "--chaos needs --cluster 3 or more: without a majority there is nothing to measure";
  }
  if (!options.chaos.empty() && options.ramp) return "--chaos and --ramp contradict each other";
  const auto until = options.phase.duration;
  for (const ChaosStep& step : options.chaos) {
    if (step.at >= until) return settings.where("chaos") + ": " + step.text + " is after the end";
  }
  options.data_dir = settings.text("data-dir");
  options.report = settings.text("report");
  const std::string& output = settings.text("output");
  if (output == "table") {
    options.output = Output::kTable;
  } else if (output == "json") {
    options.output = Output::kJson;
  } else if (output == "csv") {
    options.output = Output::kCsv;
  } else {
    return bad_choice(settings, "output", "table, json or csv");
  }
  return std::nullopt;
}

}  // namespace

Wrong read_bench_options(const Settings& settings, Options& options) {
  if (auto error = read_target(settings, options)) return error;
  if (auto error = read_work(settings, options)) return error;
  if (auto error = read_load(settings, options)) return error;
  return read_verdict(settings, options);
}

}  // namespace cairn::tools::bench
