// The stored form of a session: a head, and a record for each answer that its client may ask for.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/cluster/placement/hash_ranges.h"
#include "kv/engine/core/table.h"

namespace cairn::kv {

inline constexpr std::size_t kSessionKeyBytes = 8;
inline constexpr std::size_t kSessionAnswerKeyBytes = 16;

struct SessionRecord {
  std::uint64_t principal = 0;
  std::uint64_t active_ms = 0;
  std::uint64_t acknowledged = 0;
  /// For these keys the session counts as expired. Their group lacked the session at a handover,
  /// and so may have forgotten which of the session's commands were executed.
  HashRanges excluded{};
};

[[nodiscard]] std::string encode_session(const SessionRecord& record);
[[nodiscard]] std::optional<SessionRecord> decode_session(std::string_view bytes);
[[nodiscard]] std::string session_suffix(std::uint64_t client);
[[nodiscard]] std::uint64_t session_word(std::uint64_t client, const SessionRecord& head);

/// Says whether a record of the sessions table belongs to SessionCopies.
[[nodiscard]] inline bool is_session_copy(Space space, std::string_view key) {
  return space == Space::kSessionAnswer &&
         (key.size() == 1 + kSessionKeyBytes || key.size() == 1 + kSessionAnswerKeyBytes);
}
[[nodiscard]] bool accepts_session(const TableRecord& record);
void hash_session(const TableRecord& record, StateHash& hash);

}  // namespace cairn::kv
