// A saga's progress record, its stored text form, and its state transitions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/saga.h"

namespace cairn::kv {

struct SagaRecord {
  SagaState state = SagaState::kRunning;
  std::size_t step = 0;  // the current step; once all is undone, the step that failed
  std::uint32_t attempts = 0;
  std::string input{};
  std::string reason{};              // why a step failed
  std::string trouble{};             // why the current call must be retried
  std::vector<std::string> steps{};  // the steps' names when the saga began
  std::map<std::string, std::string> results{};

  [[nodiscard]] bool ended() const {
    return state == SagaState::kDone || state == SagaState::kUndone;
  }
  [[nodiscard]] bool under_way() const {
    return state == SagaState::kRunning || state == SagaState::kUndoing;
  }
  /// Advances the state, given the answer from running or undoing the current step.
  void advance(const SagaAnswer& answer, std::uint32_t attempts_max);

  /// Serializes the record as human-readable lines of the form "name value".
  [[nodiscard]] std::string text() const;
  /// Returns nothing if the text was not made by text().
  [[nodiscard]] static std::optional<SagaRecord> parse(std::string_view text);

 private:
  void undo_before(std::size_t failed);
  std::size_t failed_ = 0;  // the step whose failure started the rollback
};

}  // namespace cairn::kv
