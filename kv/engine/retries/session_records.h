// The stored form of a session: a head, and the answers that its client may ask for. A short answer
// shares a block with its neighbours, so that a busy session does not add and delete a record for
// each write. Any other answer has a record of its own.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "kv/cluster/placement/hash_ranges.h"
#include "kv/engine/core/table.h"

namespace cairn::kv {

inline constexpr std::size_t kSessionKeyBytes = 8;
inline constexpr std::size_t kSessionAnswerKeyBytes = 16;
inline constexpr std::size_t kAnswerBlockKeyBytes = 18;

inline constexpr FeatureLevel kAnswerBlocksLevel = kTwelfthLevel;
inline constexpr std::uint64_t kAnswersPerBlock = 64;
inline constexpr std::size_t kShortAnswerBytesMax = 128;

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

[[nodiscard]] std::string answer_suffix(std::uint64_t client, std::uint64_t sequence);
/// Returns what an answer adds to the state hash, which is the same in a block and alone.
[[nodiscard]] std::uint64_t answer_word(std::uint64_t client, std::uint64_t sequence,
                                        std::string_view answer);
[[nodiscard]] std::string answer_block_suffix(std::uint64_t client, std::uint64_t block);
void append_to_block(std::string& block, std::uint64_t sequence, std::string_view answer);

using AnswerVisitor = std::function<void(std::uint64_t sequence, std::string_view answer)>;
/// Visits the answers of a block or of a single record, in order. Returns false if it is malformed.
[[nodiscard]] bool for_each_answer(std::string_view key, std::string_view value,
                                   const AnswerVisitor& visit);

/// Says whether a record of the sessions table belongs to SessionCopies.
[[nodiscard]] inline bool is_session_copy(Space space, std::string_view key) {
  return space == Space::kSessionAnswer &&
         (key.size() == 1 + kSessionKeyBytes || key.size() == 1 + kSessionAnswerKeyBytes ||
          key.size() == 1 + kAnswerBlockKeyBytes);
}
[[nodiscard]] bool accepts_session(const TableRecord& record);
void hash_session(const TableRecord& record, StateHash& hash);

}  // namespace cairn::kv
