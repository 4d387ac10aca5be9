#include "kv/node/repair/state_watch.h"

#include <algorithm>

#include "kv/command/codec/plain_form.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kWordsMax = 3 * 4'097;  // three of each group
/// How hashes are made (kv/engine/core/state_hash.cc): those of another making can't be compared.
constexpr std::uint8_t kHashForm = 2;

/// The hash that more than half of them have.
std::optional<std::uint64_t> majority(const std::map<NodeNumber, std::uint64_t>& said,
                                      const std::vector<NodeNumber>& voters) {
  std::map<std::uint64_t, std::size_t> counts;
  for (const NodeNumber voter : voters)
    if (const auto word = said.find(voter); word != said.end()) ++counts[word->second];
  for (const auto& [hash, count] : counts)
    if (2 * count > voters.size()) return hash;
  return std::nullopt;
}

std::optional<std::uint64_t> majority(const std::map<NodeNumber, std::uint64_t>& said,
                                      const StateWatch::Voters& voters) {
  std::optional<std::uint64_t> all;
  for (const auto& list : voters) {
    const auto one = majority(said, list);
    if (!one || (all && *all != *one)) return std::nullopt;
    all = one;
  }
  return all;
}

}  // namespace

StateVerdict StateWatch::heard(const StateWord& word, NodeNumber from,
                               std::optional<std::uint64_t> own, NodeNumber self,
                               const Voters& voters) {
  if (!own) return StateVerdict::kUnknown;
  ++compared_;
  auto& indexes = said_[word.group];
  Said& said = indexes[word.index];
  if (word.diverged)
    said.erase(from);
  else
    said[from] = word.hash;
  said[self] = *own;
  const auto most = majority(said, voters);
  if (most && *most != *own) leader_odd_.emplace(word.group, word.index);
  while (indexes.size() > kIndexesKept) indexes.erase(indexes.begin());
  if (word.hash == *own) {
    differing_.erase({word.group, from});
    return StateVerdict::kEqual;
  }
  differing_[{word.group, from}] = word.index;
  return most && *most != word.hash ? StateVerdict::kDiverged : StateVerdict::kDiffers;
}

std::optional<raft::Index> StateWatch::leader_diverged_at(raft::GroupId group) const {
  const auto found = leader_odd_.find(group);
  return found == leader_odd_.end() ? std::nullopt : std::optional(found->second);
}

void StateWatch::forget(raft::GroupId group) {
  said_.erase(group);
  leader_odd_.erase(group);
  std::erase_if(differing_, [group](const auto& d) { return d.first.first == group; });
}

void StateWatch::forget_node(NodeNumber node) {
  for (auto& [group, indexes] : said_)
    for (auto& [index, said] : indexes) said.erase(node);
  std::erase_if(differing_, [node](const auto& d) { return d.first.second == node; });
}

void StateWatch::keep(raft::GroupId group, const std::vector<NodeNumber>& nodes) {
  std::erase_if(differing_, [&](const auto& d) {
    return d.first.first == group &&
           std::find(nodes.begin(), nodes.end(), d.first.second) == nodes.end();
  });
}

void plain_fields(auto& f, OfType<StateWord> auto& x) {
  f(x.group, x.index, x.hash, x.diverged);
}
void plain_fields(auto& f, OfType<StateAnswer> auto& x) {
  f(x.group, x.index, x.verdict);
}

std::string encode_state_words(const std::vector<StateWord>& words) {
  return to_plain_form(kHashForm, words);
}

std::optional<std::vector<StateWord>> decode_state_words(std::string_view bytes) {
  std::uint8_t form = 0;
  std::vector<StateWord> words;
  if (!read_plain_form(bytes, form, words) || form != kHashForm || words.size() > kWordsMax)
    return std::nullopt;
  return words;
}

std::string encode_state_answers(const std::vector<StateAnswer>& answers) {
  return to_plain_form(answers);
}

std::optional<std::vector<StateAnswer>> decode_state_answers(std::string_view bytes) {
  const auto is_unknown = [](const StateAnswer& a) { return a.verdict > StateVerdict::kDiverged; };
  std::vector<StateAnswer> answers;
  if (!read_plain_form(bytes, answers) || answers.size() > kWordsMax ||
      std::ranges::any_of(answers, is_unknown))
    return std::nullopt;
  return answers;
}

}  // namespace cairn::kv
