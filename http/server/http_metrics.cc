#include "http/server/http_metrics.h"

#include <algorithm>
#include <iterator>
#include <string>

namespace cairn::http {
namespace {

constexpr int kStatusList[] = {200, 202, 302, 304, 400, 401, 403, 404, 405, 408, 409, 410,
                               412, 413, 414, 421, 422, 429, 431, 500, 503, 504, 507, 0};

struct Bucket {
  std::uint64_t nanoseconds;
  const char* text;
};
constexpr Bucket kBounds[DurationHistogram::kBuckets] = {
    {100'000, "0.0001"},    {250'000, "0.00025"}, {500'000, "0.0005"},  {1'000'000, "0.001"},
    {2'500'000, "0.0025"},  {5'000'000, "0.005"}, {10'000'000, "0.01"}, {25'000'000, "0.025"},
    {50'000'000, "0.05"},   {100'000'000, "0.1"}, {500'000'000, "0.5"}, {2'500'000'000, "2.5"},
    {10'000'000'000, "10"},
};

constexpr const char* kRequestsHelp = "HTTP requests answered.";

using MetricLabels = std::vector<kv::MetricLabel>;

MetricLabels with_label(MetricLabels labels, const char* name, std::string value) {
  labels.push_back({name, std::move(value)});
  return labels;
}

}  // namespace

void DurationHistogram::add(std::chrono::nanoseconds duration) {
  const auto ns = static_cast<std::uint64_t>(std::max<std::int64_t>(0, duration.count()));
  std::size_t bucket = 0;
  while (bucket < kBuckets && ns > kBounds[bucket].nanoseconds) ++bucket;
  ++buckets_[bucket];
  nanoseconds_ += ns;
}

void DurationHistogram::operator+=(const DurationHistogram& other) {
  add_each(buckets_, other.buckets_);
  nanoseconds_ += other.nanoseconds_;
}

void DurationHistogram::append_to(std::vector<kv::Sample>& out, const std::string& family,
                                  const MetricLabels& labels) const {
  std::uint64_t count = 0;
  for (const net::Tally& bucket : buckets_) count += bucket.value();
  if (count == 0) return;
  const auto part = [&](const char* suffix, MetricLabels all, double value) {
    out.push_back({family + suffix, "", value, kv::Sample::Type::kHistogramPart,
                   "Time from a whole request to its answer.", family, std::move(all)});
  };
  std::uint64_t below = 0;
  for (std::size_t i = 0; i < kBuckets; ++i) {
    below += buckets_[i].value();
    part("_bucket", with_label(labels, "le", kBounds[i].text), static_cast<double>(below));
  }
  part("_bucket", with_label(labels, "le", "+Inf"), static_cast<double>(count));
  part("_sum", labels, static_cast<double>(nanoseconds_.value()) * 1e-9);
  part("_count", labels, static_cast<double>(count));
}

std::size_t HttpMetrics::status_slot(int status) {
  static_assert(std::size(kStatusList) == kStatuses);
  for (std::size_t i = 0; i + 1 < kStatuses; ++i) {
    if (kStatusList[i] == status) return i;
  }
  return kStatuses - 1;
}

void HttpMetrics::answered(Method method, Endpoint endpoint, int status,
                           std::optional<std::chrono::nanoseconds> duration) {
  Series& s = series_[static_cast<std::size_t>(method)][static_cast<std::size_t>(endpoint)];
  ++s.by_status[status_slot(status)];
  if (duration) s.durations.add(*duration);
}

void HttpMetrics::answered_unread(int status) {
  Series& s =
      series_[static_cast<std::size_t>(Method::kOther)][static_cast<std::size_t>(Endpoint::kNone)];
  ++s.by_status[status_slot(status)];
}

void HttpMetrics::operator+=(const HttpMetrics& other) {
  for (std::size_t m = 0; m < kMethods; ++m) add_each(series_[m], other.series_[m]);
  add_each(refused_, other.refused_);
  timeouts_ += other.timeouts_;
  ignored_traceparents_ += other.ignored_traceparents_;
}

void HttpMetrics::append_series(std::vector<kv::Sample>& out) const {
  for (std::size_t m = 0; m < kMethods; ++m) {
    for (std::size_t e = 0; e < kEndpoints; ++e) {
      const Series& s = series_[m][e];
      const MetricLabels labels{{"method", label(static_cast<Method>(m))},
                                {"endpoint", label(static_cast<Endpoint>(e))}};
      for (std::size_t i = 0; i < kStatuses; ++i) {
        if (s.by_status[i].value() == 0) continue;
        const std::string status = kStatusList[i] == 0 ? "other" : std::to_string(kStatusList[i]);
        out.push_back({"http_requests_total", "", static_cast<double>(s.by_status[i].value()),
                       kv::Sample::Type::kCounter, kRequestsHelp, "",
                       with_label(labels, "status", status)});
      }
      s.durations.append_to(out, "http_request_duration_seconds", labels);
    }
  }
}

std::vector<kv::Sample> HttpMetrics::samples(std::size_t connections, std::size_t buffered_bytes,
                                             std::size_t watchers) const {
  using Type = kv::Sample::Type;
  static constexpr const char* kReasons[] = {"request", "connection", "memory", "watcher"};
  std::vector<kv::Sample> out;
  append_series(out);
  out.push_back({"cairn_http_connections", "", static_cast<double>(connections), Type::kGauge,
                 "Open HTTP connections.", ""});
  out.push_back({"cairn_http_buffered_bytes", "", static_cast<double>(buffered_bytes), Type::kGauge,
                 "Request bodies being read and answers not yet sent.", ""});
  out.push_back({"cairn_http_watchers", "", static_cast<double>(watchers), Type::kGauge,
                 "Open watches, and requests that wait for a change or a lock.", ""});
  for (std::size_t i = 0; i < refused_.size(); ++i) {
    out.push_back({"cairn_http_refused_total", "", static_cast<double>(refused_[i].value()),
                   Type::kCounter, "Requests and connections that the HTTP server itself refused.",
                   "", with_label({}, "reason", kReasons[i])});
  }
  out.push_back({"cairn_http_timeouts_total", "", static_cast<double>(timeouts_.value()),
                 Type::kCounter, "Connections that met a deadline.", ""});
  out.push_back({"cairn_http_traceparents_ignored_total", "",
                 static_cast<double>(ignored_traceparents_.value()), Type::kCounter,
                 "Requests whose traceparent was malformed or repeated.", ""});
  return out;
}

}  // namespace cairn::http
