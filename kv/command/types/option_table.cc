#include "kv/command/types/option_table.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <utility>

namespace cairn::kv {

std::string alternatives_text(const std::vector<std::string>& words) {
  std::string text;
  for (std::size_t i = 0; i < words.size(); ++i)
    text.append(i == 0 ? "" : i + 1 == words.size() ? " or " : ", ").append(words[i]);
  return text;
}

std::optional<std::uint64_t> OptionRow::amount() const {
  if (const auto* wide = std::get_if<unsigned long*>(&field)) return **wide;
  if (const auto* wide = std::get_if<unsigned long long*>(&field)) return **wide;
  if (const auto* narrow = std::get_if<std::uint32_t*>(&field)) return **narrow;
  if (const auto* time = std::get_if<std::chrono::milliseconds*>(&field))
    return static_cast<std::uint64_t>((*time)->count());
  return std::nullopt;
}

std::optional<std::string> OptionRow::fault() const {
  if (details.entry_fault != nullptr) {
    for (const std::string& entry : *std::get<std::vector<std::string>*>(field))
      if (auto wrong = details.entry_fault(entry)) return wrong;
  }
  const std::optional<std::uint64_t> value = amount();
  if (!value || range.contains(*value)) return std::nullopt;
  if (details.zero_means == nullptr) return "must be " + range.text();
  if (*value == 0) return std::nullopt;
  return "must be " + range.text() + ", or 0 for " + details.zero_means;
}

void OptionTable::add(OptionTopic topic, std::vector<OptionRow> rows) {
  auto at = std::find_if(rows_.begin(), rows_.end(),
                         [topic](const OptionRow& row) { return row.topic > topic; });
  for (OptionRow& row : rows) {
    row.topic = topic;
    at = rows_.insert(at, std::move(row)) + 1;
  }
}

Result<void> OptionTable::check() const {
  for (const OptionRow& row : rows_)
    if (const auto fault = row.fault())
      return Error(Errc::kConfiguration, row.name + ": " + *fault);
  return {};
}

namespace {

/// Returns a map from each flag, such as "--peer", to its option's name, such as "Options::peer".
std::map<std::string, std::string, std::less<>> option_names_by_flag() {
  std::map<std::string, std::string, std::less<>> names;
  Options unused;
  const OptionTable table = option_table(unused);
  for (const OptionRow& row : table.rows())
    if (!row.flag.empty()) names.emplace("--" + row.flag, "Options::" + row.name);
  return names;
}

bool is_in_kvctl_command(std::string_view message, std::size_t at) {
  const std::size_t command = message.rfind("kvctl ", at);
  return command != std::string_view::npos && message.find_first_of(",;:)", command) > at;
}

}  // namespace

std::string with_option_names(std::string message) {
  constexpr std::string_view kAdd = "kvctl member add", kCall = "change_members() or ";
  for (std::size_t at = 0; (at = message.find("--", at)) != std::string::npos; at += 2) {
    if ((at != 0 && message[at - 1] != ' ') || is_in_kvctl_command(message, at)) continue;
    const std::size_t size = message.find_first_not_of("abcdefghijklmnopqrstuvwxyz-", at) - at;
    // It is never destroyed, since a store may be opened while the process exits.
    static const auto& names = *new auto(option_names_by_flag());
    if (const auto name = names.find(std::string_view(message).substr(at, size));
        name != names.end())
      message.replace(at, name->first.size(), name->second);
  }
  if (const std::size_t at = message.find(kAdd);
      at != std::string::npos && !message.contains(kCall))
    message.insert(at, kCall);
  return message;
}

}  // namespace cairn::kv
