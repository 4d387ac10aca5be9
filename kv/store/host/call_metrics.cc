#include "kv/store/host/call_metrics.h"

#include <algorithm>

#include "kv/command/requests/traits.h"
#include "kv/node/hosting/runtime/samples.h"

namespace cairn::kv {
namespace {

/// Only one get in this many is timed, because reading the clock twice would slow a get noticeably.
/// The number is prime, so that a program that repeats a fixed sequence of gets does not always
/// have the same one timed.
constexpr unsigned kGetsPerTimedGet = 31;

std::size_t calling_thread_number() {
  static std::atomic<std::size_t> threads{0};
  thread_local const std::size_t number = threads.fetch_add(1, std::memory_order_relaxed);
  return number;
}

}  // namespace

CallMetrics::CallMetrics() : series_(kKindNames.size() + std::variant_size_v<Request>) {
  for (std::size_t i = 0; i < kKindNames.size(); ++i) series_[i].name = kKindNames[i];
}

CallMetrics::Call CallMetrics::begin_in(std::size_t index, bool timed) {
  Call call;
  call.series_ = &series_[index];
  if (timed) call.begun_ = std::chrono::steady_clock::now();
  return call;
}

CallMetrics::Call CallMetrics::begin(Kind kind) {
  thread_local unsigned gets = 0;
  return begin_in(static_cast<std::size_t>(kind),
                  kind != Kind::kGet || gets++ % kGetsPerTimedGet == 0);
}

CallMetrics::Call CallMetrics::begin(const Request& request) {
  const std::size_t index = kKindNames.size() + request.index();
  if (series_[index].name == nullptr) series_[index].name = name_of(request);
  return begin_in(index, wait_of(request).count() == 0);
}

void CallMetrics::count(Kind kind) {
  begin_in(static_cast<std::size_t>(kind), false).end();
}

void CallMetrics::Call::end(std::optional<Errc> error) const {
  if (series_ == nullptr) return;
  constexpr auto kRelaxed = std::memory_order_relaxed;
  if (!error) {
    auto& shards = series_->shards;
    shards[calling_thread_number() % shards.size()].successes.fetch_add(1, kRelaxed);
  } else {
    const Errc code = *error <= kErrcLast ? *error : Errc::kInternal;
    series_->errors[static_cast<std::size_t>(code)].fetch_add(1, kRelaxed);
  }
  if (begun_.time_since_epoch().count() == 0) return;
  const std::chrono::nanoseconds took = std::chrono::steady_clock::now() - begun_;
  const std::int64_t micros = std::chrono::ceil<std::chrono::microseconds>(took).count();
  const auto& bounds = Latencies::kBoundsMicros;
  const auto bucket =
      static_cast<std::size_t>(std::ranges::lower_bound(bounds, micros) - bounds.begin());
  series_->latencies.buckets[bucket].fetch_add(1, kRelaxed);
  series_->latencies.nanoseconds.fetch_add(static_cast<std::uint64_t>(took.count()), kRelaxed);
}

void CallMetrics::add_metrics(std::vector<Sample>& out) const {
  Samples samples(out);
  for (const Series& series : series_) {
    const auto add_count = [&](const char* outcome, std::uint64_t calls) {
      samples.counter("cairn_calls_total", "answered calls of the program that embeds the node",
                      calls, label("kind", series.name.load()) + label("outcome", outcome));
    };
    if (series.name == nullptr) continue;
    std::uint64_t successes = 0;
    for (const Shard& shard : series.shards) successes += shard.successes;
    add_count("ok", successes);
    for (std::size_t code = 1; code < series.errors.size(); ++code)
      if (series.errors[code] != 0) add_count(name(static_cast<Errc>(code)), series.errors[code]);
  }
  // A kind of call gets its histogram only once one was timed. Gets, which are the first series,
  // are the exception, so that every node exports this metric from its start.
  for (const Series& series : series_)
    if (series.name != nullptr && (series.latencies.nanoseconds != 0 || &series == series_.data()))
      add_histogram("cairn_call_seconds",
                    "time from the program's call to its answer; gets are sampled",
                    series.latencies, label("kind", series.name.load()), samples);
}

}  // namespace cairn::kv
