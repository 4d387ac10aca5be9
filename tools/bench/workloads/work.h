// What a run does: its operations, and what all of its phases share.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <boost/container/static_vector.hpp>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/bench/workloads/keys.h"

namespace cairn::tools::bench {

using Clock = std::chrono::steady_clock;

enum class Consistency { kLinearizable, kLease, kCausal, kBounded, kEventual };
/// Returns the name that --consistency and the HTTP API use.
[[nodiscard]] const char* consistency_name(Consistency consistency);

/// What an operation counts as. kModify is a get and then a put of the same key. kQueue claims a
/// job, and then finishes it and adds the job that is --keys behind it, so that --keys always wait.
/// kGuarded puts a key if its revision is the one last seen, and else reads it and tries again.
/// kList reads all keys in pages, at one revision.
enum class Kind { kGet, kPut, kInsert, kScan, kModify, kTxn, kQueue, kGuarded, kList };
constexpr std::size_t kKinds = 9;
[[nodiscard]] const char* kind_name(Kind kind);

/// A workload: how many per mille of its operations are of each kind.
struct Mix {
  std::string_view name;
  std::array<unsigned, kKinds> per_mille;
  Distribution distribution;
  std::string_view about;
  bool keyed = false;  // Each put has an idempotency key of its own.

  [[nodiscard]] unsigned share(Kind kind) const {
    return per_mille[static_cast<std::size_t>(kind)];
  }
  [[nodiscard]] unsigned reads() const {
    return share(Kind::kGet) + share(Kind::kScan) + share(Kind::kList);
  }
  /// Says whether it writes keys behind the first --keys.
  [[nodiscard]] bool adds_keys() const { return share(Kind::kInsert) + share(Kind::kQueue) > 0; }
};
/// Returns the shares, such as "95.0 % get, 5.0 % put".
[[nodiscard]] std::string text_of(const Mix& mix);
[[nodiscard]] const std::vector<Mix>& mixes();
[[nodiscard]] const Mix* find_mix(std::string_view name);

/// Returns an idempotency key that no call before has, in this run or another.
[[nodiscard]] std::string fresh_idempotency_key();

class JobAudit;
class Marks;
class Survey;
class TxnWork;

struct Work {
  const Mix* mix = find_mix("put");
  Distribution distribution = Distribution::kUniform;
  std::uint64_t keys = 100'000;
  std::size_t key_size = 16;
  std::size_t value_size = 256;
  std::uint64_t scan_length = 100;                       // a scan asks for 1 .. so many items
  Consistency consistency = Consistency::kLinearizable;  // of reads
  bool absent_is_error = true;                           // a get of a key that was loaded
  std::uint64_t seed = 1;
  std::chrono::milliseconds max_age{500};  // of bounded reads
  TxnWork* txns = nullptr;                 // of --workload txn, which the session owns
  bool tagged = false;                     // Its keys share a tag, and so a partition.
  std::string prefix{};  // It stands before every key, and does not count for key_size.
  const std::atomic<bool>* interrupted = nullptr;  // Once it is true, only a cleanup goes on.
  bool fills = false;                              // --fill, whose puts are the measurement
  std::uint64_t readers = 0;                       // of the clients of a fill
  std::chrono::milliseconds timeout{10'000};       // of an operation
  std::string claims{};          // of a queue: the prefix of its claims; `prefix` is its jobs'
  JobAudit* jobs = nullptr;      // of a queue with --verify, which the session owns
  const Marks* marks = nullptr;  // They know the faults of --chaos.

  [[nodiscard]] std::chrono::milliseconds claim_ttl() const {
    return std::max<std::chrono::milliseconds>(timeout, std::chrono::seconds{1});
  }
  /// Returns the bytes of a key and its value.
  [[nodiscard]] std::uint64_t item_size() const { return prefix.size() + key_size + value_size; }
};

/// Returns the whole key of this number. With transactions the accounts come first, then the lists.
[[nodiscard]] std::string key_of(const Work& work, std::uint64_t number);
[[nodiscard]] std::string claim_key_of(const Work& work, std::uint64_t job);
/// Returns the first key behind the prefix, where scans end; empty if there is no prefix.
[[nodiscard]] std::string end_of_keys(const Work& work);

/// A phase ends after so many operations or so much time, whichever is given.
struct Phase {
  enum class What {
    kMeasure,
    kLoad,     // put each key once, in order
    kVerify,   // get each of `keys` once, or each account
    kCleanup,  // delete `operations` keys from `first_key` on
    kSurvey,   // list the next page of `survey`
  } what = What::kMeasure;
  std::uint64_t operations = UINT64_MAX;
  Clock::duration duration = Clock::duration::max();
  double rate =
      0;  // operations a second in all, begun on time whatever became of others; 0: closed
  std::uint64_t round = 0;         // makes the key choice of repeated phases differ
  std::uint64_t first_insert = 0;  // the first key that no phase before has inserted; 0: none has
  const std::vector<std::uint64_t>* keys = nullptr;
  std::uint64_t first_key = 0;
  Kind inserts_become = Kind::kInsert;  // A warm-up must not add to the data that is measured.
  Survey* survey = nullptr;
};

/// Returns how many operations the phase has, or UINT64_MAX.
[[nodiscard]] std::uint64_t operations_of(const Work& work, const Phase& phase);

/// A key's mod revision and value. The revision is 0 if it is absent.
struct Seen {
  std::uint64_t revision = 0;
  std::string value{};
};

/// A transaction in the terms that Cairn and etcd share.
struct Transaction {
  enum class Shape : std::uint8_t {
    kGuarded,  // makes its puts if all keys are as `before` says
    kBlind,    // makes its puts
    kRead,     // reads all keys
  };
  struct Part {
    std::uint64_t number = 0;  // of the account or the list
    std::string key{};
    Seen before{};
    std::string list{};         // the new value of a list
    std::string_view filler{};  // the new value of an account, but for its stamp
    std::uint64_t balance = 0;  // that stamp

    [[nodiscard]] bool writes() const { return !list.empty() || !filler.empty(); }
  };
  Shape shape = Shape::kGuarded;
  bool of_lists = false;
  boost::container::static_vector<Part, 2> parts{};
  bool reads_on_conflict = true;  // A guarded one then reads its keys instead.
};

/// One request, one step of a read-modify-write or of a queue, or one attempt of a transaction.
struct Operation {
  /// What is asked of the server.
  enum class Action : std::uint8_t { kGet, kPut, kScan, kTxn, kRemove, kClaim, kFinish };
  Action action = Action::kGet;
  Kind kind = Kind::kGet;
  bool linearizable = false;  // of a read: whatever the run's consistency is
  std::uint32_t length = 0;   // of a scan
  std::uint64_t key = 0;
  std::uint64_t value = 0;  // which of the values made ahead
  std::uint64_t stamp = 0;  // written into the value's first bytes; 0: nothing is
  Clock::time_point due;    // when it should have begun
  Clock::time_point began;
  Clock::time_point asked;  // when this request was made
  std::shared_ptr<const Transaction> txn{};
  std::uint32_t conflicts = 0;     // that its earlier attempts met
  bool keyed = false;              // of a put: it gets a fresh idempotency key
  std::uint64_t place = 0;         // of a fill's put: its place in the order of the keys
  bool fresh_value = false;        // of a put: `value` is the seed of a value of its own
  Survey* survey = nullptr;        // of a scan: it has the range, and is shown the items
  std::uint64_t receipt = 0;       // of a finish: the revision of its claim
  std::uint64_t job_revision = 0;  // of a finish
  std::size_t endpoint = 0;        // over HTTP: the one that has answered
};

/// What became of a request.
struct Outcome {
  enum class Result { kOk, kAbsent, kError, kConflict } result = Result::kOk;
  std::string code{};          // of an error
  bool undone = false;         // of a put's error: it is promised never to take effect
  std::uint64_t stamp = 0;     // that the value read begins with; 0: none, or not looked for
  std::uint64_t items = 0;     // that a scan returned
  std::uint64_t revision = 0;  // of a transaction
  std::vector<Seen> seen{};    // for each part of a transaction that read; otherwise empty
  std::optional<std::uint64_t> job{};  // that a claim has got
  std::uint64_t job_revision = 0;
  std::string detail{};  // of an error: the server's cause and advice
};

}  // namespace cairn::tools::bench
