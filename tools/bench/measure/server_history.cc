#include "tools/bench/measure/server_history.h"

#include <algorithm>
#include <utility>

namespace cairn::tools::bench {
namespace {

constexpr std::chrono::milliseconds kSpanMin{900};

bool has_restarted(const MetricsPage& before, const MetricsPage& now) {
  constexpr const char* kStart = "process_start_time_seconds";
  constexpr const char* kCpu = "process_cpu_seconds_total";
  return sum_of(now, kStart) > sum_of(before, kStart) + 1 ||
         sum_of(now, kCpu) < sum_of(before, kCpu);
}

}  // namespace

void ServerSample::absorb(const ServerSample& later) {
  at = later.at;
  follows_gap = follows_gap || later.follows_gap;
  for (std::size_t i = 0; i < bytes.size(); ++i) bytes[i] = std::max(bytes[i], later.bytes[i]);
}

ServerSample ServerSeries::peak() const {
  ServerSample highest;
  for (const ServerSample& sample : samples) highest.absorb(sample);
  return highest;
}

void ServerHistory::add(Look look) {
  const bool restarted = last_ && has_restarted(last_->page, look.page);
  ServerSample sample{.at = look.at,
                      .follows_gap = (std::exchange(was_silent_, false) && last_) || restarted};
  for (std::size_t i = 0; i < kResources.size(); ++i) {
    const char* const metric = kResources[i].metric;
    if (!has_metric(look.page, metric)) continue;
    const double value = sum_of(look.page, metric);
    if (last_) counted_[i] += restarted ? value : value - sum_of(last_->page, metric);
    sample.bytes[i] = kResources[i].is_counter ? counted_[i] : value;
  }
  keep(sample);
  if (!first_ || restarted) first_ = look;
  last_ = std::move(look);
}

void ServerHistory::keep(const ServerSample& sample) {
  if (looks_missing_ > 0) {
    --looks_missing_;
    return samples_.back().absorb(sample);
  }
  if (samples_.size() == kSamplesMax) {
    for (std::size_t i = 1; i < kSamplesMax; ++i) {
      if (i % 2 == 1) samples_[(i + 1) / 2] = samples_[i];
      if (i % 2 == 0) samples_[i / 2].absorb(samples_[i]);
    }
    samples_.resize(kSamplesMax / 2 + 1);
    looks_per_sample_ *= 2;
  }
  samples_.push_back(sample);
  looks_missing_ = looks_per_sample_ - 1;
}

std::optional<Span> ServerHistory::span(const std::string& node) const {
  if (!first_ || !last_ || last_->at - first_->at < kSpanMin) return std::nullopt;
  return Span{node, *first_, *last_};
}

}  // namespace cairn::tools::bench
