#include "kv/engine/retries/session_copies.h"

#include "kv/command/util/bytes.h"

namespace cairn::kv {

void SessionCopies::load(std::string_view key, std::string_view value) {
  words_.emplace(key, StateHash::record_word(Space::kSessionAnswer, key, value));
}

void SessionCopies::take(const CopiedRecord& record, Changes& changes) {
  const std::string key = static_cast<char>(record.space) + record.key;
  remove(key, changes);
  if (!record.value || !is_session_copy(Space::kSessionAnswer, key)) return;
  load(key, *record.value);
  hash_.toggle_other(words_.at(key));
  changes.put_record(prefix_ + key, *record.value);
}

EngineResult<SessionCopies::ByClient> SessionCopies::read(const Applying& entry) const {
  ByClient sessions;
  for (const auto& [key, word] : words_) {
    auto value = entry.read_record(prefix_ + key);
    if (!value) return value.error();
    if (!*value) return entry.database.corrupt();
    ByteReader in(key);
    const Space space{in.le<std::uint8_t>()};
    const auto client = in.be<std::uint64_t>();
    if (space == Space::kSession) {
      std::optional<SessionRecord> head = decode_session(**value);
      if (!head) return entry.database.corrupt();
      sessions.emplace(client, Session{std::move(*head)});
    } else if (const auto session = sessions.find(client); session != sessions.end()) {
      const auto keep = [&session](std::uint64_t sequence, std::string_view answer) {
        session->second.answers.emplace(sequence, answer);
      };
      if (!for_each_answer(std::string_view(key).substr(1), **value, keep))
        return entry.database.corrupt();
    }
  }
  return sessions;
}

void SessionCopies::clear(Changes& changes) {
  while (!words_.empty()) remove(words_.begin()->first, changes);
}

void SessionCopies::remove(const std::string& key, Changes& changes) {
  const auto known = words_.find(key);
  if (known == words_.end()) return;
  hash_.toggle_other(known->second);
  changes.remove_record(prefix_ + key);
  words_.erase(known);
}

}  // namespace cairn::kv
