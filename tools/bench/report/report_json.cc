#include <algorithm>
#include <cmath>

#include "tools/bench/report/report.h"
#include "tools/bench/text/json_writer.h"

namespace cairn::tools::bench {
namespace {

double micros(double nanoseconds) {
  return nanoseconds / 1000;
}

template <class H>
void add_histogram(JsonWriter& json, std::string_view name, const H& histogram) {
  json.open(name);
  for (const Quantile& q : told_quantiles()) {
    json.decimal(q.name, micros(static_cast<double>(histogram.quantile(q.share))), 1);
  }
  json.decimal("max", micros(static_cast<double>(histogram.max())), 1);
  json.decimal("mean", micros(histogram.mean()), 1);
  json.close();
}

void add_by_kind(JsonWriter& json, const Tally& tally) {
  json.open("by_operation");
  for (std::size_t i = 0; i < kKinds; ++i) {
    const Histogram& histogram = tally.by_kind[i];
    if (histogram.count() == 0) continue;
    json.open(kind_name(static_cast<Kind>(i))).number("ops", histogram.count());
    add_histogram(json, "latency_us", histogram);
    json.close();
  }
  json.close();
}

void add_shares(JsonWriter& json, const Tally& tally) {
  if (!tally.errors_by_fault.empty()) {
    json.open("errors_by_fault");
    for (const auto& [fault, count] : tally.errors_by_fault) json.number(fault, count);
    json.close();
  }
  if (tally.jobs_by_endpoint.empty()) return;
  json.open_list("jobs_by_endpoint");
  for (const std::uint64_t jobs : tally.jobs_by_endpoint) json.number({}, jobs);
  json.close_list();
}

/// Adds a slot's counts to the open object, and closes it.
void close_with_slot(JsonWriter& json, const Series::Slot& slot) {
  json.number("ops", slot.operations - slot.errors);
  json.number("errors", slot.errors).number("writes", slot.writes);
  json.decimal("p50_us", micros(static_cast<double>(slot.latency.quantile(0.5))), 1);
  json.decimal("p99_us", micros(static_cast<double>(slot.latency.quantile(0.99))), 1);
  json.decimal("max_us", micros(static_cast<double>(slot.latency.max())), 1);
  json.close();
}

void add_fine_series(JsonWriter& json, const Tally& tally) {
  constexpr double kWidth = std::chrono::duration<double>(Series::kFineWidth).count();
  const std::vector<Series::Slot>& slots = tally.series.fine_slots();
  if (slots.empty()) return;
  json.decimal("fine_series_seconds", kWidth, 1);
  json.open_list("fine_series");
  for (std::size_t i = 0; i < slots.size(); ++i)
    close_with_slot(json.open().decimal("second", static_cast<double>(i) * kWidth, 1), slots[i]);
  json.close_list();
}

void add_series(JsonWriter& json, const Tally& tally) {
  json.number("series_seconds", static_cast<std::uint64_t>(tally.series.width().count()));
  json.open_list("series");
  const auto width = static_cast<std::uint64_t>(tally.series.width().count());
  std::uint64_t second = 0;
  for (const Series::Slot& slot : tally.series.slots()) {
    close_with_slot(json.open().number("second", second), slot);
    second += width;
  }
  json.close_list();
}

void add_marks(JsonWriter& json, const RunReport& run) {
  json.open_list("marks");
  for (const Mark& mark : run.marks) {
    json.open();
    json.decimal("second", std::chrono::duration<double>(mark.at - run.tally.first).count(), 3);
    json.text("kind", mark.kind).text("text", mark.text).close();
  }
  json.close_list();
}

void add_servers(JsonWriter& json, const RunReport& run) {
  json.open_list("servers");
  for (const ServerSeries& server : run.servers) {
    json.open().text("node", server.node).open_list("series");
    for (const ServerSample& sample : server.samples) {
      const std::chrono::duration<double> second = sample.at - run.tally.first;
      json.open().decimal("second", std::max(second.count(), 0.0), 1);
      for (std::size_t i = 0; i < kResources.size(); ++i)
        if (const auto& bytes = sample.bytes[i]) json.decimal(kResources[i].field, *bytes, 0);
      if (sample.follows_gap) json.truth("follows_gap", true);
      json.close();
    }
    json.close_list().close();
  }
  json.close_list();
}

void add_outcome(JsonWriter& json, const Report& report) {
  json.text("date", report.date).truth("cut_short", !report.cut_short.empty());
  if (!report.failure.empty()) json.text("failure", report.failure);
  json.open_list("warnings");
  for (const std::string& warning : warnings_of(report)) json.text({}, warning);
  json.close_list();
  if (report.fill_keys == 0) return;
  json.open("fill").number("bytes", report.filled_bytes());
  json.number("bytes_wanted", report.fill_keys * report.fill_item_size);
  json.decimal("bytes_per_second",
               static_cast<double>(report.filled_bytes()) / report.shown().tally.seconds(), 0);
  json.close();
}

void add_gap(JsonWriter& json, const Tally& tally) {
  const auto gap = tally.longest_write_gap();
  json.open("longest_write_gap");
  json.number("ms", static_cast<std::uint64_t>(gap.length.count()));
  json.decimal("second", static_cast<double>(gap.from.count()) / 1e3, 3).close();
}

void add_percentiles(JsonWriter& json, const char* name, const Histogram& histogram) {
  json.open_list(name);
  for (const double percent :
       {0.0, 1.0, 5.0, 10.0, 25.0, 50.0, 75.0, 90.0, 95.0, 99.0, 99.5, 99.9, 99.99, 99.999}) {
    json.open().decimal("percent", percent, 3);
    json.decimal("us", micros(static_cast<double>(histogram.quantile(percent / 100))), 1).close();
  }
  json.close_list();
}

// A bar for each factor of the square root of 2, empty ones at the ends left out.
void add_bars(JsonWriter& json, const Histogram& histogram) {
  json.open_list("histogram_us");
  std::uint64_t below = 0;
  for (double bound = 1000; below < histogram.count(); bound *= std::sqrt(2)) {
    const std::uint64_t up_to = histogram.count_to(static_cast<std::uint64_t>(bound));
    if (up_to > 0) {
      json.open().decimal("to", micros(bound), 2).number("ops", up_to - below).close();
    }
    below = up_to;
  }
  json.close_list();
}

void add_bottleneck(JsonWriter& json, const Report& report) {
  const Bottleneck& b = report.diagnosed().bottleneck;
  json.decimal("client_cpu_percent", 100 * report.shown().client_share, 1);
  json.text("bottleneck", report.bottleneck());
  json.open_list("stages");
  for (const StageUse& use : b.stages) {
    json.open().text("node", use.node).text("stage", use.stage);
    json.decimal("busy_percent", 100 * use.share, 1).text("detail", use.detail).close();
  }
  json.close_list();
  json.open("server_us").decimal("request", micros(b.request), 1);
  json.decimal("consensus_round", micros(b.round), 1).decimal("log_sync", micros(b.sync), 1);
  json.close();
}

void add_run(JsonWriter& json, const RunReport& run) {
  json.open();
  if (run.offered > 0) json.decimal("offered", run.offered, 1);
  json.decimal("ops_per_second", run.tally.per_second(), 1).number("errors", run.tally.errors);
  add_histogram(json, "latency_us", run.tally.latency);
  json.number("ops", run.tally.operations).number("not_sent", run.tally.not_sent);
  json.close();
}

/// Has an entry for each target, which is null unless the step has a latency to show for it.
void add_found_latencies(JsonWriter& json, const std::vector<Clause>& targets,
                         const RampStep& step) {
  json.open_list("targets_us");
  for (std::size_t i = 0; i < std::min(targets.size(), step.clauses.size()); ++i) {
    const double found = step.clauses[i].figure;
    const bool is_latency =
        targets[i].what == Clause::What::kQuantile && found > 0 && std::isfinite(found);
    is_latency ? json.decimal({}, micros(found), 1) : json.null({});
  }
  json.close_list();
}

void add_runs(JsonWriter& json, const Report& report) {
  json.open_list("runs");
  for (const RunReport& run : report.runs) add_run(json, run);
  json.close_list();
  if (report.ramp.empty()) return;
  json.open_list("ramp");
  for (const RampStep& step : report.ramp) {
    json.open().decimal("offered", step.run.offered, 1);
    json.decimal("ops_per_second", step.run.tally.per_second(), 1);
    json.number("ops", step.run.tally.operations);
    json.truth("reached", step.reached).truth("met", step.met());
    add_histogram(json, "latency_us", step.run.tally.latency);
    json.number("errors", step.run.tally.errors).number("not_sent", step.run.tally.not_sent);
    json.number("clients", step.run.tally.applied.clients).truth("confirms", step.confirms);
    json.truth("repeated", !step.first_try.empty()).text("outcome", step.outcome());
    add_found_latencies(json, report.targets, step);
    json.close();
  }
  json.close_list();
  if (report.knee) {
    json.decimal("knee", report.ramp[*report.knee].run.offered, 1);
  } else {
    json.null("knee");
  }
  json.truth("knee_found", report.found_knee());
  if (report.failed) json.decimal("lowest_failed", report.diagnosed().offered, 1);
  if (report.found_capacity())
    json.decimal("capacity", report.shown().offered, 0);
  else if (report.seeks_capacity)
    json.null("capacity");
  json.open_list("targets");
  for (const Clause& clause : report.targets) {
    json.open().text("clause", clause.text);
    if (clause.what == Clause::What::kQuantile) json.decimal("us", micros(clause.bound), 1);
    json.close();
  }
  json.close_list();
}

void add_applied(JsonWriter& json, const Tally& tally) {
  json.open("applied").number("connections", tally.applied.connections);
  json.number("threads", tally.applied.threads).decimal("in_flight", tally.in_flight(), 1);
  json.text("text", applied_text(tally)).close();
}

void add_verdicts(JsonWriter& json, const Report& report) {
  if (report.check) {
    json.open("check").truth("linearizable", report.check->linearizable);
    json.number("operations", report.check->events).number("keys", report.check->keys);
    json.number("one_key_in", report.check->one_in).text("why", report.check->why).close();
  }
  if (const auto& found = report.serializable) {
    json.open("check").truth("serializable", found->good());
    json.number("total", found->total).number("expected_total", found->expected_total);
    json.number("operations", found->list_transactions).text("anomaly", found->anomaly.name);
    json.text("why", found->anomaly.why).close();
  }
  if (report.verify) {
    json.open("verify").number("keys", report.verify->keys).number("lost", report.verify->lost);
    json.number("unreadable", report.verify->unreadable);
    if (const auto& jobs = report.verify->jobs) {
      json.number("finished", jobs->finished).number("repeated", jobs->repeated);
      json.number("claimed_twice", jobs->shared);
    }
    json.number("one_key_in", report.verify->one_in).close();
  }
  if (report.slo.empty()) return;
  json.open_list("slo");
  for (const ClauseVerdict& verdict : report.slo) {
    json.open().text("clause", verdict.text).text("found", verdict.found);
    json.truth("met", verdict.met).close();
  }
  json.close_list();
}

void add_setting(JsonWriter& json, const Report& report) {
  json.open("settings").text("target", report.target).number("pipeline", report.pipeline);
  json.number("threads", report.threads).number("keys", report.keys);
  json.number("key_size", report.key_size).number("value_size", report.value_size);
  json.text("distribution", report.distribution).text("consistency", report.consistency);
  json.truth("open_loop", report.open_loop).number("seed", report.seed);
  json.text("chaos", report.chaos).text("endpoints", report.endpoints);
  json.text("node_flags", report.node_flags).decimal("reads_percent", report.reads_percent, 1);
  json.number("scan_length", report.scan_length).decimal("duration_seconds", report.duration, 3);
  json.number("readers", report.readers).truth("writes", report.writes).text("mix", report.mix);
  json.number("connections", report.shown().tally.applied.connections_asked).close();
  const Environment& e = report.environment;
  json.open("environment").text("cpu", e.cpu).number("cores", e.cores).text("kernel", e.kernel);
  json.text("filesystem", e.filesystem).text("compiler", e.compiler).text("build", e.build);
  json.text("version", e.version).text("fdatasync_of", e.disk_of);
  json.decimal("fdatasync_p50_us", micros(static_cast<double>(e.sync.quantile(0.5))), 1);
  json.decimal("fdatasync_p99_us", micros(static_cast<double>(e.sync.quantile(0.99))), 1).close();
}

}  // namespace

std::string report_json(const Report& report) {
  const RunReport& run = report.shown();
  const Tally& tally = run.tally;
  JsonWriter json;
  json.open().text("workload", report.workload).number("clients", report.clients);
  json.decimal("seconds", tally.seconds(), 3).number("ops", tally.operations);
  json.number("errors", tally.errors).open("errors_by_code");
  for (const auto& [code, count] : tally.errors_by_code) json.number(code, count);
  json.close().decimal("ops_per_second", tally.per_second(), 1);
  add_histogram(json, "latency_us", tally.latency);
  if (report.open_loop) add_histogram(json, "service_us", tally.service);
  if (tally.errors > 0) add_histogram(json, "failed_us", tally.failing);
  if (run.offered > 0) json.decimal("offered_per_second", run.offered, 1);
  if (tally.not_sent > 0) json.number("not_sent", tally.not_sent);
  add_by_kind(json, tally);
  if (tally.items > 0) json.number("items_scanned", tally.items);
  if (tally.of(Kind::kTxn).count() + tally.of(Kind::kGuarded).count() +
          tally.of(Kind::kQueue).count() >
      0)
    json.number("conflicts", tally.conflicts);
  if (tally.absent > 0) json.number("absent", tally.absent);
  add_shares(json, tally);
  add_outcome(json, report);
  add_gap(json, tally);
  add_bottleneck(json, report);
  add_verdicts(json, report);
  add_runs(json, report);
  add_marks(json, run);
  add_percentiles(json, "percentiles_us", tally.latency);
  if (report.open_loop) add_percentiles(json, "service_percentiles_us", tally.service);
  add_bars(json, tally.latency);
  add_series(json, tally);
  add_fine_series(json, tally);
  add_servers(json, run);
  add_setting(json, report);
  add_applied(json, tally);
  return json.close().str() + "\n";
}

}  // namespace cairn::tools::bench
