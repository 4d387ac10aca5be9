// Gathers what the metrics page shows.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"

namespace cairn::kv {

/// Collects samples under one family of help texts.
class Samples {
 public:
  void add(const char* name, const char* help, Sample::Type type, double value,
           std::string labels = {}) {
    samples_.push_back({name, std::move(labels), value, type, help, {}});
  }
  void counter(const char* name, const char* help, std::uint64_t value, std::string labels = {}) {
    add(name, help, Sample::Type::kCounter, static_cast<double>(value), std::move(labels));
  }
  void gauge(const char* name, const char* help, double value, std::string labels = {}) {
    add(name, help, Sample::Type::kGauge, value, std::move(labels));
  }
  void part(const char* family, const char* suffix, const char* help, double value,
            std::string labels) {
    samples_.push_back({std::string(family) + suffix, std::move(labels), value,
                        Sample::Type::kHistogramPart, help, family});
  }
  std::vector<Sample> take() { return std::move(samples_); }

 private:
  std::vector<Sample> samples_;
};

/// `key="value"`; the value needs no escapes.
inline std::string label(const char* key, std::uint64_t value) {
  return std::string(key) + "=\"" + std::to_string(value) + '"';
}

inline std::string label(const char* key, const std::string& value) {
  return std::string(key) + "=\"" + value + '"';
}

}  // namespace cairn::kv
