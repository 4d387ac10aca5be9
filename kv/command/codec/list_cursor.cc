#include "kv/command/codec/list_cursor.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <system_error>

#include "cairn/kv/option_ranges.h"

namespace cairn::kv {
namespace {

constexpr char kListCursorVersion = '2';
constexpr std::string_view kHolderDigits =
    "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

std::string hex_text(std::uint64_t number) {
  std::array<char, 16> digits{};
  return {digits.data(), std::to_chars(digits.data(), digits.data() + 16, number, 16).ptr};
}

std::optional<std::uint64_t> hex_number(std::string_view text) {
  std::uint64_t number = 0;
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number, 16);
  if (error != std::errc() || stop != end) return std::nullopt;
  return number;
}

/// Removes and returns the text up to the separator, or all of it if there is no separator.
std::string_view take_until(char separator, std::string_view& text) {
  const std::string_view field = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(field.size() + 1, text.size()));
  return field;
}

std::optional<std::vector<raft::NodeId>> decode_holders(std::string_view names,
                                                        std::string_view digits) {
  std::vector<raft::NodeId> nodes;
  while (!names.empty()) {
    const auto node = hex_number(take_until('_', names));
    if (!node || *node == raft::kNobody || nodes.size() == kHolderDigits.size())
      return std::nullopt;
    nodes.push_back(*node);
  }
  if (digits.empty()) return nodes.size() <= 1 ? std::optional(nodes) : std::nullopt;
  if (digits.size() > option_ranges::kPartitions.max) return std::nullopt;
  std::vector<raft::NodeId> holders;
  holders.reserve(digits.size());
  for (const char digit : digits) {
    const std::size_t chosen = kHolderDigits.find(digit);
    if (chosen >= nodes.size()) return std::nullopt;
    holders.push_back(nodes[chosen]);
  }
  return holders;
}

std::string encode_pinned_groups(const ListMoment& moment) {
  if (moment.partitions != 0) return 'a' + hex_text(moment.partitions);
  return moment.tag_group != 0 ? 't' + hex_text(moment.tag_group) : std::string();
}

bool decode_pinned_groups(std::string_view text, ListMoment& moment) {
  if (text.empty()) return true;
  const std::uint64_t number = hex_number(text.substr(1)).value_or(0);
  if (number == 0 || number > option_ranges::kPartitions.max) return false;
  if (text.front() == 'a') moment.partitions = static_cast<std::uint32_t>(number);
  if (text.front() == 't') moment.tag_group = static_cast<raft::GroupId>(number);
  return moment.partitions != 0 || moment.tag_group != 0;
}

}  // namespace

std::string encode_list_cursor(const ListMoment& moment, std::string_view position) {
  std::vector<raft::NodeId> nodes;
  std::string names, digits;
  for (const raft::NodeId holder : moment.holders) {
    const auto chosen =
        static_cast<std::size_t>(std::find(nodes.begin(), nodes.end(), holder) - nodes.begin());
    if (chosen == kHolderDigits.size())
      return encode_list_cursor({0, moment.revision, moment.past}, position);
    if (chosen == nodes.size()) {
      names += (nodes.empty() ? "" : "_") + hex_text(holder);
      nodes.push_back(holder);
    }
    digits += kHolderDigits[chosen];
  }
  if (nodes.size() == 1) digits.clear();
  return kListCursorVersion + hex_text(moment.list) + '.' + hex_text(moment.revision) +
         (moment.past  ? ".p"
          : moment.cut ? ".c"
                       : ".n") +
         encode_pinned_groups(moment) + '.' + names + '.' + digits + '.' + std::string(position);
}

std::optional<ListCursor> decode_list_cursor(std::string_view text) {
  if (!text.starts_with(kListCursorVersion)) return ListCursor{{}, text};
  text.remove_prefix(1);
  const auto list = hex_number(take_until('.', text));
  const auto revision = hex_number(take_until('.', text));
  const std::string_view kind = take_until('.', text);
  const std::string_view tense = kind.substr(0, 1);
  const std::string_view names = take_until('.', text);
  auto holders = decode_holders(names, take_until('.', text));
  if (!list || !revision || !holders || text.empty()) return std::nullopt;
  const bool past = tense == "p";
  if (past ? *revision == 0 : tense != "n" && tense != "c") return std::nullopt;
  if ((*list == 0) != holders->empty()) return std::nullopt;
  ListCursor cursor{{*list, *revision, past, std::move(*holders), tense == "c"}, text};
  if (!decode_pinned_groups(kind.substr(1), cursor.moment)) return std::nullopt;
  return cursor;
}

}  // namespace cairn::kv
