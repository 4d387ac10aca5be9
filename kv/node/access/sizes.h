// Computes the sizes of requests and results for RequestObservers.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "kv/command/codec/command.h"
#include "kv/node/access/intent.h"
#include "kv/node/access/observer.h"

namespace cairn::kv {

/// Returns the total size of the keys and values in a request.
[[nodiscard]] std::uint64_t bytes_asked(const Intent& what);

[[nodiscard]] ResponseInfo response_info_of(const Answer& answer);
[[nodiscard]] ResponseInfo response_info_of(const ReadResult& result);
[[nodiscard]] ResponseInfo response_info_of(const ScanResult& result);
[[nodiscard]] ResponseInfo response_info_of(const RemovePrefixResult& result);
[[nodiscard]] ResponseInfo response_info_of(const Reply& reply);
/// The fallback for result types that have neither keys nor a revision.
template <class T>
[[nodiscard]] ResponseInfo response_info_of(const T& /*result*/) {
  return {};
}

/// Calls `after` with the request's outcome. An Answer that holds a refusal counts as an error.
template <class T>
void tell_departure(const RequestObserver::After& after, const Result<T>& result) {
  std::optional<Error> error;
  if (!result) error = result.error();
  if constexpr (std::is_same_v<T, Answer>)
    if (result && result->error) error = refusal_of(*result);
  after(error ? ResponseInfo{.error = &*error} : response_info_of(*result));
}

}  // namespace cairn::kv
