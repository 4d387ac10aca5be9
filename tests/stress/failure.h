// How a life tells that the store has given a wrong answer.
#pragma once

#include <unistd.h>

#include <atomic>
#include <chrono>
#include <iostream>
#include <string>
#include <thread>
#include <utility>

#include "cairn/kv/error.h"

namespace cairn::stress {

/// Ends the process at once, so that its directories stay as they are.
[[noreturn]] inline void fail(const std::string& what) {
  std::cerr << "WRONG: " + what + "\n" << std::flush;
  ::_exit(1);
}

inline void require(bool holds, const std::string& what) {
  if (!holds) fail(what);
}

template <class T>
T must(kv::Result<T> result, const std::string& what) {
  if (!result) fail(what + " has failed: " + result.error().message());
  return std::move(result).value();
}

/// No wait may take this long, whatever is delayed or restarted meanwhile.
inline constexpr std::chrono::minutes kWaitMax{2};

/// Polls until `holds` is true, and returns false after `limit`.
template <class Holds>
bool eventually(Holds holds, std::chrono::seconds limit = kWaitMax) {
  const auto deadline = std::chrono::steady_clock::now() + limit;
  while (!holds()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds{10});
  }
  return true;
}

/// Set once this life has made a member's disk fail.
inline std::atomic<bool> has_harmed_a_disk{false};

inline bool is_of_a_harmed_disk(const kv::Error& error) {
  return has_harmed_a_disk &&
         (error.code == kv::Errc::kFenced || error.code == kv::Errc::kDiskFull);
}

/// Repeats a call for as long as its error invites that. A call that `is_idempotent` is also
/// repeated if it may have taken effect.
template <class Call>
auto insist(Call call, bool is_idempotent = true) {
  decltype(call()) result = kv::Error();
  (void)eventually([&] {
    result = call();
    if (result) return true;
    if (result.error().committed != kv::Committed::kNo) return !is_idempotent;
    return !kv::retryable(result.error().code);
  });
  return result;
}

}  // namespace cairn::stress
