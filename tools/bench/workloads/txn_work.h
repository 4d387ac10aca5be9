// The transactions of --workload txn, and what its clients know of the keys. All lanes and phases
// share one TxnWork; any thread may call it.
//
// A transfer is one request: if neither account has changed since it was last seen, put both new
// balances. After a conflict it is tried again, and then reads both accounts if it fails once more.
// With --check serializable a quarter of the operations append to lists, or read them.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/bench/workloads/generators.h"
#include "tools/bench/workloads/keys.h"
#include "tools/bench/workloads/list_history.h"
#include "tools/bench/workloads/values.h"
#include "tools/bench/workloads/work.h"
#include "wal/port/mutex.h"

namespace cairn::tools::bench {

/// Returns what every key has behind Work::prefix.
[[nodiscard]] inline std::string txn_prefix(const Work& work) {
  return work.tagged ? "{t}" : "tx/";
}

inline constexpr std::uint64_t kAccountsMax = 10'000'000;
inline constexpr std::uint64_t kOpeningBalance = 1'000'000;

struct SerializableResult {
  std::uint64_t expected_total = 0;
  std::uint64_t total = 0;
  std::uint64_t list_transactions = 0;
  Anomaly anomaly;

  [[nodiscard]] bool good() const { return total == expected_total && anomaly.name.empty(); }
};

class TxnWork {
 public:
  using Ptr = std::shared_ptr<const Transaction>;

  /// `nonce` tells this run's lists from those of others.
  TxnWork(const Work& work, bool check, std::uint64_t nonce);

  [[nodiscard]] Ptr open_account(std::uint64_t account) const;
  [[nodiscard]] Ptr read_account(std::uint64_t account) const;
  [[nodiscard]] Ptr next(KeyChooser& chooser, Random& random);
  /// Returns a further attempt at a transaction whose conditions did not hold.
  [[nodiscard]] Ptr again(const Transaction& failed, Random& random);
  /// Learns from an answer, and adds it to the history.
  void ended(const Operation& operation, const Outcome& outcome, Clock::time_point now);

  /// The keys are numbered: first the accounts, then each list that may have been written.
  [[nodiscard]] std::string key_of(std::uint64_t number) const;
  [[nodiscard]] std::uint64_t key_count();

  /// These two are called while nothing is under way. The total is that of the balances last seen.
  [[nodiscard]] bool total_is_right() const {
    const std::lock_guard lock(mutex_);
    return total() == kOpeningBalance * work_.keys;
  }
  [[nodiscard]] SerializableResult verdict() const;

 private:
  struct Account {
    std::uint64_t revision = 0;
    std::uint64_t balance = kOpeningBalance;
  };
  /// One of the lists in use. A long one makes way for a new one.
  struct OpenList {
    std::uint32_t id = 0;
    Seen seen;
  };

  using AccountPair = std::pair<std::uint64_t, std::uint64_t>;

  [[nodiscard]] AccountPair choose_accounts(KeyChooser& chooser, Random& random) const
      CAIRN_REQUIRES(mutex_);
  [[nodiscard]] Transaction::Part account_part(std::uint64_t account) const;
  void set_balance(Transaction::Part& part, std::uint64_t balance) const;
  [[nodiscard]] Ptr transfer(AccountPair pair, bool reads_on_conflict, Random& random)
      CAIRN_REQUIRES(mutex_);
  [[nodiscard]] Ptr use_lists(Transaction::Shape shape, Random& random) CAIRN_REQUIRES(mutex_);
  void learn_accounts(const Transaction& txn, const Outcome& outcome) CAIRN_REQUIRES(mutex_);
  void learn_lists(const Transaction& txn, const Outcome& outcome) CAIRN_REQUIRES(mutex_);
  void record(const Operation& operation, const Outcome& outcome, Clock::time_point now)
      CAIRN_REQUIRES(mutex_);
  [[nodiscard]] std::uint64_t total() const CAIRN_REQUIRES(mutex_);

  const Work& work_;
  const bool check_;
  const std::string list_prefix_;
  const std::string first_account_;  // its key
  const ValuePool values_;

  mutable port::Mutex mutex_;
  std::vector<Account> accounts_ CAIRN_GUARDED_BY(mutex_);
  std::optional<AccountPair> upcoming_ CAIRN_GUARDED_BY(mutex_);  // of the next transfer
  std::array<OpenList, 32> lists_ CAIRN_GUARDED_BY(mutex_);
  ListElement last_element_ CAIRN_GUARDED_BY(mutex_) = 0;
  ListHistory history_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::tools::bench
