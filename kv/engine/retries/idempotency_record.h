// What is kept under an idempotency key, and which receivers of a handover need it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/engine/core/table.h"

namespace cairn::kv {

struct IdempotencyRecord {
  Hash128 request;
  std::uint64_t expiry_ms = 0;
  std::string answer;
  raft::GroupId origin = 0;  // the group that executed the request, or 0 for this one
  /// The key of the chain's first record (principal and idempotency key); empty in that record.
  std::string chain{};
};

[[nodiscard]] std::string encode_idempotency(const IdempotencyRecord& record);
[[nodiscard]] std::optional<IdempotencyRecord> decode_idempotency(std::string_view bytes);

/// Encodes where retries of the command are routed. Returns "" if it has no key to route by.
[[nodiscard]] std::string repeat_route_of(const Command& command);
/// Encodes an answer with the route in a field that the answer does not use. So the record keeps
/// the form of feature level 1, and does not raise the level of a backup.
[[nodiscard]] std::string encode_with_route(Answer& answer, std::string route);
/// Removes and returns the route that encode_with_route() put into a stored answer.
std::string take_repeat_route(Answer& kept);

/// Says whether a repeat of the record's request may be routed to the new owner of these keys.
[[nodiscard]] bool repeat_may_follow(const TableRecord& record, const HashedKeys& moving);

}  // namespace cairn::kv
