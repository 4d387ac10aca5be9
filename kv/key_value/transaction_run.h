// Optimistic transactions built on Txn requests. The function always sees one consistent state. A
// blocking run reads a direct snapshot if its driver has one. Any other read is a Txn whose
// conditions check the reads before it, or else is made at a pinned revision. The commit is a Txn
// whose conditions check all reads.
//
// A run pins a revision once it has made many reads, or from its start if writers have twice kept
// it from reading. A function that writes leaves its pin or snapshot when it meets a newer key,
// since it could not commit. Runs that update one key, or take from one list, queue up.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "cairn/kv/driver.h"
#include "cairn/kv/key_value.h"
#include "cairn/kv/stoppable_calls.h"
#include "kv/command/codec/limits.h"
#include "kv/key_value/attempt.h"
#include "kv/key_value/direct_snapshot.h"
#include "kv/key_value/pinned_reads.h"
#include "kv/key_value/retry_turns.h"
#include "kv/key_value/waiting.h"

namespace cairn::kv {
namespace calls {

/// A transaction's result, with what the commit answered to its last operation.
struct Concluded {
  TransactResult result;
  std::optional<Item> read_back;
};

/// The outcome of an attempt. Empty if there was a conflict, and the function must run again.
using Verdict = std::optional<Concluded>;

}  // namespace calls

/// One call of transact(), try_transact() or update(). Its steps follow each other, so it needs no
/// lock, although the function of a blocking call runs on another thread than the callbacks.
class Transaction::Run : public std::enable_shared_from_this<Run> {
 public:
  using Concluded = calls::Concluded;
  using Verdict = calls::Verdict;
  using Kind = detail::TransactKind;
  using Results = std::vector<TxnOpResult>;

  /// `read_back` names a key whose value a replayed commit must report.
  Run(const KeyValue& kv, Kind kind, TransactOptions options, std::string read_back = {})
      : kv_(detail::stoppable(kv, options.stop)),
        driver_(*kv_.driver()),
        kind_(kind),
        options_(std::move(options)),
        deadline_(began_ + options_.timeout.or_else(driver_.timeout())),
        last_retry_(deadline_ - (deadline_ - driver_.now()) / 10),
        read_back_(std::move(read_back)) {}
  Run(const Run&) = delete;
  Run& operator=(const Run&) = delete;
  ~Run() { leave_queue(); }

  /// Runs the function on this thread, where its reads wait for their answers.
  Result<Concluded> run(const TransactFunction& function) {
    if (auto refused = refuse(function)) return std::move(*refused);
    if (auto may_wait = driver_.wait([](const Driver::Wake& wake) { wake(); }); !may_wait)
      return may_wait.error();
    blocking_ = true;
    for (;;) {
      call(function);
      end_snapshot();
      Result<Verdict> verdict = conclude_and_wait();
      if (!verdict || *verdict) finish();
      if (!verdict && thrown_ && verdict.error().committed == Committed::kNo)
        std::rethrow_exception(thrown_);
      if (!verdict) return verdict.error();
      if (Verdict& concluded = *verdict) return std::move(*concluded);
    }
  }

  /// Runs the function in callbacks, once more for each read that it needs.
  void start(TransactFunction function, Callback<Concluded> done) {
    if (auto refused = refuse(function)) return done(std::move(*refused));
    function_ = std::move(function);
    done_ = std::move(done);
    driver_.after({}, step_when_done());
  }

  /// Calls `look` on the attempt and returns its answer, after making any reads that it needs.
  template <class Look>
  auto look_up(Look look) {
    for (;;) {
      if (interrupted()) throw LeaveFunction();
      auto found = look(attempt_);
      if (!found) fail(found.error());
      if (found->index() == 0) return std::get<0>(std::move(*found));
      if (attempt_.reads().size() + std::get<1>(*found).size() > kCommandOperationsMax)
        fail(Error(Errc::kTooLarge, "a transaction can read 65,536 keys: use for_each()"));
      wanted_ = std::get<1>(std::move(*found));
      if (attempt_.guards().empty()) first_key_ = wanted_.front().key;
      if (take_read_ahead() || !blocking_ || read_directly()) continue;
      const Result<void> waited =
          calls::wait_for<void>(driver_, [&](const Callback<void>& done) { fetch(done); });
      if (!waited) fail(waited.error());
    }
  }

  void write(TxnOp operation) {
    if (interrupted()) throw LeaveFunction();
    if (first_key_.empty()) first_key_ = operation.key;
    may_pin_ = false;  // A retry that writes must read the latest state, not a pinned one.
    has_written_ = true;
    if (auto noted = attempt_.write(std::move(operation)); !noted) fail(noted.error());
  }

  void abort() { aborted_ = true; }

  void set_result(std::string_view bytes) {
    if (interrupted()) throw LeaveFunction();
    if (kind_ != Kind::kTransact)
      fail(Error(Errc::kBadRequest, "try_transact takes no result(): return the value instead"));
    if (bytes.size() > kTxnResultBytesMax)
      fail(Error(Errc::kTooLarge, "the result has more than 1 MiB: return the name of a key"));
    result_ = bytes;
  }

  [[noreturn]] void fail(const Error& error) {
    failure_ = error;
    throw LeaveFunction();
  }

 private:
  static constexpr calls::Micros kConflictPauseFirst = std::chrono::milliseconds{1};
  static constexpr calls::Micros kConflictPauseMax = std::chrono::milliseconds{100};
  static constexpr calls::Micros kTurnWaitMax = std::chrono::seconds{1};
  /// How long a call that was passed lets newcomers go on. It is many times a thread's wake-up.
  static constexpr calls::Micros kPassedWait = std::chrono::milliseconds{2};
  static constexpr std::size_t kListedTogetherMax = 5000;
  /// Checking all earlier reads with each new one costs the square of their number. So a run tries
  /// to pin a revision at this many round trips, and at each double of it while it has no pin. A
  /// shorter run does without, because a pin may cost each idle partition a log entry.
  static constexpr std::uint32_t kFetchesBeforePin = 64;
  /// Leaving a pin costs a check of all earlier reads, so a run does it only this often. It pins
  /// again after a few more reads: a busy key is usually among the last that a function reads.
  static constexpr std::uint32_t kUnpinsMax = 8;
  static constexpr std::uint32_t kFetchesBetweenPins = 16;

  /// Thrown through the program's function when that cannot go on without the answer of a read.
  struct LeaveFunction {};

  [[nodiscard]] std::optional<Error> refuse(const TransactFunction& function) const {
    if (!function) return Error(Errc::kBadRequest, "a transaction needs a function");
    if (options_.attempts_max == 0) return Error(Errc::kBadRequest, "attempts_max must not be 0");
    if (kind_ == Kind::kTryWithValue && keyed())
      return Error(Errc::kBadRequest,
                   "an idempotency key cannot keep the function's value: return Result<void>, or "
                   "use transact() with Transaction::result()");
    if (options_.timeout.over()) return calls::given_no_time();
    return std::nullopt;
  }

  [[nodiscard]] bool interrupted() const { return failure_ || conflict_ || !wanted_.empty(); }
  [[nodiscard]] bool keyed() const { return !options_.idempotency_key.empty(); }

  void call(const TransactFunction& function) {
    if (!take_offered_turn()) return;
    attempt_.forget_writes();
    aborted_ = false;
    result_.clear();
    Transaction transaction(*this);
    try {
      function(transaction);
    } catch (...) {
      // The function may have turned our exception into one of its own.
      if (interrupted()) return;
      thrown_ = std::current_exception();
      failure_ = calls::guarded([this] { std::rethrow_exception(thrown_); }).error();
    }
  }

  Callback<void> step_when_done() {
    return [self = shared_from_this()](const Result<void>& result) {
      result ? self->step() : self->done_(result.error());
    };
  }

  void step() {
    if (!interrupted()) call(function_);
    if (!wanted_.empty()) return fetch(step_when_done());
    conclude([self = shared_from_this()](Result<Verdict> verdict) {
      if (!verdict || *verdict) self->finish();
      if (!verdict) return self->done_(verdict.error());
      Verdict& concluded = *verdict;
      concluded ? self->done_(std::move(*concluded)) : self->step();
    });
  }

  void send(Txn txn, calls::Micros deadline, Committed if_cancelled, Callback<TxnResult> done) {
    if (auto refused = refuse_request()) return done(std::move(*refused));
    txn.timeout = calls::time_until(driver_, deadline);
    kv_.async_txn(std::move(txn), kv_.cancellable(options_.stop, if_cancelled, std::move(done)));
  }

  [[nodiscard]] std::optional<Error> refuse_request() const {
    if (options_.stop.stop_requested()) return calls::cancelled();
    if (driver_.now() >= deadline_) return out_of_time(Errc::kTimeout, "was used up");
    return std::nullopt;
  }

  /// Sends the reads in `wanted_`. A failure or conflict is stored in this Run, not passed to
  /// `done`.
  void fetch(const Callback<void>& done) {
    ++fetches_;
    if (pin_.revision != 0) return fetch_pinned(done);
    if (fetches_ < next_pin_at_) return fetch_present(done);
    next_pin_at_ = 2 * fetches_;
    // Allow a tenth of the time left: a pin needs even unrelated partitions to have a leader.
    pin_within(10, [self = shared_from_this(), done](const Result<void>& pinned) {
      pinned ? self->check_pin(done) : self->fetch_present(done);
    });
  }

  void fetch_present(const Callback<void>& done) {
    unpin();
    send({.conditions = attempt_.guards(), .then = wanted_, .fence = options_.fence}, deadline_,
         Committed::kNo, [self = shared_from_this(), done](Result<TxnResult> result) {
           self->fetched(std::exchange(self->wanted_, {}), std::move(result));
           done({});
         });
  }

  void fetched(std::vector<TxnOp> reads, Result<TxnResult> result) {
    if (!result) {
      failure_ = calls::as_read_error(result.error());
    } else if (!result->succeeded) {
      conflict_ = true;
      refused_reads_ = std::move(reads);
    } else if (result->results.size() != reads.size()) {
      failure_ = Error(Errc::kInternal, "a read was answered without its result");
    } else {
      moment_ = result->revision;
      attempt_.learn(std::move(reads), std::move(result->results));
    }
  }

  /// Repeats the earlier reads at the pinned revision, and drops the pin if their items differ.
  void check_pin(const Callback<void>& done) {
    read_pinned(attempt_.reads(), [self = shared_from_this(), done](Result<Results> again) {
      const bool same = again && self->attempt_.has_seen(std::move(*again));
      same ? self->fetch_pinned(done) : self->fetch_present(done);
    });
  }

  /// Reads `wanted_` at the pinned revision. On an error it falls back to fetch_present(), which
  /// reports the error if it persists.
  void fetch_pinned(const Callback<void>& done) {
    auto was_read = [self = shared_from_this(), done](Result<Results> results) {
      if (!results && results.error().code == Errc::kTxnConflict) {
        ++self->unpins_;
        self->next_pin_at_ = self->fetches_ + kFetchesBetweenPins;
      }
      if (!results) return self->fetch_present(done);
      self->moment_ = self->pin_.revision;
      self->attempt_.learn(std::exchange(self->wanted_, {}), std::move(*results));
      done({});
    };
    if (!has_written_ || unpins_ >= kUnpinsMax) return read_pinned(wanted_, was_read);
    calls::read_unchanged(kv_, wanted_, at_pin(),
                          kv_.cancellable<Results>(options_.stop, Committed::kNo, was_read));
  }

  [[nodiscard]] ReadOptions at_pin() const {
    return {.timeout = calls::time_until(driver_, deadline_),
            .revision = pin_.revision,
            .fence = options_.fence};
  }

  void read_pinned(const std::vector<TxnOp>& reads, Callback<Results> done) {
    calls::read_pinned(kv_, reads, at_pin(),
                       kv_.cancellable(options_.stop, Committed::kNo, std::move(done)));
  }

  /// Pins the current revision, with a timeout of 1 / `shares` of the remaining time.
  void pin_within(int shares, Callback<void> done) {
    const calls::Micros end = driver_.now() + (deadline_ - driver_.now()) / shares;
    auto was_pinned = [self = shared_from_this(), done = std::move(done)](Result<calls::Pin> pin) {
      if (!pin) return done(pin.error());
      self->pin_ = std::move(*pin);
      done({});
    };
    calls::pin_present(
        kv_, {.timeout = calls::time_until(driver_, end), .fence = options_.fence},
        kv_.cancellable<calls::Pin>(options_.stop, Committed::kNo, std::move(was_pinned)));
  }

  void unpin() { calls::release_pin(kv_, std::exchange(pin_, {})); }

  // These are in transaction_commit.cc.
  /// Commits, retries or ends the attempt, once the function has ended.
  void conclude(Callback<Verdict> done);
  [[nodiscard]] Result<Verdict> conclude_and_wait();
  [[nodiscard]] const std::string& home_key() const;
  void make_repeatable(Txn& commit);
  void commit(const std::shared_ptr<const Txn>& txn, unsigned failures, Callback<Verdict> done);
  void commit_answered(const std::shared_ptr<const Txn>& txn, unsigned failures,
                       Result<TxnResult> result, Callback<Verdict> done);
  void commit_failed(const std::shared_ptr<const Txn>& txn, unsigned failures, const Error& error,
                     Callback<Verdict> done);
  [[nodiscard]] Verdict committed(TxnResult& answer) const;
  [[nodiscard]] Result<Verdict> without_writes() const;
  [[nodiscard]] Error last_word(Error error) const;
  [[nodiscard]] Error out_of_time(Errc code, const std::string& how) const;

  // These are in transaction_snapshot.cc.
  [[nodiscard]] bool read_directly();
  [[nodiscard]] std::optional<Results> read_newer_snapshot(Results old);
  void end_snapshot();

  // These are in transaction_retry.cc.
  void retry(Callback<Verdict> done);
  void read_ahead(std::vector<TxnOp> reads, Callback<Verdict> done);
  [[nodiscard]] bool take_read_ahead();
  void begin_pinned(Callback<Verdict> done);
  [[nodiscard]] bool others_are_first();
  void await_turn(const RetryTurns::Place& first, Callback<Verdict> done);
  [[nodiscard]] bool take_offered_turn();
  void insist_on_turn(Callback<Verdict> done);

  void finish() {
    unpin();
    leave_queue();
  }

  void leave_queue() {
    if (const auto place = std::exchange(place_, std::nullopt)) turns_->leave(queue_name_, *place);
  }

  void after(calls::Micros pause, Callback<Verdict> done,
             std::function<void(Callback<Verdict>)> then) {
    kv_.async_sleep(
        pause, kv_.cancellable<void>(options_.stop, Committed::kNo,
                                     [self = shared_from_this(), done = std::move(done),
                                      then = std::move(then)](const Result<void>& slept) {
                                       slept ? then(done) : done(self->last_word(slept.error()));
                                     }));
  }

  KeyValue kv_;
  Driver& driver_;
  const Kind kind_;
  const TransactOptions options_;
  const calls::Micros began_ = driver_.now();
  const calls::Micros deadline_;
  /// No attempt begins after this time: with so little left, its outcome might stay unknown.
  const calls::Micros last_retry_;
  const std::string read_back_;
  const std::shared_ptr<RetryTurns> turns_ = driver_.retry_turns();
  bool blocking_ = false;
  TransactFunction function_;  // of an asynchronous call
  Callback<Concluded> done_;   // of an asynchronous call

  calls::Attempt attempt_;
  calls::Micros attempt_began_ = began_;
  std::uint32_t attempts_begun_ = 1;
  std::vector<TxnOp> wanted_;  // the reads that the function is waiting for
  std::optional<Error> failure_;
  std::exception_ptr thrown_;  // what the function itself has thrown
  bool conflict_ = false;
  bool aborted_ = false;
  std::string result_;
  Revision moment_ = 0;
  calls::Pin pin_;             // the revision that this run reads at; 0 reads the latest state
  std::uint32_t fetches_ = 0;  // direct reads and round trips for reads in this run
  std::uint32_t next_pin_at_ = kFetchesBeforePin;
  std::uint32_t unpins_ = 0;  // how often this run has left a pin or snapshot for the present
  bool has_written_ = false;  // in this run or an earlier one
  bool began_pinned_ = false;
  bool may_pin_ = true;                       // The next run may start at a pinned revision.
  std::shared_ptr<DirectSnapshot> snapshot_;  // only while the function runs
  bool outdated_ = false;  // A key has changed since this run read it, so it cannot commit.
  std::vector<TxnOp> refused_reads_;  // those that met this run's conflict
  /// What the run before has read, as it was at `moment_`. This run may take it until it fetches.
  std::vector<std::pair<TxnOp, TxnOpResult>> ahead_;
  bool has_read_ahead_ = false;  // for this run or an earlier one
  std::string queue_name_;
  std::optional<RetryTurns::Place> place_;
  bool has_waited_ = false;           // A call waits for its turn only once.
  bool turn_is_offered_ = false;      // The place was signalled, and has not taken its turn.
  bool has_retried_at_once_ = false;  // in that turn

  /// The first key or prefix that was read, or else the first key that was written.
  std::string first_key_;
  std::uint32_t conflicts_ = 0;
  std::shared_ptr<Txn> own_commit_;   // conclude() leaves it to conclude_and_wait()
  calls::Micros commit_deadline_{0};  // The present commit is sent again only until this time.
  bool unsettled_ = false;  // a commit got no answer, and no repeat of it has got one since
  /// Set if a commit got no answer, and a delayed copy of it could find its conditions true again.
  /// The idempotency key lets only one commit through, so the function may run again all the same.
  bool may_still_commit_ = false;
};

}  // namespace cairn::kv
