// A saga: a sequence of steps that no single transaction can cover. Each step says how it is
// undone. When one fails, those before it are undone, the last first.
//
//   cairn::kv::Saga orders(store, "order",
//                          {{"Reserve inventory", reserve, release},
//                           {"Process payment", charge, refund},
//                           {"Update order status", confirm, {}}});
//   cairn::kv::SagaReport report = orders.run("4711", "two apples").value();
//   if (report.state != cairn::kv::SagaState::kDone) std::cerr << report.reason << '\n';
//
// A saga's progress is stored before the next step begins. If the program dies, another program
// with the same steps resumes the saga (take_over). So a step may run more than once, and two
// programs may run it at the same time: whatever a step does it must do under
// SagaCall::idempotency_key, which is the same each time. There is no isolation: others see what
// the first steps did while the last ones are still to come.
#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cairn/kv/store.h"
#include "cairn/kv/string_arg.h"

namespace cairn::kv {

/// What a step knows when it is run or undone.
struct SagaCall {
  std::string id{};     // of the saga
  std::string step{};   // the name of this step
  std::string input{};  // what the saga was started with
  /// The results of the earlier steps, by name. An undo also gets the result of its own step.
  std::map<std::string, std::string> results{};
  /// The key for all side effects of the step: pass it as WriteOptions::idempotency_key, or to a
  /// payment service, for example. Running and undoing a step have different keys.
  std::string idempotency_key{};
};

/// How a step, or undoing it, ended.
struct SagaAnswer {
  enum class Kind {
    kDone,    // the step took effect
    kFailed,  // the step did not take effect and never will
    kAgain,   // temporary failure or unknown outcome: the call is retried after a pause
  } kind = Kind::kDone;
  std::string text{};  // the result, or the reason

  [[nodiscard]] static SagaAnswer done(StringArg result = {}) {
    return {Kind::kDone, std::move(result)};
  }
  [[nodiscard]] static SagaAnswer failed(StringArg reason) {
    return {Kind::kFailed, std::move(reason)};
  }
  [[nodiscard]] static SagaAnswer again(StringArg reason) {
    return {Kind::kAgain, std::move(reason)};
  }
};

/// One step. An exception that it throws counts as kAgain. All results of a saga and its input are
/// one value in the store (Options::value_bytes_max).
struct SagaStep {
  using Work = std::function<SagaAnswer(const SagaCall&)>;
  std::string name{};  // unique in its saga
  Work run{};
  /// Undoes the step. It is called as well when nobody knows whether the step happened, and must
  /// then do nothing if it did not. Empty: there is nothing to undo.
  Work undo{};
};

enum class SagaState {
  kRunning,
  kUndoing,
  kDone,    // all steps happened
  kUndone,  // a step failed, and the steps before it were undone
  kStuck,   // a step could not be undone: a person has to look, then retry() or settle()
};

/// The current status of a saga.
struct SagaReport {
  std::string id{};
  SagaState state = SagaState::kRunning;
  std::string step{};          // the current or stuck step; after kUndone, the step that failed
  std::string reason{};        // why it failed, or what it waits for
  std::uint32_t attempts = 0;  // calls of the current step that ended with kAgain
  std::map<std::string, std::string> results{};
};

/// What has just happened in a saga, for a log.
struct SagaEvent {
  std::string id{};
  std::size_t number = 0;  // of the step, from 1
  std::string step{};
  bool undo = false;
  SagaAnswer answer{};
};

struct SagaOptions {
  /// How often a step may return kAgain before it is given up and undone, like the steps before it.
  /// If an undo returns kAgain this often, the saga is stuck. The value is clamped to 1 .. 1,000.
  std::uint32_t attempts_max = 10;
  /// The pause before a retry starts at `pause_min` and doubles up to `pause_max`.
  std::chrono::milliseconds pause_min{100};
  std::chrono::milliseconds pause_max{5000};
  /// A saga without progress for this long counts as abandoned by the program that ran it. Choose
  /// more than a step takes, including its pauses.
  std::chrono::milliseconds abandoned_after{30'000};
  /// Called after each step on the thread that runs the saga. Must not throw.
  std::function<void(const SagaEvent&)> on_step{};
  /// The function that sleeps, which a test may replace. If empty, SagaDatabase::sleep is used.
  std::function<void(std::chrono::milliseconds)> pause{};
};

/// What a saga needs of a database: a Store, a Client, a simulated node, or a test's map.
struct SagaDatabase {
  std::function<Result<std::optional<Item>>(const std::string& key)> get{};
  std::function<Result<PutResult>(const std::string& key, const std::string& value,
                                  const WriteOptions& options)>
      put{};
  std::function<Result<RemoveResult>(const std::string& key, const WriteOptions& options)> remove{};
  std::function<Result<ScanResult>(const ScanOptions& options)> scan{};
  /// Waits by the database's clock, and fails if the database stops meanwhile. Empty: the calling
  /// thread sleeps.
  std::function<Result<void>(std::chrono::milliseconds)> sleep{};

  /// Adapts `database`. For a KeyValue it keeps a handle, so the store or client may be moved or
  /// destroyed. Any other database must outlive the saga.
  template <class Database>
  [[nodiscard]] static SagaDatabase of(Database& database) {
    if constexpr (std::derived_from<Database, KeyValue>) {
      const auto handle = std::make_shared<KeyValue>(database);
      SagaDatabase calls = through(handle);
      calls.sleep = [handle](std::chrono::milliseconds time) { return handle->sleep(time); };
      return calls;
    } else {
      return through(&database);
    }
  }

 private:
  template <class Pointer>
  static SagaDatabase through(const Pointer& database) {
    SagaDatabase calls;
    calls.get = [database](const std::string& key) { return database->get(key); };
    calls.put = [database](const std::string& key, const std::string& value,
                           const WriteOptions& options) {
      return database->put(key, value, options);
    };
    calls.remove = [database](const std::string& key, const WriteOptions& options) {
      return database->remove(key, options);
    };
    calls.scan = [database](const ScanOptions& options) { return database->scan(options); };
    return calls;
  }
};

/// Runs sagas of one kind. Calls block, and may be made on several threads at once. When the store
/// or client stops, they end with kShuttingDown as soon as the running step returns.
///
/// A saga's state is the key `{saga/KIND/ID}`. Keys of yours that begin with it live in the same
/// partition, so a WriteBatch of them needs no two-phase commit.
class Saga {
 public:
  /// `kind` tells sagas with other steps apart. Every program that runs this kind has the same
  /// steps in the same order.
  template <class Database>
  Saga(Database& database, StringArg kind, std::vector<SagaStep> steps, SagaOptions options = {})
      : Saga(SagaDatabase::of(database), std::move(kind), std::move(steps), std::move(options)) {}
  Saga(SagaDatabase database, StringArg kind, std::vector<SagaStep> steps,
       SagaOptions options = {});

  /// Starts a saga, or goes on with the one that has this id, and returns when it has ended or is
  /// stuck. `id`: 1 to 100 bytes without braces. Errors: kBadRequest (the id, or steps without a
  /// name), kIdempotencyMismatch (the id was used with another input), kConfiguration (it was begun
  /// with other steps), and those of the database; after these the saga is where it was, and may be
  /// run again.
  [[nodiscard]] Result<SagaReport> run(StringViewArg id, StringViewArg input = {});

  /// Resumes each saga of this kind that makes no progress for `abandoned_after`, and waits that
  /// long to find them. Returns how those sagas ended.
  [[nodiscard]] Result<std::vector<SagaReport>> take_over();

  /// Returns the sagas that are in progress or stuck.
  [[nodiscard]] Result<std::vector<SagaReport>> unfinished();

  /// Tries again to undo the step that a saga is stuck at, then goes on.
  [[nodiscard]] Result<SagaReport> retry(StringViewArg id);
  /// Marks the stuck step as undone, after a person has undone it, and resumes the saga.
  [[nodiscard]] Result<SagaReport> settle(StringViewArg id);

  /// Removes the state of a saga that has ended, so its id counts as new. Fails with kBadRequest
  /// while the saga is running or stuck.
  [[nodiscard]] Result<void> forget(StringViewArg id);

 private:
  struct Held;  // a saga's state, and the revision at which it was read or written

  [[nodiscard]] Result<std::string> key_of(std::string_view id) const;
  [[nodiscard]] Result<std::optional<Held>> load(const std::string& key);
  [[nodiscard]] Result<std::vector<Held>> load_unfinished();
  [[nodiscard]] Result<Held> unstick(std::string_view id, bool settled);
  [[nodiscard]] Result<SagaReport> drive(Held held);
  [[nodiscard]] SagaAnswer call(const Held& held);
  [[nodiscard]] Result<Held> save(Held next);
  [[nodiscard]] Result<Held> wait_for_other(Held seen);
  [[nodiscard]] Result<void> pause(std::uint32_t attempts);
  [[nodiscard]] Result<void> sleep(std::chrono::milliseconds time);

  SagaDatabase database_;
  std::string kind_;
  std::vector<SagaStep> steps_;
  SagaOptions options_;
};

}  // namespace cairn::kv
