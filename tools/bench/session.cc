#include "tools/bench/session.h"

#include <sys/random.h>

#include <algorithm>
#include <format>

#include "kv/command/util/count_text.h"
#include "tools/bench/drivers/call_driver.h"
#include "tools/bench/drivers/grpc_loop.h"
#include "tools/bench/drivers/http_driver.h"
#include "tools/bench/drivers/native_target.h"
#include "tools/bench/drivers/store_target.h"
#include "tools/bench/report/progress.h"
#include "tools/bench/steps.h"
#include "tools/bench/text/text.h"
#include "tools/lib/output/console.h"
#include "tools/lib/output/secrets.h"
#include "tools/lib/settings/tls_flags.h"
#include "wal/port/system.h"

namespace cairn::tools::bench {
namespace {

constexpr std::chrono::milliseconds kStall{1000};

std::uint64_t nonce() {
  std::uint64_t value = 0;
  if (::getrandom(&value, sizeof value, 0) != sizeof value) {
    value = static_cast<std::uint64_t>(Clock::now().time_since_epoch().count());
  }
  return value;
}

const char* name_of(Distribution distribution) {
  switch (distribution) {
    case Distribution::kUniform:
      return "uniform";
    case Distribution::kZipfian:
      return "zipfian";
    case Distribution::kLatest:
      break;
  }
  return "latest";
}

bool on_loopback(const std::vector<Endpoint>& endpoints) {
  return std::ranges::all_of(endpoints, &Endpoint::is_loopback);
}

/// What would have been due after an early end is not owed, and neither is what was just due.
void count_unsent_until(Clock::time_point end, RunReport& run) {
  const double seconds = std::chrono::duration<double>(end - run.tally.first).count() - 0.1;
  const auto due = static_cast<std::uint64_t>(std::max(seconds, 0.0) * run.offered);
  run.tally.not_sent = std::min(run.tally.not_sent, due - std::min(due, run.tally.operations));
}

/// Each operation of an open loop takes one interval of the schedule. A clock that stopped at the
/// last answer would leave out the last interval, and show more than the offered rate.
void include_last_interval(RunReport& run) {
  if (run.offered <= 0 || run.tally.operations == 0) return;
  const std::chrono::duration<double> scheduled(static_cast<double>(run.tally.operations) /
                                                run.offered);
  run.tally.last = std::max(
      run.tally.last, run.tally.first + std::chrono::duration_cast<Clock::duration>(scheduled));
}

std::string endpoints_of(const Options& options) {
  std::string text = options.embedded;
  const auto add = [&text](const std::string& url) { text += (text.empty() ? "" : ",") + url; };
  for (const Endpoint& endpoint : options.endpoints) add(endpoint.url());
  for (const std::string& address : options.native) add("cairn://" + address);
  return text;
}

}  // namespace

Session::Session(Options options) : options_(std::move(options)) {
  options_.work.interrupted = &interrupted_;
  options_.work.marks = &marks_;
  if (options_.nodes > 0) {
    const bool cuts = std::any_of(options_.chaos.begin(), options_.chaos.end(),
                                  [](const auto& s) { return s.what == ChaosStep::What::kCut; });
    cluster_ = std::make_unique<Cluster>(Cluster::Plan{
        options_.nodes, options_.node_flags, cuts || !options_.link.is_plain(), options_.link});
  }
}

Session::~Session() {
  // Whoever talks to the nodes ends before they do.
  watcher_.reset();
  driver_.reset();
}

std::optional<Trouble> Session::open() {
  if (cluster_) {
    say("starting " + kv::count_text(options_.nodes, "node"));
    if (auto error = cluster_->start(); !error.empty()) return Trouble{kUnreachable, error};
    options_.endpoints = cluster_->endpoints();
    options_.data_dir = cluster_->directory();
  }
  for (Endpoint& endpoint : options_.endpoints) add_headers(options_.headers, endpoint);
  if (!options_.embedded.empty()) options_.data_dir = options_.embedded;
  if (is_queue()) {
    open_queue();
  } else if (options_.stamps()) {
    audit_ = std::make_unique<Audit>(options_.check, options_.verify, nonce());
  }
  if (options_.work.mix->share(Kind::kTxn) > 0) {
    txns_ = std::make_unique<TxnWork>(options_.work, options_.check_serializable, nonce());
    options_.work.txns = txns_.get();
  }
  driver_ = make_driver();
  if (auto error = driver_->open(options_.concurrency); !error.empty())
    return Trouble{kUnreachable, error};
  report_.environment = look_around(options_.data_dir);
  if (!options_.watched().empty() && !options_.etcd) {
    watcher_ = std::make_unique<Watcher>(options_.watched(), marks_);
  }
  describe();
  return std::nullopt;
}

void Session::open_queue() {
  Work& work = options_.work;
  work.prefix += std::format("{{q}}{:08x}/", static_cast<std::uint32_t>(nonce()));
  work.claims = work.prefix + "claims/";
  work.prefix += "jobs/";
  if (options_.verify) jobs_ = std::make_unique<JobAudit>(work);
  work.jobs = jobs_.get();
}

std::unique_ptr<Driver> Session::make_driver() {
  if (!options_.native.empty()) {
    kv::ClientOptions client;
    client.timeout = options_.timeout;
    client.connect_timeout = std::min(client.connect_timeout, client.timeout);
    client.sessions = options_.sessions;
    client.token = options_.token;
    client.breaker.failures = 0;  // The load is what was asked for, however the cluster fares.
    if (const net::TlsFiles& tls = options_.tls; asks_for_tls(tls))
      client.tls = kv::TlsOptions{tls.cert, tls.key, tls.ca};
    client.calls_max = 10'000'000;  // kvbench bounds them itself
    return std::make_unique<CallDriver>(
        options_.work,
        std::make_unique<NativeTarget>(options_.work, options_.native, options_.concurrency,
                                       client),
        audit_.get());
  }
  const Work& work = options_.work;
  if (!over_http()) {
    return std::make_unique<CallDriver>(
        work, std::make_unique<StoreTarget>(work, options_.embedded), audit_.get());
  }
  const auto protocol = options_.etcd ? etcd_protocol : cairn_protocol;
  LoopMaker loops =
      options_.grpc
          ? grpc_loops(work, options_.stamps(), options_.endpoints, options_.timeout)
          : http_loops(protocol(work, options_.stamps()), options_.endpoints, options_.timeout);
  return std::make_unique<HttpDriver>(work, std::move(loops), audit_.get());
}

void Session::describe() {
  const Work& work = options_.work;
  report_.workload = work.mix->name;
  report_.clients = options_.concurrency.clients - work.readers;
  report_.open_loop = options_.phase.rate > 0 || options_.has_steps();
  report_.seeks_capacity = options_.capacity;
  report_.clauses = options_.slo;
  report_.pipeline = options_.concurrency.pipeline;
  report_.threads = options_.concurrency.threads;
  report_.target = options_.grpc   ? "gRPC"
                   : options_.etcd ? "etcd"
                   : cluster_
                       ? "a cluster of " + std::to_string(options_.nodes) + options_.link_text
                   : over_http()              ? "HTTP"
                   : !options_.native.empty() ? "native"
                                              : "an embedded store";
  report_.consistency = consistency_name(work.consistency);
  report_.distribution = name_of(work.distribution);
  report_.keys = work.keys;
  report_.key_size = work.key_size;
  report_.value_size = work.value_size;
  report_.seed = work.seed;
  report_.reads_percent = work.mix->reads() / 10.0;
  report_.mix = text_of(*work.mix);
  report_.writes = writes();
  report_.scan_length = work.scan_length;
  const Clock::duration duration = options_.ramp ? options_.ramp->hold : options_.phase.duration;
  if (duration != Clock::duration::max())
    report_.duration = std::chrono::duration<double>(duration).count();
  report_.fill_keys = work.fills ? work.keys : 0;
  report_.fill_item_size = work.item_size();
  report_.readers = work.readers;
  for (const std::string& word : options_.node_flags)
    report_.node_flags += (report_.node_flags.empty() ? "" : " ") + without_secrets(word);
  if (!cluster_) report_.endpoints = endpoints_of(options_);
  report_.date = utc_date();
  for (const ChaosStep& step : options_.chaos) {
    report_.chaos += (report_.chaos.empty() ? "" : ",") + step.text;
  }
}

RunResult Session::run_phase(const Phase& phase, const std::string& label) {
  return driver_->run(phase, progress_of(label, options_.work, phase));
}

std::optional<Trouble> Session::warm_up() {
  if (options_.warmup.count() == 0) return std::nullopt;
  Phase phase = options_.phase;
  phase.operations = UINT64_MAX;
  phase.duration = options_.warmup;
  phase.inserts_become = options_.load ? Kind::kPut : Kind::kGet;
  if (options_.ramp) phase.rate = options_.ramp->from;
  if (options_.capacity) phase.rate = CapacitySearch().next()->rate;
  const RunResult result = run_phase(phase, "warmup");
  next_insert_ = std::max(next_insert_, result.tally.next_insert);
  if (!result.lost.empty()) return Trouble{kUnreachable, result.lost};
  return std::nullopt;
}

ClientUse Session::known_use(const Tally& tally) const {
  ClientUse use;
  use.in_process = !options_.embedded.empty();
  use.cores = report_.environment.cores;
  use.same_machine = !options_.watched().empty() && on_loopback(options_.watched());
  for (const RampStep& step : report_.ramp) {
    const auto median = static_cast<double>(step.run.tally.service.quantile(0.5));
    if (step.met() && (use.unloaded == 0 || median < use.unloaded)) use.unloaded = median;
  }
  use.link_round_trip = std::chrono::duration<double, std::nano>(options_.link.round_trip).count();
  if (const auto rate = static_cast<double>(options_.link.bytes_per_second); rate > 0)
    use.link_share = tally.per_second() * (1 - options_.work.mix->reads() / 1000.0) *
                     static_cast<double>(options_.work.item_size()) / rate;
  return use;
}

std::optional<Trouble> Session::run_once(const Phase& phase, const std::string& label, bool chaos,
                                         RunReport& run) {
  if (auto trouble = remove_inserted()) return trouble;
  Phase with_inserts = phase;
  with_inserts.first_insert = next_insert_;
  if (watcher_) watcher_->begin_run();
  marks_.take();
  const MachineTicks ticks = machine_ticks();
  Look own_store{Clock::now(), driver_->own_metrics()};
  const auto begin = Clock::now();
  const double cpu = own_cpu_seconds(), thread_cpu = thread_cpu_seconds();
  RunResult result;
  {
    std::optional<Chaos> trouble;
    if (chaos) trouble.emplace(*cluster_, options_.chaos, marks_);
    result = run_phase(with_inserts, label);
  }
  const auto end = Clock::now();
  next_insert_ = std::max(next_insert_, result.tally.next_insert);
  run.offered = phase.rate;
  run.tally = std::move(result.tally);
  if (is_queue()) run.tally.jobs_by_endpoint.resize(options_.endpoints.size());
  if (interrupted_ || !result.lost.empty())
    count_unsent_until(interrupted_ ? interrupted_at_.load() : end, run);
  include_last_interval(run);
  const double span = std::max(std::chrono::duration<double>(end - begin).count(), 1e-9);
  ClientUse use = known_use(run.tally);
  use.cpu = (own_cpu_seconds() - cpu) / span;
  run.client_share = use.cpu / static_cast<double>(run.tally.applied.threads);
  use.share = use.in_process ? (thread_cpu_seconds() - thread_cpu) / span : run.client_share;
  const MachineTicks ticks_after = machine_ticks();
  use.machine_share = ticks_after.busy_since(ticks);
  run.others_share = ticks_after.others_since(ticks);
  run.stolen_share = ticks_after.stolen_since(ticks);
  Watched watched = watcher_ ? watcher_->end_run() : Watched();
  if (use.in_process)
    watched.spans.push_back(
        {"the store", std::move(own_store), {Clock::now(), driver_->own_metrics()}});
  run.servers = std::move(watched.servers);
  run.marks = marks_.take();
  mark_stalls(run);
  run.bottleneck = find_bottleneck(watched.spans, run.tally, phase.rate, use);
  if (!use.in_process && use.share >= kClientLimit) {
    say("warning: the load generator used " + fixed(100 * use.share, 0) +
        " % of a CPU core in its thread: it may be the limit; see --threads");
  }
  if (!result.lost.empty()) return Trouble{kUnreachable, result.lost};
  if (interrupted_) return Trouble{kFailed, kInterrupted};
  return std::nullopt;
}

void Session::mark_stalls(RunReport& run) const {
  const auto gap = run.tally.longest_write_gap();
  if (!writes() || gap.length < kStall) return;
  run.marks.push_back({run.tally.first + gap.from, "stall",
                       "no write for " + std::to_string(gap.length.count()) + " ms"});
  std::stable_sort(run.marks.begin(), run.marks.end(),
                   [](const Mark& a, const Mark& b) { return a.at < b.at; });
}

std::optional<Trouble> Session::measure() {
  if (auto trouble = warm_up()) return trouble;
  if (interrupted_) return Trouble{kFailed, kInterrupted};
  auto trouble = options_.has_steps() ? measure_steps() : measure_runs();
  if (trouble) report_.cut_short = trouble->text;
  return trouble;
}

std::optional<Trouble> Session::measure_steps() {
  const auto run = [this](const Phase& phase, const std::string& label, RunReport& result) {
    return run_once(phase, label, false, result);
  };
  const auto use_clients = [this](std::size_t clients) {
    options_.concurrency.clients = clients;
    const std::string error = driver_->open(options_.concurrency);
    return error.empty() ? std::nullopt : std::optional(Trouble{kUnreachable, error});
  };
  Steps steps(options_, {run, use_clients, say, port::raise_file_limit() / 2}, report_);
  return options_.capacity ? steps.seek_capacity() : steps.climb();
}

std::optional<Trouble> Session::measure_runs() {
  std::optional<Trouble> trouble;
  for (std::uint64_t i = 1; i <= options_.runs && !trouble; ++i) {
    Phase phase = options_.phase;
    phase.round = i;
    const std::string label = options_.runs == 1 ? "run" : "run " + std::to_string(i);
    RunReport run;
    trouble = run_once(phase, label, !options_.chaos.empty(), run);
    if (trouble && run.tally.operations == 0) break;
    // A part of a run is no sample beside whole ones. It is shown only if there is nothing else.
    if (trouble && i > 1) {
      const std::string errors = run.tally.errors > 0 ? "; in it " + run.tally.errors_text() : "";
      trouble->text += " (" + label + " is left out" + errors + ")";
      break;
    }
    if (options_.runs > 1) say(label + ": " + fixed(run.tally.per_second(), 0) + " ops a second");
    report_.runs.push_back(std::move(run));
  }
  std::vector<std::size_t> order(report_.runs.size());
  for (std::size_t i = 0; i < order.size(); ++i) order[i] = i;
  std::sort(order.begin(), order.end(), [this](std::size_t a, std::size_t b) {
    return report_.runs[a].tally.per_second() < report_.runs[b].tally.per_second();
  });
  if (!order.empty()) report_.median = order[(order.size() - 1) / 2];
  return trouble;
}

}  // namespace cairn::tools::bench
