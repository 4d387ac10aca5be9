#include "kv/engine/retries/session_records.h"

#include <utility>

#include "kv/command/util/bytes.h"

namespace cairn::kv {
namespace {

constexpr std::uint8_t kSessionForm = 1;
constexpr std::uint8_t kPartialSessionForm = 2;

}  // namespace

std::string encode_session(const SessionRecord& record) {
  std::string out;
  append_le(out, record.excluded.empty() ? kSessionForm : kPartialSessionForm);
  append_le(out, record.principal);
  append_le(out, record.active_ms);
  append_le(out, record.acknowledged);
  if (!record.excluded.empty()) PlainWriter{out}(record.excluded);
  return out;
}

std::optional<SessionRecord> decode_session(std::string_view bytes) {
  PlainReader read(bytes);
  std::uint8_t form = 0;
  SessionRecord record;
  read(form, record.principal, record.active_ms, record.acknowledged);
  if (form == kPartialSessionForm) read(record.excluded);
  if (!read.done() || !is_ordered(record.excluded) ||
      form != (record.excluded.empty() ? kSessionForm : kPartialSessionForm))
    return std::nullopt;
  return record;
}

std::string session_suffix(std::uint64_t client) {
  std::string key;
  append_be(key, client);
  return key;
}

std::uint64_t session_word(std::uint64_t client, const SessionRecord& head) {
  char bytes[8 * 4];
  char* at = bytes;
  for (const std::uint64_t field : {client, head.principal, head.active_ms, head.acknowledged}) {
    store_le(field, at);
    at += sizeof field;
  }
  const std::uint64_t word = hash64({bytes, sizeof bytes}, StateHash::kKeySeed);
  return head.excluded.empty() ? word : hash64(to_plain_form(head.excluded), word);
}

bool accepts_session(const TableRecord& record) {
  auto [space, key, value] = record;
  if (is_session_copy(space, key)) {
    space = Space{static_cast<std::uint8_t>(key.front())};
    key.remove_prefix(1);
  }
  if (space == Space::kSession) return key.size() == kSessionKeyBytes && decode_session(value);
  return space == Space::kSessionAnswer && key.size() == kSessionAnswerKeyBytes &&
         decode_answer(value).has_value();
}

void hash_session(const TableRecord& record, StateHash& hash) {
  const auto head = record.space == Space::kSession ? decode_session(record.value) : std::nullopt;
  if (!head) return hash_whole_record(record, hash);
  hash.toggle_other(session_word(ByteReader(record.key).be<std::uint64_t>(), *head));
}

}  // namespace cairn::kv
