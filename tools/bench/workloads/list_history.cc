#include "tools/bench/workloads/list_history.h"

#include <algorithm>
#include <unordered_set>
#include <utility>

#include "tools/bench/workloads/cycles.h"

namespace cairn::tools::bench {
namespace {

constexpr unsigned kWriteWrite = 1;
constexpr unsigned kWriteRead = 2;
constexpr unsigned kReadWrite = 4;
constexpr unsigned kRealTime = 8;
/// Of the appends to one list that no read saw. A few show that writes are lost as well as many do.
constexpr std::size_t kUnseenAppendsMax = 8;

std::string transaction_name(std::uint32_t number) {
  return "T" + std::to_string(number);
}

const char* reason_for(unsigned kind) {
  if (kind == kWriteWrite) return " appended before ";
  if (kind == kWriteRead) return " appended what was read by ";
  return kind == kReadWrite ? " did not see the append of " : " ended before the start of ";
}

/// Nodes from `transactions` on stand for moments, and are left out of the story.
Anomaly anomaly_of(std::vector<Edge> cycle, std::size_t transactions) {
  std::erase_if(cycle, [&](const Edge& edge) { return edge.from >= transactions; });
  const auto count = [&](unsigned kind) { return std::ranges::count(cycle, kind, &Edge::kind); };
  Anomaly anomaly{count(kWriteRead) == 0 ? "G0" : "G1c"};
  if (count(kReadWrite) > 0) anomaly.name = count(kReadWrite) == 1 ? "G-single" : "G2";
  if (count(kRealTime) > 0) anomaly.name += "-realtime";
  for (std::size_t i = 0; i < cycle.size(); ++i) {
    anomaly.why += (i == 0 ? "" : "; ") + transaction_name(cycle[i].from) +
                   reason_for(cycle[i].kind) + transaction_name(cycle[(i + 1) % cycle.size()].from);
  }
  return anomaly;
}

}  // namespace

class ListHistory::Dependencies {
 public:
  explicit Dependencies(const ListHistory& history) : history_(history), nodes_(history.size()) {
    for (const Append& append : history.appends_) append_of_[append.element] = &append;
    for (const Span& span : history.spans_) happened_.push_back(span.fate == Fate::kCommitted);
  }

  Anomaly check() {
    for (const auto& [list, elements] : history_.longest_)
      if (Anomaly found = order_appends(list, elements); !found.name.empty()) return found;
    order_unseen_appends();
    for (const Read& read : history_.reads_)
      if (Anomaly found = place(read); !found.name.empty()) return found;
    order_by_time();
    const EdgeGraph graph(nodes_, std::move(edges_));
    const unsigned flow = kWriteWrite | kWriteRead;
    const std::vector<Edge> any = graph.find_cycle(flow | kReadWrite | kRealTime);
    if (any.empty()) return {};
    for (const unsigned kinds : {kWriteWrite, flow, flow | kReadWrite})  // the gravest first
      if (auto cycle = graph.find_cycle(kinds); !cycle.empty())
        return anomaly_of(std::move(cycle), history_.size());
    return anomaly_of(any, history_.size());
  }

 private:
  [[nodiscard]] std::uint32_t writer_of(ListElement element) const {
    return append_of_.at(element)->transaction;
  }
  void link(std::uint32_t from, std::uint32_t to, unsigned kind) {
    if (from != to) edges_.push_back({from, to, kind});
  }

  /// A transaction of unknown fate has happened if one of its elements was read.
  Anomaly order_appends(std::uint32_t list, const std::vector<ListElement>& elements) {
    for (std::size_t i = 0; i < elements.size(); ++i) {
      const auto append = append_of_.find(elements[i]);
      if (append == append_of_.end() || append->second->list != list ||
          !seen_.insert(elements[i]).second)
        return {"garbage", "list " + std::to_string(list) + " holds element " +
                               std::to_string(elements[i]) + " more often than it was appended"};
      const std::uint32_t writer = append->second->transaction;
      if (history_.spans_[writer].fate == Fate::kAborted)
        return {"G1a", "the append of " + transaction_name(writer) + " was read, which had failed"};
      happened_[writer] = true;
      if (i > 0) link(writer_of(elements[i - 1]), writer, kWriteWrite);
    }
    return {};
  }

  /// An append that happened and that no read saw comes after everything that was seen.
  void order_unseen_appends() {
    for (const Append& append : history_.appends_) {
      if (!happened_[append.transaction] || seen_.contains(append.element)) continue;
      std::vector<std::uint32_t>& writers = unseen_[append.list];
      if (writers.size() < kUnseenAppendsMax) writers.push_back(append.transaction);
      const auto longest = history_.longest_.find(append.list);
      if (longest != history_.longest_.end() && !longest->second.empty())
        link(writer_of(longest->second.back()), append.transaction, kWriteWrite);
    }
  }

  /// A read comes after the last append that it saw, and before the next one.
  Anomaly place(const Read& read) {
    if (!happened_[read.transaction]) return {};
    const std::vector<ListElement>& elements = history_.longest_.at(read.list);
    if (read.length > 0) {
      const Append& last = *append_of_.at(elements[read.length - 1]);
      if (last.intermediate && last.transaction != read.transaction)
        return {"G1b", transaction_name(read.transaction) + " saw a part of the appends of " +
                           transaction_name(last.transaction)};
      link(last.transaction, read.transaction, kWriteRead);
    }
    if (read.length < elements.size()) {
      link(read.transaction, writer_of(elements[read.length]), kReadWrite);
    } else if (const auto later = unseen_.find(read.list); later != unseen_.end()) {
      for (const std::uint32_t writer : later->second) link(read.transaction, writer, kReadWrite);
    }
    return {};
  }

  /// Each answer is a further node in one chain, so the order of time takes three edges for each
  /// transaction and not one for each pair.
  void order_by_time() {
    std::vector<std::pair<std::int64_t, std::uint32_t>> answers;
    for (std::uint32_t t = 0; t < history_.size(); ++t)
      if (history_.spans_[t].fate == Fate::kCommitted)
        answers.emplace_back(history_.spans_[t].answered, t);
    std::sort(answers.begin(), answers.end());
    const auto moment = [&](std::size_t i) {
      return static_cast<std::uint32_t>(history_.size() + i);
    };
    for (std::size_t i = 0; i < answers.size(); ++i) {
      link(answers[i].second, moment(i), kRealTime);
      if (i > 0) link(moment(i - 1), moment(i), kRealTime);
    }
    for (std::uint32_t t = 0; t < history_.size(); ++t) {
      const auto later = std::lower_bound(answers.begin(), answers.end(),
                                          std::pair(history_.spans_[t].asked, std::uint32_t{0}));
      const auto earlier = static_cast<std::size_t>(later - answers.begin());
      if (happened_[t] && earlier > 0) link(moment(earlier - 1), t, kRealTime);
    }
    nodes_ += answers.size();
  }

  const ListHistory& history_;
  std::unordered_map<ListElement, const Append*> append_of_;
  std::unordered_set<ListElement> seen_;
  std::unordered_map<std::uint32_t, std::vector<std::uint32_t>> unseen_;  // writers, by list
  std::vector<bool> happened_;
  std::size_t nodes_;
  std::vector<Edge> edges_;
};

void ListHistory::add(const ListTransaction& transaction) {
  const auto number = static_cast<std::uint32_t>(spans_.size());
  spans_.push_back({transaction.asked, transaction.answered, transaction.fate});
  const std::size_t first_append = appends_.size();
  for (const ListStep& step : transaction.steps) {
    if (step.appended == 0) {
      if (transaction.fate != Fate::kAborted) add_read(number, step);
      continue;
    }
    for (std::size_t i = first_append; i < appends_.size(); ++i)
      if (appends_[i].list == step.list) appends_[i].intermediate = true;
    appends_.push_back({number, step.list, step.appended});
  }
}

void ListHistory::add_read(std::uint32_t transaction, const ListStep& step) {
  std::vector<ListElement>& longest = longest_[step.list];
  const auto [known, read] = std::ranges::mismatch(longest, step.read);
  if (known == longest.end() || read == step.read.end()) {
    if (step.read.size() > longest.size()) longest = step.read;
    reads_.push_back({transaction, step.list, static_cast<std::uint32_t>(step.read.size())});
  } else if (incompatible_.name.empty()) {
    incompatible_ = {"incompatible-order", transaction_name(transaction) + " read element " +
                                               std::to_string(*read) + " of list " +
                                               std::to_string(step.list) + " where another read " +
                                               std::to_string(*known)};
  }
}

Anomaly ListHistory::check() const {
  return incompatible_.name.empty() ? Dependencies(*this).check() : incompatible_;
}

}  // namespace cairn::tools::bench
