#include "tools/bench/workloads/txn_work.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstddef>
#include <string_view>
#include <utility>

namespace cairn::tools::bench {
namespace {

constexpr std::uint64_t kAmountMax = 100;
constexpr std::ptrdiff_t kListElementsMax = 24;
/// Beyond this many recorded transactions only transfers begin.
constexpr std::size_t kListHistoryMax = 2'000'000;

/// A list is its elements in decimal, each followed by a blank. What is no number reads as 0.
std::vector<ListElement> elements_of(std::string_view list) {
  std::vector<ListElement> elements;
  while (!list.empty()) {
    const std::size_t end = std::min(list.find(' '), list.size() - 1);
    std::from_chars(list.data(), list.data() + end, elements.emplace_back());
    list.remove_prefix(end + 1);
  }
  return elements;
}

/// An account that is absent, or that another workload wrote, has its opening balance.
std::uint64_t balance_of(std::string_view value) {
  const std::uint64_t stamp = read_stamp(value);
  return stamp == 0 ? kOpeningBalance : stamp;
}

std::string first_account_key(const Work& work) {
  std::string key = txn_prefix(work);
  append_key(key, 0, work.key_size - key.size());
  return work.prefix + key;
}

}  // namespace

TxnWork::TxnWork(const Work& work, bool check, std::uint64_t nonce)
    : work_(work),
      check_(check),
      list_prefix_(work.prefix + txn_prefix(work) + "list/" + std::to_string(nonce) + "/"),
      first_account_(first_account_key(work)),
      values_(work.value_size, work.seed),
      accounts_(work.keys) {
  for (std::uint32_t i = 0; i < lists_.size(); ++i) lists_[i].id = i;
}

Transaction::Part TxnWork::account_part(std::uint64_t account) const {
  Transaction::Part part{.number = account, .key = first_account_};
  write_key_number(part.key, account);
  return part;
}

std::string TxnWork::key_of(std::uint64_t number) const {
  return number < work_.keys ? account_part(number).key
                             : list_prefix_ + std::to_string(number - work_.keys);
}

std::uint64_t TxnWork::key_count() {
  const std::lock_guard lock(mutex_);
  return work_.keys + (check_ ? std::ranges::max(lists_, {}, &OpenList::id).id + 1 : 0);
}

void TxnWork::set_balance(Transaction::Part& part, std::uint64_t balance) const {
  part.filler = values_.at(balance);
  part.balance = balance;
}

/// Under a check it is guarded, so that an attempt of unknown outcome cannot reset the balance
/// later.
TxnWork::Ptr TxnWork::open_account(std::uint64_t account) const {
  using enum Transaction::Shape;
  Transaction txn{check_ ? kGuarded : kBlind, false, {account_part(account)}};
  const std::lock_guard lock(mutex_);
  txn.parts[0].before.revision = accounts_[account].revision;
  set_balance(txn.parts[0], kOpeningBalance);
  return std::make_shared<Transaction>(std::move(txn));
}

TxnWork::Ptr TxnWork::read_account(std::uint64_t account) const {
  return std::make_shared<Transaction>(
      Transaction{Transaction::Shape::kRead, false, {account_part(account)}});
}

TxnWork::Ptr TxnWork::next(KeyChooser& chooser, Random& random) {
  const std::lock_guard lock(mutex_);
  if (check_ && history_.size() < kListHistoryMax && random.below(4) == 0) {
    const bool reads = random.below(3) == 0;
    return use_lists(reads ? Transaction::Shape::kRead : Transaction::Shape::kGuarded, random);
  }
  const AccountPair pair = upcoming_ ? *upcoming_ : choose_accounts(chooser, random);
  upcoming_ = choose_accounts(chooser, random);
  return transfer(pair, false, random);
}

/// Their memory is asked for at once, so that the generator does not wait for it later.
TxnWork::AccountPair TxnWork::choose_accounts(KeyChooser& chooser, Random& random) const {
  const std::uint64_t from = chooser.existing(random);
  std::uint64_t to = chooser.existing(random);
  if (to == from) to = (from + 1) % work_.keys;
  __builtin_prefetch(&accounts_[from]);
  __builtin_prefetch(&accounts_[to]);
  return {from, to};
}

TxnWork::Ptr TxnWork::again(const Transaction& failed, Random& random) {
  if (!failed.of_lists && failed.parts.size() == 1) return open_account(failed.parts[0].number);
  const std::lock_guard lock(mutex_);
  if (failed.of_lists) return use_lists(failed.shape, random);
  return transfer({failed.parts[0].number, failed.parts[1].number}, true, random);
}

/// A balance stays above 0, which would be no stamp.
TxnWork::Ptr TxnWork::transfer(AccountPair pair, bool reads_on_conflict, Random& random) {
  const auto [from, to] = pair;
  const std::uint64_t amount = std::min(1 + random.below(kAmountMax), accounts_[from].balance - 1);
  auto txn = std::make_shared<Transaction>();
  txn->reads_on_conflict = reads_on_conflict;
  for (const std::uint64_t account : {from, to}) {
    const Account& known = accounts_[account];
    Transaction::Part& part = txn->parts.emplace_back(account_part(account));
    part.before.revision = known.revision;
    set_balance(part, account == from ? known.balance - amount : known.balance + amount);
  }
  return txn;
}

/// Half of those that write append to only one of their two lists, which invites write skew.
TxnWork::Ptr TxnWork::use_lists(Transaction::Shape shape, Random& random) {
  auto txn = std::make_shared<Transaction>(Transaction{shape, true});
  const std::uint64_t first = random.below(lists_.size());
  const std::uint64_t second = (first + 1 + random.below(lists_.size() - 1)) % lists_.size();
  for (const std::uint64_t slot : {first, second}) {
    const OpenList& list = lists_[slot];
    Transaction::Part part{list.id, list_prefix_ + std::to_string(list.id), list.seen};
    if (shape == Transaction::Shape::kGuarded && (slot == first || random.below(2) == 0))
      part.list = list.seen.value + std::to_string(++last_element_) + " ";
    txn->parts.push_back(std::move(part));
  }
  return txn;
}

void TxnWork::ended(const Operation& operation, const Outcome& outcome, Clock::time_point now) {
  const Transaction& txn = *operation.txn;
  const std::lock_guard lock(mutex_);
  if (txn.of_lists) record(operation, outcome, now);
  if (outcome.result == Outcome::Result::kError) return;
  if (outcome.result == Outcome::Result::kConflict && outcome.seen.empty()) return;
  txn.of_lists ? learn_lists(txn, outcome) : learn_accounts(txn, outcome);
}

/// Answers overtake each other, so the highest revision wins. The reads at the end always do.
void TxnWork::learn_accounts(const Transaction& txn, const Outcome& outcome) {
  for (std::size_t i = 0; i < txn.parts.size(); ++i) {
    const Account now = outcome.seen.empty()
                            ? Account{outcome.revision, txn.parts[i].balance}
                            : Account{outcome.seen[i].revision, balance_of(outcome.seen[i].value)};
    Account& known = accounts_[txn.parts[i].number];
    if (txn.shape == Transaction::Shape::kRead)
      known = {now.revision, now.revision == 0 && check_ ? 0 : now.balance};
    else if (now.revision > known.revision || known.revision == txn.parts[i].before.revision)
      known = now;
  }
}

void TxnWork::learn_lists(const Transaction& txn, const Outcome& outcome) {
  for (std::size_t i = 0; i < txn.parts.size(); ++i) {
    const Transaction::Part& part = txn.parts[i];
    if (outcome.seen.empty() && !part.writes()) continue;
    Seen now = outcome.seen.empty() ? Seen{outcome.revision, part.list} : outcome.seen[i];
    OpenList& list = lists_[part.number % lists_.size()];
    if (list.id != part.number || now.revision <= list.seen.revision) continue;
    list.seen = std::move(now);
    if (std::ranges::count(list.seen.value, ' ') >= kListElementsMax)
      list = {list.id + static_cast<std::uint32_t>(lists_.size()), {}};
  }
}

/// A condition that held is a read of the list as it was known. After one that did not, the appends
/// are an aborted transaction and the reads a committed one.
void TxnWork::record(const Operation& operation, const Outcome& outcome, Clock::time_point now) {
  const Transaction& txn = *operation.txn;
  const auto ticks = [](Clock::time_point at) { return at.time_since_epoch().count(); };
  ListTransaction appends{.asked = ticks(operation.asked), .answered = ticks(now)};
  ListTransaction reads = appends;
  if (outcome.result == Outcome::Result::kConflict || outcome.undone)
    appends.fate = Fate::kAborted;
  else if (outcome.result == Outcome::Result::kError)
    appends.fate = Fate::kUnknown;
  for (std::size_t i = 0; i < txn.parts.size(); ++i) {
    const Transaction::Part& part = txn.parts[i];
    const auto list = static_cast<std::uint32_t>(part.number);
    appends.steps.push_back({list, 0, elements_of(part.before.value)});
    if (part.writes()) appends.steps.push_back({list, elements_of(part.list).back()});
    if (!outcome.seen.empty()) reads.steps.push_back({list, 0, elements_of(outcome.seen[i].value)});
  }
  if (txn.shape == Transaction::Shape::kGuarded) history_.add(appends);
  if (!reads.steps.empty()) history_.add(reads);
}

std::uint64_t TxnWork::total() const {
  std::uint64_t sum = 0;
  for (const Account& account : accounts_) sum += account.balance;
  return sum;
}

SerializableResult TxnWork::verdict() const {
  const std::lock_guard lock(mutex_);
  return {kOpeningBalance * work_.keys, total(), history_.size(), history_.check()};
}

}  // namespace cairn::tools::bench
