#include "kv/store/saga/record.h"

#include <array>
#include <charconv>
#include <utility>

namespace cairn::kv {
namespace {

constexpr std::string_view kFirstLine = "cairn saga 1";
constexpr std::array<std::string_view, 5> kStates{"running", "undoing", "done", "undone", "stuck"};

/// Escapes line ends and spaces, so that words and lines can be told apart.
std::string escaped(std::string_view text) {
  std::string out;
  for (const char c : text) {
    switch (c) {
      case '\\':
        out += "\\\\";
        break;
      case '\n':
        out += "\\n";
        break;
      case ' ':
        out += "\\s";
        break;
      default:
        out += c;
    }
  }
  return out;
}

std::optional<std::string> unescaped(std::string_view text) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\\') {
      out += text[i];
      continue;
    }
    if (++i == text.size()) return std::nullopt;
    switch (text[i]) {
      case '\\':
        out += '\\';
        break;
      case 'n':
        out += '\n';
        break;
      case 's':
        out += ' ';
        break;
      default:
        return std::nullopt;
    }
  }
  return out;
}

template <class Number>
bool read_number(std::string_view text, Number& to) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), to);
  return error == std::errc{} && end == text.data() + text.size();
}

std::string_view cut(std::string_view& from, char at) {
  const std::size_t end = from.find(at);
  const std::string_view head = from.substr(0, end);
  from.remove_prefix(end == std::string_view::npos ? from.size() : end + 1);
  return head;
}

}  // namespace

void SagaRecord::undo_before(std::size_t failed) {
  attempts = 0;
  trouble.clear();
  state = failed == 0 ? SagaState::kUndone : SagaState::kUndoing;
  step = failed == 0 ? failed_ : failed - 1;
}

void SagaRecord::advance(const SagaAnswer& answer, std::uint32_t attempts_max) {
  const bool running = state == SagaState::kRunning;
  if (answer.kind == SagaAnswer::Kind::kDone) {
    if (!running) return undo_before(step);
    results[steps[step]] = answer.text;
    attempts = 0;
    trouble.clear();
    if (++step == steps.size()) {
      state = SagaState::kDone;
      --step;
    }
    return;
  }
  if (running && answer.kind == SagaAnswer::Kind::kFailed) {
    reason = answer.text;
    failed_ = step;
    return undo_before(step);
  }
  trouble = answer.text;
  if (++attempts < attempts_max) return;
  if (!running) {
    state = SagaState::kStuck;
    return;
  }
  // The step's outcome is unknown, so it is undone as well.
  reason = answer.text;
  failed_ = step;
  undo_before(step + 1);
}

std::string SagaRecord::text() const {
  std::string out(kFirstLine);
  const auto line = [&out](std::string_view name, const std::string& value) {
    out.append("\n").append(name).append(" ").append(value);
  };
  line("state", std::string(kStates[static_cast<std::size_t>(state)]));
  line("step", std::to_string(step));
  line("failed", std::to_string(failed_));
  line("attempts", std::to_string(attempts));
  line("input", escaped(input));
  line("reason", escaped(reason));
  line("trouble", escaped(trouble));
  for (const std::string& name : steps) line("has", escaped(name));
  for (const auto& [name, result] : results) line("result", escaped(name) + " " + escaped(result));
  return out += '\n';
}

std::optional<SagaRecord> SagaRecord::parse(std::string_view text) {
  if (cut(text, '\n') != kFirstLine) return std::nullopt;
  SagaRecord record;
  while (!text.empty()) {
    std::string_view value = cut(text, '\n');
    const std::string_view name = cut(value, ' ');
    if (name == "result") {
      const auto of = unescaped(cut(value, ' '));
      const auto result = unescaped(value);
      if (!of || !result) return std::nullopt;
      record.results[*of] = *result;
      continue;
    }
    auto word = unescaped(value);
    if (!word) return std::nullopt;
    bool good = true;
    if (name == "state") {
      std::size_t i = 0;
      while (i < kStates.size() && kStates[i] != *word) ++i;
      good = i < kStates.size();
      record.state = static_cast<SagaState>(i);
    } else if (name == "step") {
      good = read_number(value, record.step);
    } else if (name == "failed") {
      good = read_number(value, record.failed_);
    } else if (name == "attempts") {
      good = read_number(value, record.attempts);
    } else if (name == "input") {
      record.input = *std::move(word);
    } else if (name == "reason") {
      record.reason = *std::move(word);
    } else if (name == "trouble") {
      record.trouble = *std::move(word);
    } else if (name == "has") {
      record.steps.push_back(*std::move(word));
    }  // Other names come from a later version, and are skipped.
    if (!good) return std::nullopt;
  }
  if (record.step >= record.steps.size() || record.failed_ >= record.steps.size()) {
    return std::nullopt;
  }
  return record;
}

}  // namespace cairn::kv
