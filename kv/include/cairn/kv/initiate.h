// How the functions of <cairn/kv/async.h> begin a call of KeyValue for an Asio completion token.
// Programs do not name these.
#pragma once

#include <boost/asio/async_result.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>

#include "cairn/kv/key_value.h"
#include "cairn/kv/pending_call.h"
#include "cairn/kv/stoppable_calls.h"

namespace cairn::kv::detail {

inline constexpr bool kReads = false;
inline constexpr bool kWrites = true;

/// Begins a call: `start` is given the pending call and the callback. The callback takes an
/// `Answer`, which hand_over() turns into the handler's `T`.
template <class T, class Answer = T, class Start, class Token>
auto initiate_stoppable(bool writes, std::optional<std::stop_token> given, Start start,
                        Token&& token) {
  return boost::asio::async_initiate<Token, void(ResultFor<T>)>(
      [writes](auto handler, const std::optional<std::stop_token>& of_caller, Start go) {
        auto pending = std::make_shared<PendingHandler<decltype(handler)>>(std::move(handler));
        pending->connect(writes, of_caller);
        go(*pending, Callback<Answer>(
                         [pending](Result<Answer> result) { pending->answer(std::move(result)); }));
        pending->initiated();
      },
      token, std::move(given), std::move(start));
}

/// Begins `(kv.*call)(arguments..., done)`, whose answer a cancellation does not wait for.
template <class T, class Token, class Call, class... Arguments>
auto initiate(const KeyValue& kv, bool writes, Token&& token, Call call, Arguments... arguments) {
  auto start = [handle = kv, writes, call, ... kept = std::move(arguments)](
                   PendingCall& pending, Callback<T> done) mutable {
    const Committed committed = writes ? Committed::kUnknown : Committed::kNo;
    const std::stop_token stop = pending.stop_token();
    (stoppable(handle, stop).*call)(std::move(kept)...,
                                    handle.cancellable(stop, committed, std::move(done)));
  };
  return initiate_stoppable<T>(writes, std::nullopt, std::move(start), std::forward<Token>(token));
}

/// Begins `(kv.*call)(arguments..., options, done)`, which ends by `options.stop`.
template <class T, class Token, class Call, class Options, class... Arguments>
auto initiate_with_stop(const KeyValue& kv, bool writes, Token&& token, Call call, Options options,
                        Arguments... arguments) {
  std::stop_token given = options.stop;
  auto start = [handle = kv, call, options = std::move(options), ... kept = std::move(arguments)](
                   PendingCall& pending, Callback<T> done) mutable {
    options.stop = pending.stop_token();
    (handle.*call)(pending.guard(std::move(kept))..., std::move(options), std::move(done));
  };
  return initiate_stoppable<T>(writes, std::move(given), std::move(start),
                               std::forward<Token>(token));
}

/// Begins `(kv.*call)(options, visit, done)`.
template <class Call, class Visit, class Token>
auto initiate_walk(const KeyValue& kv, Call call, ScanOptions options, Visit visit, Token&& token) {
  auto start = [handle = kv, call, options = std::move(options), visit = std::move(visit)](
                   PendingCall& pending, Callback<std::uint64_t> done) mutable {
    const std::stop_token stop = pending.stop_token();
    (stoppable(handle, stop).*call)(std::move(options), pending.guard(std::move(visit)),
                                    handle.cancellable(stop, Committed::kNo, std::move(done)));
  };
  return initiate_stoppable<std::uint64_t>(kReads, std::stop_token(), std::move(start),
                                           std::forward<Token>(token));
}

}  // namespace cairn::kv::detail
