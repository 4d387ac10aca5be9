#include "tools/bench/measure/tally.h"

#include <algorithm>

#include "tools/lib/text/text_table.h"

namespace cairn::tools::bench {
namespace {

std::string faults_text(const Tally& tally) {
  std::string text;
  for (const auto& [fault, count] : tally.errors_by_fault)
    text += (text.empty() ? "; " : ", ") + std::to_string(count) + " during the fault " + fault;
  return text;
}

}  // namespace

bool is_overload(const std::string& code) {
  return code == "overloaded" || code == "http_429" || code == "grpc_8";
}

void Tally::merge(const Tally& other) {
  operations += other.operations;
  errors += other.errors;
  late += other.late;
  absent += other.absent;
  items += other.items;
  conflicts += other.conflicts;
  not_sent += other.not_sent;
  put_off += other.put_off;
  failing_service += other.failing_service;
  for (const auto& [code, count] : other.errors_by_code) errors_by_code[code] += count;
  details_by_code.insert(other.details_by_code.begin(), other.details_by_code.end());
  for (const auto& [fault, count] : other.errors_by_fault) errors_by_fault[fault] += count;
  jobs_by_endpoint.resize(std::max(jobs_by_endpoint.size(), other.jobs_by_endpoint.size()));
  for (std::size_t i = 0; i < other.jobs_by_endpoint.size(); ++i)
    jobs_by_endpoint[i] += other.jobs_by_endpoint[i];
  latency.merge(other.latency);
  service.merge(other.service);
  for (std::size_t i = 0; i < kKinds; ++i) by_kind[i].merge(other.by_kind[i]);
  failing.merge(other.failing);
  series.merge(other.series);
  backlog.merge(other.backlog);
  writes = other.writes;  // The lanes of a phase share it.
  for (const std::uint64_t key : other.lost) {
    if (lost.size() < kLostMax) lost.push_back(key);
  }
  next_insert = std::max(next_insert, other.next_insert);
  first = std::min(first, other.first);
  last = std::max(last, other.last);
}

double Tally::seconds() const {
  return last <= first ? 0 : std::chrono::duration<double>(last - first).count();
}

double Tally::per_second() const {
  const double span = seconds();
  return span > 0 ? static_cast<double>(operations - errors - late) / span : 0;
}

double Tally::in_flight() const {
  const double waited = service.mean() / 1e9 * static_cast<double>(service.count()) +
                        std::chrono::duration<double>(failing_service).count();
  // The last answers of a closed loop come after its end.
  return seconds() > 0 ? std::min(waited / seconds(), static_cast<double>(applied.slots)) : 0;
}

bool Tally::reaches(double offered) const {
  return not_sent == 0 && per_second() >= 0.95 * offered;
}

double Tally::seconds_behind(double offered) const {
  return seconds() - static_cast<double>(operations) / offered;
}

bool Tally::is_complete() const {
  return operations > 0 && not_sent == 0 && errors <= operations / 20;
}

// The last answer takes its time even without a backlog. With one, only the quick answers tell how
// long, because it may also wait inside the server. The margin must not grow with a long run.
bool Tally::keeps_up_with(double offered) const {
  const double answer = std::max(static_cast<double>(service.quantile(0.1)) / 1e9,
                                 backlog.grows() ? 0 : backlog.slowest_early().count());
  const double margin = std::min(0.05 * seconds(), 1.0);
  return is_complete() && seconds_behind(offered) <= answer + margin;
}

std::string Tally::errors_text() const {
  const auto most =
      std::ranges::max_element(errors_by_code, {}, [](const auto& entry) { return entry.second; });
  std::string text =
      std::to_string(errors) + " of " + std::to_string(operations) + " operations failed";
  if (most == errors_by_code.end()) return text;
  return text + (most->second == errors ? " with " : ", most often with ") +
         printable(most->first) + faults_text(*this);
}

std::string Tally::causes_text() const {
  std::string text;
  for (const auto& [code, count] : errors_by_code) {
    text += (text.empty() ? "" : ", ") + std::to_string(count) + " " + printable(code);
    if (const auto detail = details_by_code.find(code); detail != details_by_code.end())
      text += " (" + detail->second + ")";
  }
  return text + faults_text(*this);
}

WriteTimes::Gap Tally::longest_write_gap() const {
  if (last <= first) return {};
  return writes.longest_gap(std::chrono::duration_cast<std::chrono::milliseconds>(last - first));
}

}  // namespace cairn::tools::bench
