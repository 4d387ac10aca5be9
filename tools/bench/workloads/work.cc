#include "tools/bench/workloads/work.h"

#include <algorithm>
#include <atomic>
#include <random>

#include "tools/bench/workloads/txn_work.h"

namespace cairn::tools::bench {

const char* kind_name(Kind kind) {
  switch (kind) {
    case Kind::kGet:
      return "get";
    case Kind::kPut:
      return "put";
    case Kind::kInsert:
      return "insert";
    case Kind::kScan:
      return "scan";
    case Kind::kModify:
      return "read-modify-write";
    case Kind::kTxn:
      return "txn";
    case Kind::kQueue:
      return "queue";
    case Kind::kGuarded:
      return "guarded";
    case Kind::kList:
      return "list";
  }
  return "?";
}

const char* consistency_name(Consistency consistency) {
  constexpr std::array kNames{"linearizable", "lease", "causal", "bounded", "eventual"};
  return kNames.at(static_cast<std::size_t>(consistency));
}

// YCSB's core workloads as its own files have them, with scans of 1 to 100 items.
const std::vector<Mix>& mixes() {
  using D = Distribution;
  //                       get put ins scan rmw txn queue guarded list
  static const std::vector<Mix> kMixes{
      {"put", {0, 1000, 0, 0, 0}, D::kUniform, "overwrite keys"},
      {"get", {1000, 0, 0, 0, 0}, D::kUniform, "read keys"},
      {"mixed", {500, 500, 0, 0, 0}, D::kUniform, "half puts, half gets"},
      {"scan", {0, 0, 0, 1000, 0}, D::kUniform, "read 1 to --scan-length items from a key on"},
      {"txn", {0, 0, 0, 0, 0, 1000}, D::kUniform, "transfers: two conditions and two puts"},
      {"keyed", {0, 1000}, D::kUniform, "overwrite keys, each with a fresh idempotency key", true},
      {"queue",
       {0, 0, 0, 0, 0, 0, 1000},
       D::kUniform,
       "compete to claim a job, then finish it and add one"},
      {"guarded", {0, 0, 0, 0, 0, 0, 0, 1000}, D::kUniform, "gRPC: Kubernetes' guarded updates"},
      {"list", {0, 0, 0, 0, 0, 0, 0, 0, 1000}, D::kUniform, "gRPC: all keys, --scan-length a page"},
      {"ycsb-a", {500, 500, 0, 0, 0}, D::kZipfian, "update heavy: 50 % get, 50 % put"},
      {"ycsb-b", {950, 50, 0, 0, 0}, D::kZipfian, "read mostly: 95 % get, 5 % put"},
      {"ycsb-c", {1000, 0, 0, 0, 0}, D::kZipfian, "read only"},
      {"ycsb-d", {950, 0, 50, 0, 0}, D::kLatest, "read latest: 95 % get, 5 % insert"},
      {"ycsb-e", {0, 0, 50, 950, 0}, D::kZipfian, "short ranges: 95 % scan, 5 % insert"},
      {"ycsb-f", {500, 0, 0, 0, 500}, D::kZipfian, "50 % get, 50 % read-modify-write"},
  };
  return kMixes;
}

std::string fresh_idempotency_key() {
  static const std::string kRun = [] {
    std::random_device device;
    return std::to_string(device()) + std::to_string(device());
  }();
  static std::atomic<std::uint64_t> made{0};
  // Clients use random keys, which cost the store more than keys in order would.
  constexpr std::uint64_t kScatter = 0x9e3779b97f4a7c15;
  return std::to_string(++made * kScatter) + '-' + kRun;
}

std::string key_of(const Work& work, std::uint64_t number) {
  if (work.txns != nullptr) return work.txns->key_of(number);
  std::string key = work.prefix;
  append_key(key, number, work.key_size);
  return key;
}

std::string claim_key_of(const Work& work, std::uint64_t job) {
  std::string key = work.claims;
  append_key(key, job, work.key_size);
  return key;
}

// The prefix is UTF-8, so its last byte is not the highest.
std::string end_of_keys(const Work& work) {
  std::string end = work.prefix;
  if (!end.empty()) ++end.back();
  return end;
}

std::uint64_t operations_of(const Work& work, const Phase& phase) {
  switch (phase.what) {
    case Phase::What::kLoad:
      return work.keys;
    case Phase::What::kVerify:
      return work.txns != nullptr ? work.keys : phase.keys->size();
    case Phase::What::kSurvey:
      return 1;
    case Phase::What::kMeasure:
    case Phase::What::kCleanup:
      break;
  }
  return phase.operations;
}

std::string text_of(const Mix& mix) {
  std::string text;
  for (std::size_t i = 0; i < kKinds; ++i) {
    const unsigned share = mix.per_mille[i];
    if (share == 0) continue;
    text += (text.empty() ? "" : ", ") + std::to_string(share / 10) + '.' +
            std::to_string(share % 10) + " % " + kind_name(static_cast<Kind>(i));
  }
  return text;
}

const Mix* find_mix(std::string_view name) {
  const auto at = std::find_if(mixes().begin(), mixes().end(),
                               [name](const Mix& mix) { return mix.name == name; });
  return at == mixes().end() ? nullptr : &*at;
}

}  // namespace cairn::tools::bench
