// The receiving group's copies of the giving group's sessions during a handover of keys. Their
// records arrive in any order and keep changing, so they are kept apart from the receiver's
// sessions until the receiver accepts.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "kv/engine/retries/session_records.h"

namespace cairn::kv {

class SessionCopies {
 public:
  struct Session {
    SessionRecord head;
    std::map<std::uint64_t, std::string> answers{};  // by sequence
  };
  using ByClient = std::map<std::uint64_t, Session>;

  /// `prefix` is the prefix of the group's Space::kSessionAnswer.
  SessionCopies(std::string prefix, StateHash& hash) : prefix_(std::move(prefix)), hash_(hash) {}

  void load(std::string_view key, std::string_view value);
  void take(const CopiedRecord& record, Changes& changes);
  [[nodiscard]] EngineResult<ByClient> read(const Applying& entry) const;
  void clear(Changes& changes);

 private:
  void remove(const std::string& key, Changes& changes);

  const std::string prefix_;
  StateHash& hash_;
  /// Each copy's hash, by its original key space and key, so session heads sort before answers.
  std::map<std::string, std::uint64_t> words_;
};

}  // namespace cairn::kv
