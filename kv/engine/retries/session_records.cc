#include "kv/engine/retries/session_records.h"

#include <array>
#include <bit>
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

std::string answer_suffix(std::uint64_t client, std::uint64_t sequence) {
  std::string key = session_suffix(client);
  append_be(key, sequence);
  return key;
}

std::uint64_t answer_word(std::uint64_t client, std::uint64_t sequence, std::string_view answer) {
  std::array<char, kSessionAnswerKeyBytes> key{};
  store_le(std::byteswap(client), key.data());
  store_le(std::byteswap(sequence), key.data() + sizeof client);
  return StateHash::record_word(Space::kSessionAnswer, {key.data(), key.size()}, answer);
}

std::string answer_block_suffix(std::uint64_t client, std::uint64_t block) {
  std::string key = answer_suffix(client, block * kAnswersPerBlock);
  key.resize(kAnswerBlockKeyBytes);
  return key;
}

void append_to_block(std::string& block, std::uint64_t sequence, std::string_view answer) {
  append_le(block, static_cast<std::uint8_t>(sequence % kAnswersPerBlock));
  append_le(block, static_cast<std::uint8_t>(answer.size()));
  block += answer;
}

bool for_each_answer(std::string_view key, std::string_view value, const AnswerVisitor& visit) {
  ByteReader name(key);
  const auto client = name.be<std::uint64_t>();
  const auto first = name.be<std::uint64_t>();
  if (name.done()) visit(first, value);
  if (name.done()) return true;
  if (key != answer_block_suffix(client, first / kAnswersPerBlock) || value.empty()) return false;
  std::uint64_t least = 0;
  for (ByteReader in(value); !in.done();) {
    const auto offset = in.le<std::uint8_t>();
    const std::string_view answer = in.sized<std::uint8_t>();
    if (!in.ok() || offset < least || offset >= kAnswersPerBlock || answer.empty()) return false;
    least = offset + 1U;
    visit(first + offset, answer);
  }
  return true;
}

bool accepts_session(const TableRecord& record) {
  auto [space, key, value] = record;
  if (is_session_copy(space, key)) {
    space = Space{static_cast<std::uint8_t>(key.front())};
    key.remove_prefix(1);
  }
  if (space == Space::kSession) return key.size() == kSessionKeyBytes && decode_session(value);
  bool all_decode = true;
  const auto check = [&all_decode](std::uint64_t /*sequence*/, std::string_view answer) {
    all_decode = all_decode && decode_answer(answer);
  };
  return space == Space::kSessionAnswer && for_each_answer(key, value, check) && all_decode;
}

void hash_session(const TableRecord& record, StateHash& hash) {
  const auto add = [&](std::uint64_t sequence, std::string_view answer) {
    hash.toggle_other(answer_word(ByteReader(record.key).be<std::uint64_t>(), sequence, answer));
  };
  if (record.space == Space::kSessionAnswer && for_each_answer(record.key, record.value, add))
    return;
  const auto head = record.space == Space::kSession ? decode_session(record.value) : std::nullopt;
  if (!head) return hash_whole_record(record, hash);
  hash.toggle_other(session_word(ByteReader(record.key).be<std::uint64_t>(), *head));
}

}  // namespace cairn::kv
