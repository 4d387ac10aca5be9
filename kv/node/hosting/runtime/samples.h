// Gathers what the metrics page shows.
#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"
#include "kv/node/replica/time/durations.h"

namespace cairn::kv {

using Labels = std::vector<MetricLabel>;

/// Returns a list of one label. Lists are joined with +.
inline Labels label(const char* name, std::string value) {
  return {{name, std::move(value)}};
}

inline Labels label(const char* name, std::uint64_t value) {
  return label(name, std::to_string(value));
}

inline Labels operator+(Labels first, const Labels& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

/// Appends samples to a list, with their labels as data and as text.
class Samples {
 public:
  explicit Samples(std::vector<Sample>& list) : list_(list) {}

  void add(std::string name, const char* help, Sample::Type type, double value,
           const Labels& labels = {}, const char* family = "") {
    list_.push_back({std::move(name), label_text(labels), value, type, help, family, labels});
  }
  void counter(const char* name, const char* help, std::uint64_t value, const Labels& labels = {}) {
    add(name, help, Sample::Type::kCounter, static_cast<double>(value), labels);
  }
  void gauge(const char* name, const char* help, double value, const Labels& labels = {}) {
    add(name, help, Sample::Type::kGauge, value, labels);
  }
  void part(const char* family, const char* suffix, const char* help, double value,
            const Labels& labels) {
    add(std::string(family) + suffix, help, Sample::Type::kHistogramPart, value, labels, family);
  }

 private:
  std::vector<Sample>& list_;
};

/// Adds a histogram's _bucket, _sum and _count samples. It is read like Durations.
template <class Histogram>
void add_histogram(const char* family, const char* help, const Histogram& durations,
                   const Labels& labels, Samples& out) {
  std::uint64_t total = 0;
  for (std::size_t i = 0; i <= Histogram::kBoundsMicros.size(); ++i) {
    total += durations.count(i);
    std::string bound = "+Inf";
    if (i < Histogram::kBoundsMicros.size()) {
      char text[24];
      const double seconds = static_cast<double>(Histogram::kBoundsMicros[i]) / 1e6;
      bound.assign(
          text,
          std::to_chars(text, text + sizeof text, seconds, std::chars_format::general, 6).ptr);
    }
    out.part(family, "_bucket", help, static_cast<double>(total), labels + label("le", bound));
  }
  out.part(family, "_sum", help, durations.sum_seconds(), labels);
  out.part(family, "_count", help, static_cast<double>(total), labels);
}

}  // namespace cairn::kv
