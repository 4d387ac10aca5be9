#include "tools/transfer/writer.h"

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <exception>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <thread>
#include <utility>
#include <vector>

#include "http/text/encodings.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/util/count_text.h"
#include "tools/lib/output/console.h"
#include "tools/lib/output/progress_line.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/units.h"
#include "wal/port/mutex.h"

namespace cairn::tools::transfer {
namespace {

// The limits of a transaction, unless a node has been given lower ones.
constexpr std::size_t kTxnOperationsMax = 1024;
constexpr std::size_t kTxnBytesMax = 8u << 20;
constexpr std::size_t kDefaultValueBytesMax = 1u << 20;
// One of many transactions is smaller, so that other clients' writes get their turn.
constexpr std::size_t kBatchBytesMax = 1u << 20;
constexpr std::size_t kOpenBatchesBytesMax = 16u << 20;
constexpr std::size_t kLanes = 4;

using Batch = std::vector<Change>;

/// Base64 keeps a request within the body's limit where escapes would not.
void append_operand(std::string& body, std::string_view name, std::string_view bytes) {
  const std::size_t start = body.size();
  append_json_member(body, name, bytes);
  if (body.size() - start <= bytes.size() / 3 * 4 + 64) return;
  body.resize(start);
  body.append(1, '"').append(name).append("_base64\":\"").append(http::encode_base64(bytes)) += '"';
}

/// Returns the member "if" and a comma, or nothing if no change has a condition.
std::string conditions_of(std::span<const Change> changes) {
  std::string list;
  for (const Change& change : changes) {
    if (!change.if_absent) continue;
    append_operand(list += list.empty() ? "{" : ",{", "key", change.record.key);
    list += R"(,"exists":false})";
  }
  return list.empty() ? list : R"("if":[)" + list + "],";
}

/// Sends one transaction and returns its revision, or nothing if a key exists that must be absent.
/// With the branch "else" it has no conditions, so it is checked but never runs.
std::optional<std::uint64_t> send_transaction(Session& session, std::span<const Change> changes,
                                              const std::string& branch = "then") {
  std::string body = '{' + (branch == "then" ? conditions_of(changes) : "") + '"' + branch + "\":[";
  for (const Change& change : changes) {
    const bool deletes = change.action == Action::kDelete;
    append_operand(body += '{', deletes ? "delete" : "put", change.record.key);
    if (!deletes) append_operand(body += ',', "value", change.record.value);
    if (change.record.ttl_ms != 0) append_seconds(body += ",\"ttl\":", change.record.ttl_ms);
    // A lease that does not move along has been turned into a ttl.
    if (!deletes && change.record.ttl_ms == 0 && change.record.lease != 0)
      body += R"(,"lease":")" + std::to_string(change.record.lease) + '"';
    if (change.keeps_lifetime && change.record.lease == 0) body += R"(,"keep_ttl":true)";
    body += "},";
  }
  body.back() = ']';
  body += '}';
  try {
    const auto answer = json_object(session.send(
        {"POST",
         "/v1/txn",
         {{"Idempotency-Key", random_idempotency_key()}, {"Content-Type", "application/json"}},
         std::move(body)}));
    if (json_text(answer, "succeeded") == "false") return std::nullopt;
    return json_number(answer, "revision");
  } catch (const RequestFailure& failure) {
    const bool is_to_blame = failure.answer.kind == Answer::Kind::kResponse && changes.size() == 1;
    throw RequestFailure(failure.answer, is_to_blame ? place_of(changes[0].record) : "");
  }
}

/// That also finds the one change which is to blame for a refusal.
bool needs_smaller_transactions(const RequestFailure& failure) {
  const std::string code = failure.code();
  return code == "too_large" || code == "forbidden" || code == "bad_request" ||
         code == "key_too_large" || code == "key_empty" || code == "lease_not_found";
}

/// Halves a batch until the cluster takes it, since its limits are only assumed. That also singles
/// out the keys that are no longer absent. `written` gets each part and its revision.
template <class Sink>
void write_in_halves(Session& session, std::span<const Change> changes, const Sink& written) {
  try {
    if (const auto revision = send_transaction(session, changes))
      return written(changes, *revision);
  } catch (const RequestFailure& failure) {
    if (changes.size() == 1 || !needs_smaller_transactions(failure)) throw;
  }
  if (changes.size() == 1) return;
  write_in_halves(session, changes.first(changes.size() / 2), written);
  write_in_halves(session, changes.subspan(changes.size() / 2), written);
}

/// The changes that a node's limits or the user's rights are most likely to refuse.
struct Extremes {
  std::optional<Change> first, last, longest_key, longest_value, longest_ttl, kept_ttl, kept_lease;

  explicit Extremes(const Plan& plan) {
    plan.for_each([this](Change&& change) {
      if (change.action == Action::kSkip) return;
      const Record& record = change.record;
      if (!first) first = change;
      if (!longest_key || record.key.size() > longest_key->record.key.size()) longest_key = change;
      if (!longest_value || record.value.size() > longest_value->record.value.size())
        longest_value = change;
      if (record.ttl_ms > (longest_ttl ? longest_ttl->record.ttl_ms : 0)) longest_ttl = change;
      if (change.keeps_lifetime) (record.lease == 0 ? kept_ttl : kept_lease) = change;
      last = std::move(change);
    });
  }

  void try_without_writing(Session& session) const {
    for (const auto* change :
         {&longest_value, &longest_key, &first, &last, &longest_ttl, &kept_ttl, &kept_lease})
      if (*change) send_transaction(session, {&**change, 1}, "else");
  }
};

/// Threads that each send one batch at a time. No two batches share a key, so their order does not
/// matter. After the first failure no further batch is begun.
class Lanes {
 public:
  Lanes(const SessionOptions& options, std::uint64_t bytes_in_all) : bytes_in_all_(bytes_in_all) {
    for (std::size_t i = 0; i < kLanes; ++i)
      threads_.emplace_back([this, &options](const std::stop_token& stop) { work(options, stop); });
  }

  void submit(Batch&& batch) {
    wait_until([this]() CAIRN_REQUIRES(mutex_) { return queue_.empty(); });
    const std::lock_guard lock(mutex_);
    queue_.push_back(std::move(batch));
    ++unfinished_;
    changed_.notify_all();
  }

  void wait_for_all() {
    wait_until([this]() CAIRN_REQUIRES(mutex_) { return unfinished_ == 0; });
  }

  /// Waits for the batches that are under way, and returns all that was written.
  Written stop() {
    threads_.clear();
    const std::lock_guard lock(mutex_);
    return written_;
  }

 private:
  /// In a direct call, clang could not tell that `condition` requires this mutex.
  template <class Condition>
  void wait_until(Condition condition) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock,
                  [&]() CAIRN_REQUIRES(mutex_) { return failure_ || std::invoke(condition); });
    if (failure_) std::rethrow_exception(failure_);
    progress_.show(bytes_written_, bytes_in_all_);
  }

  void work(const SessionOptions& options, const std::stop_token& stop) {
    Session session(options);
    std::unique_lock lock(mutex_);
    while (changed_.wait(
        lock, stop, [this]() CAIRN_REQUIRES(mutex_) { return !queue_.empty() && !failure_; })) {
      const Batch batch = std::move(queue_.front());
      queue_.pop_front();
      changed_.notify_all();
      lock.unlock();
      std::exception_ptr failure;
      try {
        write_in_halves(session, batch,
                        [this](auto part, auto revision) { count(part, revision); });
      } catch (...) {
        failure = std::current_exception();
      }
      lock.lock();
      if (!failure_) failure_ = failure;
      --unfinished_;
      changed_.notify_all();
    }
  }

  void count(std::span<const Change> changes, std::uint64_t revision) {
    const std::lock_guard lock(mutex_);
    written_.changes += changes.size();
    ++written_.transactions;
    written_.revision = std::max(written_.revision, revision);
    for (const Change& change : changes) bytes_written_ += change.record.bytes();
  }

  std::uint64_t bytes_in_all_;
  ProgressLine progress_{"written"};
  port::Mutex mutex_;
  std::condition_variable_any changed_;
  std::deque<Batch> queue_ CAIRN_GUARDED_BY(mutex_);
  std::size_t unfinished_ CAIRN_GUARDED_BY(mutex_) = 0;
  std::exception_ptr failure_ CAIRN_GUARDED_BY(mutex_);
  Written written_ CAIRN_GUARDED_BY(mutex_);
  std::uint64_t bytes_written_ CAIRN_GUARDED_BY(mutex_) = 0;
  std::vector<std::jthread> threads_;  // They end before all that they use.
};

/// Collects changes into one open batch for each partition, which then takes a single log entry.
class Batcher {
 public:
  Batcher(Lanes& lanes, const kv::PartitionMap& partitions)
      : lanes_(lanes), partitions_(partitions) {}

  void add(Change&& change) {
    Open& open = open_[partitions_.partition_of(change.record.key)];
    if (open.bytes + change.record.bytes() > kBatchBytesMax) submit(open);
    const std::size_t bytes = sizeof(Change) + change.record.bytes();
    open.bytes += bytes;
    bytes_ += bytes;
    open.changes.push_back(std::move(change));
    if (open.changes.size() == kTxnOperationsMax) submit(open);
    if (bytes_ > kOpenBatchesBytesMax) submit_all();
  }

  void submit_all() {
    for (auto& [partition, open] : open_) submit(open);
  }

 private:
  struct Open {
    Batch changes;
    std::size_t bytes = 0;
  };

  void submit(Open& open) {
    bytes_ -= std::exchange(open.bytes, 0);
    if (!open.changes.empty()) lanes_.submit(std::exchange(open.changes, {}));
  }

  Lanes& lanes_;
  const kv::PartitionMap& partitions_;
  std::map<std::uint32_t, Open> open_;
  std::size_t bytes_ = 0;
};

Written write_in_batches(Session& session, const Plan& plan) {
  const kv::PartitionMap& partitions = session.partition_map();
  std::optional<Lanes> lanes(std::in_place, session.options(), plan.bytes_to_write());
  try {
    Batcher batcher(*lanes, partitions);
    // What makes room goes first, so that a quota which holds the result is never in the way.
    for (const bool grows : {false, true}) {
      if (!grows && plan.writes() == plan.count(Action::kCreate)) continue;
      plan.for_each([&](Change&& change) {
        if (change.action != Action::kSkip && change.grows == grows) batcher.add(std::move(change));
      });
      batcher.submit_all();
      lanes->wait_for_all();
    }
    return lanes->stop();
  } catch (const Failure& failure) {
    const auto* const request = dynamic_cast<const RequestFailure*>(&failure);
    const bool refused = request != nullptr && request->answer.kind == Answer::Kind::kResponse &&
                         !parse_problem(request->answer.response).retryable;
    const Written written = lanes->stop();
    lanes.reset();  // This ends the line of progress.
    say(std::to_string(written.changes) + " of " + std::to_string(plan.writes()) +
        " changes are known to be written; " +
        (refused ? "the rest cannot be written until the cause of this refusal is removed"
                 : "the same command writes the rest"));
    throw;
  }
}

bool fits_one_transaction(const Plan& plan) {
  return plan.writes() <= 1 ||
         (plan.writes() <= kTxnOperationsMax && plan.bytes_to_write() <= kTxnBytesMax);
}

void announce_several_transactions(const Plan& plan, bool atomic) {
  const std::string why = kv::count_text(plan.writes(), "change") + " of " +
                          mebibytes(plan.bytes_to_write()) + " are more than one transaction takes";
  if (atomic) throw Failure(why + ". Nothing was written; leave out --atomic to write it in parts");
  say(why +
      ", so this import is not atomic: readers can see a part of it. If it stops, run it again");
}

}  // namespace

Written write_plan(Session& session, const Plan& plan, bool atomic) {
  if (plan.writes() == 0) return {};
  bool is_overtaken = false;
  if (fits_one_transaction(plan)) {
    Batch all;
    plan.for_each([&all](Change&& change) {
      if (change.action != Action::kSkip) all.push_back(std::move(change));
    });
    try {
      if (const auto revision = send_transaction(session, all)) return {all.size(), 1, *revision};
      is_overtaken = true;
    } catch (const RequestFailure& failure) {
      if (all.size() == 1 || !needs_smaller_transactions(failure)) throw;
    }
  }
  if (is_overtaken) {
    if (atomic) throw Failure("a key was created meanwhile. Nothing was written; run it again");
    say("a key was created meanwhile, so the others are written in several transactions");
  } else {
    Extremes(plan).try_without_writing(session);
    announce_several_transactions(plan, atomic);
  }
  return write_in_batches(session, plan);
}

void write_changes(Session& session, std::span<const Change> changes) {
  write_in_halves(session, changes, [](auto /*part*/, auto /*revision*/) {});
}

void announce_plan(Session& session, const Plan& plan, bool atomic) {
  // Asking needs the right to write, so a dry run asks only where a refusal is likely.
  const std::optional<Change> longest = Extremes(plan).longest_value;
  if (longest && longest->record.value.size() > kDefaultValueBytesMax)
    send_transaction(session, {&*longest, 1}, "else");
  if (!fits_one_transaction(plan)) announce_several_transactions(plan, atomic);
}

}  // namespace cairn::tools::transfer
