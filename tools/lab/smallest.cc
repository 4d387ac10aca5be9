#include "tools/lab/smallest.h"

#include <algorithm>
#include <string_view>
#include <tuple>
#include <vector>

namespace cairn::lab {

namespace {

constexpr std::uint64_t kSeedsOfARung = 1000;
constexpr int kToChooseFrom = 12;

/// What is simpler to look at has less of this: calls up to the one that shows the mistake.
std::size_t weight(const Judged& judged) {
  const std::vector<CallId>& guilty = judged.broken->finding.guilty;
  return guilty.empty() ? judged.record.calls.size() : static_cast<std::size_t>(guilty.front());
}

/// From the simplest circumstances to those that the seed draws. What was asked for stays.
std::vector<Overrides> rungs(const Protocol& protocol, const Overrides& asked) {
  std::vector<Overrides> rungs;
  for (const bool calm : {true, false}) {
    for (const int clients : {2, 3, 5}) {
      Overrides overrides = asked;
      if (!overrides.nodes) overrides.nodes = protocol.sizes.front();
      if (!overrides.clients) overrides.clients = clients;
      if (!overrides.keys && !protocol.transactions) overrides.keys = 1;
      if (!overrides.loss) overrides.loss = 0;
      if (!overrides.faults && calm) overrides.faults.emplace();
      rungs.push_back(std::move(overrides));
    }
  }
  rungs.push_back(asked);
  return rungs;
}

std::optional<Smallest> simplest(const Protocol& protocol, const RunOptions& options) {
  for (const Overrides& overrides : rungs(protocol, options.overrides)) {
    std::optional<Smallest> best;
    RunOptions tried = options;
    tried.overrides = overrides;
    int found = 0;
    for (std::uint64_t seed = 1; seed <= kSeedsOfARung && found < kToChooseFrom; ++seed) {
      Judged judged = run(protocol, seed, tried);
      if (!judged.broken) continue;
      ++found;
      if (!best || weight(judged) < weight(best->judged)) best = {seed, tried, std::move(judged)};
    }
    if (best) return best;
  }
  return std::nullopt;
}

/// Takes over `options` if the same promise is broken with them.
bool try_with(const Protocol& protocol, Smallest& smallest, const RunOptions& options) {
  Judged judged = run(protocol, smallest.seed, options);
  if (!judged.broken || judged.broken->promise != smallest.judged.broken->promise) return false;
  smallest.options = options;
  smallest.judged = std::move(judged);
  return true;
}

/// Nothing after the call that shows it, and no fault that is not needed.
void shorten(const Protocol& protocol, Smallest& smallest) {
  RunOptions options = smallest.options;
  options.overrides.faults = smallest.judged.record.setting.faults;
  (void)try_with(protocol, smallest, options);
  for (std::size_t i = options.overrides.faults->size(); i-- > 0;) {
    options = smallest.options;
    options.overrides.faults->erase(options.overrides.faults->begin() +
                                    static_cast<std::ptrdiff_t>(i));
    (void)try_with(protocol, smallest, options);
  }
  const Record& record = smallest.judged.record;
  const std::vector<CallId>& guilty = smallest.judged.broken->finding.guilty;
  if (guilty.empty() || record.calls[guilty.front()].last_look) return;
  Time end{0};
  for (const CallId call : guilty) end = std::max(end, record.calls[call].returned);
  options = smallest.options;
  options.overrides.length = end - record.setting.calls_from + Time{1000};
  (void)try_with(protocol, smallest, options);
}

/// The mistake ends with the moment at which it does the harm: without this one the run is right.
/// Earlier moments stay as they were, since they decide what happens when.
void find_moment(const Protocol& protocol, Smallest& smallest) {
  for (int last = 1; last <= smallest.judged.slips; ++last) {
    RunOptions options = smallest.options;
    options.slip.last = last;
    if (try_with(protocol, smallest, options)) return;
  }
}

bool same(const MessageRecord& a, const MessageRecord& b) {
  return std::tie(a.from, a.to, a.text) == std::tie(b.from, b.to, b.text) &&
         std::string_view(a.kind) == b.kind;
}

/// What the right protocol would have sent at the moment at which the two runs part.
std::vector<MessageRecord> missing(const std::vector<MessageRecord>& wrong,
                                   const std::vector<MessageRecord>& right) {
  std::size_t parting = 0;
  while (parting < wrong.size() && parting < right.size() && same(wrong[parting], right[parting]) &&
         wrong[parting].sent == right[parting].sent) {
    ++parting;
  }
  std::vector<MessageRecord> missing;
  for (std::size_t i = parting; i < right.size() && right[i].sent == right[parting].sent; ++i) {
    const bool sent_after_all =
        std::any_of(wrong.begin() + static_cast<std::ptrdiff_t>(parting), wrong.end(),
                    [&right, i](const MessageRecord& m) { return same(m, right[i]); });
    if (!right[i].background && !sent_after_all) missing.push_back(right[i]);
  }
  return missing;
}

}  // namespace

std::optional<Smallest> find_smallest(const Protocol& protocol, RunOptions options) {
  options.film = false;
  options.overrides = with_story(protocol, options.overrides);
  std::optional<Smallest> smallest = simplest(protocol, options);
  if (!smallest) return std::nullopt;
  shorten(protocol, *smallest);
  if (!options.slip.name.empty()) find_moment(protocol, *smallest);
  smallest->options.film = true;
  smallest->judged = run(protocol, smallest->seed, smallest->options);
  if (!options.slip.name.empty()) {
    RunOptions right = smallest->options;
    --right.slip.last;
    const Record record = run(protocol, smallest->seed, right).record;
    smallest->judged.missing = missing(smallest->judged.record.messages, record.messages);
  }
  return smallest;
}

}  // namespace cairn::lab
