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
#include "tests/stress/causes.h"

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
/// Set once it has flipped bits that a member needs.
inline std::atomic<bool> has_flipped_bits{false};

inline bool is_of_flipped_bits(const kv::Error& error) {
  return has_flipped_bits && (error.code == kv::Errc::kCorrupt || error.code == kv::Errc::kIo);
}

inline bool is_of_a_harmed_disk(const kv::Error& error) {
  return has_harmed_a_disk && (error.code == kv::Errc::kFenced ||
                               error.code == kv::Errc::kDiskFull || is_of_flipped_bits(error));
}

/// Repeats a call for as long as its error invites that. A call that `is_idempotent` is also
/// repeated if it may have taken effect.
template <class Call>
auto insist(Call call, bool is_idempotent = true) {
  decltype(call()) result = kv::Error();
  const CallTimer timer;
  (void)eventually([&] {
    result = call();
    if (result) return true;
    const kv::Error& error = result.error();
    const bool repeats = error.committed != kv::Committed::kNo
                             ? is_idempotent
                             : kv::retryable(error.code) || is_of_flipped_bits(error);
    if (repeats) timer.require_cause_if_late(error.message());
    return !repeats;
  });
  return result;
}

}  // namespace cairn::stress
