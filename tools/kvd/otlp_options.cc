#include "tools/kvd/otlp_options.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdio>
#include <functional>
#include <optional>
#include <string_view>
#include <utility>

#include "http/wire/target.h"

namespace cairn::tools {
namespace {

/// The complaint does not repeat the URL, which may hold a password.
std::optional<std::string> set_collector(OtlpOptions& otlp, const std::string& url) {
  otlp.collector = {};
  if (url.empty()) return std::nullopt;
  const char* const complaint = "must be a URL such as http://127.0.0.1:4318, without a user name";
  const bool https = url.starts_with("https://");
  if (!https && !url.starts_with("http://")) return complaint;
  const std::size_t path_at = std::min(url.find_first_of("/?#", url.find("//") + 2), url.size());
  const std::string origin = url.substr(0, path_at);
  const std::string path = url.substr(path_at);
  auto collector = parse_endpoint(origin);
  if (!collector) collector = parse_endpoint(origin + (https ? ":443" : ":80"));
  if (!collector || path.starts_with('?') || !http::has_only_target_bytes(path)) return complaint;
  otlp.collector = std::move(*collector);
  otlp.path = path.size() > 1 ? path : "/v1/traces";
  return std::nullopt;
}

std::optional<std::string> set_sample(double& sample, std::string_view word) {
  const bool in_percent = word.ends_with('%');
  const char* const end = word.data() + word.size() - (in_percent ? 1 : 0);
  const auto read = std::from_chars(word.data(), end, sample);
  if (in_percent) sample /= 100;
  if (read.ec == std::errc() && read.ptr == end && sample >= 0 && sample <= 1) return std::nullopt;
  return "must be from 0 to 1, or from 0% to 100%";
}

std::string sample_text(double sample) {
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%g%%", sample * 100);
  return text.data();
}

}  // namespace

std::vector<kv::OptionRow> tracing_rows(OtlpOptions& otlp, kv::TracingOptions& tracing) {
  const kv::WordField url{otlp.url(), std::bind_front(set_collector, std::ref(otlp))};
  const kv::WordField sample{sample_text(tracing.sample),
                             std::bind_front(set_sample, std::ref(tracing.sample))};
  // clang-format off
  return {
    {"otlp.collector", url, {}, "otlp-endpoint",
     "send traces to this OpenTelemetry collector, by OTLP over HTTP", {.argument = "URL"}},
    {"tracing.sample", sample, {}, "trace-sample",
     "the share of requests without a traceparent that are traced", {.argument = "SHARE"}},
    {"otlp.queue_spans_max", &otlp.queue_spans_max, {.min = 64, .max = 10'000'000},
     "otlp-queue-max", "spans that wait for the collector; further ones are dropped"},
  };
  // clang-format on
}

}  // namespace cairn::tools
