#include "kv/node/replica/read/reads.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "kv/command/codec/limits.h"
#include "kv/engine/core/undecided.h"
#include "kv/node/replica/read/read_errors.h"
#include "kv/node/replica/read/scans.h"
#include "kv/node/replica/routing/misdated.h"
#include "kv/node/replica/routing/request_trace.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/replica/rpc/trace_context.h"

namespace cairn::kv {
namespace {

/// Point gets run on the event loop while they cost less than a round trip to the read thread.
constexpr Micros kLoopGetMax{200};
/// Caps one sample of a get's time, since its thread may just have been preempted.
constexpr Micros kGetCostMax = 4 * kLoopGetMax;
constexpr std::size_t kLocalsMax = 65'536;
/// The smallest read budget. With less, a few ordinary reads would have to wait for each other.
constexpr std::size_t kReadBudgetMin = 32u << 20;

/// A read-only transaction waits for writers at most this many times, then goes through the log.
constexpr int kTxnReadWaitsMax = 2;

constexpr Served kFromHistory{ReadPath::kHistory};

/// Returns the revision up to which the state at `revision` has every change to the key. If the
/// read must wait for a transaction, it fails with kTxnConflict and the revision to wait for.
Result<Revision> settled_upto(const Engine& engine, raft::GroupId group, const std::string& key,
                              Revision revision, Revision upto) {
  const auto writer = engine.undecided(group).writer_of(key, revision);
  if (!writer) return revision;
  if (writer->prepared > upto) return writer->prepared;
  Error undecided(Errc::kTxnConflict);
  undecided.revision = std::min(upto, revision);
  return undecided;
}

/// Reads a key's current value, which may be newer than engine.revision(), since that is published
/// after the write. An item carries its own revision; for an absent key, a view must supply it.
Result<ReadResult> read_present(const Engine& engine, raft::GroupId group, const std::string& key,
                                const Served& served, Revision upto) {
  const Revision applied = engine.revision(group);
  Result<Revision> revision = settled_upto(engine, group, key, applied, upto);
  if (!revision) return revision.error();
  auto item = engine.get(group, key);
  if (item && !*item && engine.undecided(group).known_upto() != applied) {
    const std::unique_ptr<EngineView> view = engine.view();
    revision = settled_upto(engine, group, key, view->revision(group), upto);
    if (!revision) return revision.error();
    item = view->get(group, key);
  }
  if (!item) return engine_error(item.error());
  if (*item) revision = std::max(*revision, (*item)->mod_revision);
  return ReadResult{std::move(*item), *revision, served};
}

template <class T>
void answer_with_lap(TraceContext& trace, PhaseSpans& spans, Micros took, Result<T>&& result,
                     const Callback<T>& done) {
  PhaseSpan span{.kind = PhaseSpan::Kind::kRead,
                 .unfinished = !result,
                 .path = ReadPath::kReadIndex,
                 .took = took};
  if constexpr (requires { result->served; })
    if (result) span.path = result->served.path;
  spans.add(span);
  const TraceContext::Scope shown(&trace, &spans);
  done(std::move(result));
}

}  // namespace

// --- how fresh the state is --------------------------------------------------------------------

std::optional<Served> Reads::fresh_already(raft::GroupId group, const Freshness& fresh) {
  const bool bounded = fresh.max_age.count() > 0;
  if (!fresh.eventual && !bounded && !life_.withdrawn()) return std::nullopt;
  Replica* replica = replicas_.find(group);
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  if (replica == nullptr || !replica->may_show() || !engine) return std::nullopt;
  if (life_.withdrawn() && replica->last_word())
    return Served{ReadPath::kLocal, std::chrono::milliseconds{0}};
  if (replica->lacks_answered() && !(life_.withdrawn() && fresh.eventual)) return std::nullopt;
  if (engine->revision(group) < fresh.min_revision) return std::nullopt;
  const auto age = replica->age_of(replica->confirmed_at());
  if (fresh.eventual) return Served{ReadPath::kLocal, age};
  if (!bounded || !age || *age > fresh.max_age) return std::nullopt;
  // Confirm the state again at half of `max_age`, so that a steady reader never has to wait.
  if (*age > fresh.max_age / 2) replica->confirm_again();
  return Served{ReadPath::kLocal, age};
}

template <class Done>
void Reads::await_confirmed(raft::GroupId group, const Freshness& fresh, Micros deadline,
                            Done done) {
  Replica* replica = replicas_.find(group);
  if (replica == nullptr || !replica->has_state() || !data_.shared_engine())
    return done(leaders_.naming(group, no_leader()));
  if (replica->diverged())
    return done(Error(Errc::kFenced,
                      "this node's state of the partition is not the others': another answers"));
  if (life_.withdrawn())
    return done(Error(
        Errc::kFenced,
        "this node serves only eventual reads, since its disk failed: " + life_.fault_reason()));
  auto applied = [this, group, done = std::move(done)](ReadIndexResult result) mutable {
    if (result == ReadIndexResult::kOk)
      done(std::nullopt);
    else
      done(leaders_.naming(group, error_of(result)));
  };
  const auto index = fresh.lease ? replica->lease_index() : std::nullopt;
  if (index)
    replica->await_applied(*index, deadline, std::move(applied));
  else
    replica->await_read_index(deadline, std::move(applied));
}

void Reads::await(raft::GroupId group, Freshness fresh, Micros deadline,
                  std::function<void(std::optional<Error>)> done) {
  trace_step(runtime_, "catch-up", group, done);
  if (fresh_already(group, fresh)) return done(std::nullopt);
  await_confirmed(group, fresh, deadline, std::move(done));
}

/// A lease read checks the leader lease both before and after reading. If the lease has expired
/// meanwhile, the read is repeated with a read index that a quorum confirms (hazard Q5).
template <class T>
void Reads::read_fresh(raft::GroupId group, Freshness fresh, Micros deadline, Read<T> read,
                       Callback<T> done) {
  if (const auto served = fresh_already(group, fresh)) return read(*served, std::move(done));
  const Replica* replica = replicas_.find(group);
  fresh.lease = fresh.lease && replica != nullptr && replica->lease_index().has_value();
  auto confirmed = [this, group, fresh, deadline, read = std::move(read),
                    done = std::move(done)](std::optional<Error> error) mutable {
    if (error) return done(std::move(*error));
    constexpr std::chrono::milliseconds kNoAge{0};
    if (!fresh.lease) return read({ReadPath::kReadIndex, kNoAge}, std::move(done));
    read({ReadPath::kLease, kNoAge},
         [this, group, fresh, deadline, read, done](Result<T> result) mutable {
           const Replica* here = replicas_.find(group);
           if (here != nullptr && here->lease_index()) return done(std::move(result));
           fresh.lease = false;
           read_fresh<T>(group, fresh, deadline, std::move(read), std::move(done));
         });
  };
  await_confirmed(group, fresh, deadline, std::move(confirmed));
}

// --- reading the engine ------------------------------------------------------------------------

Reads::View Reads::freeze(EngineView::Life life) const {
  struct Frozen {
    std::shared_ptr<Engine> engine;  // outlives its view
    std::unique_ptr<EngineView> view;
  };
  const auto frozen = std::make_shared<Frozen>();
  frozen->engine = data_.shared_engine();
  frozen->view = frozen->engine->view(life);
  return {frozen, frozen->view.get()};
}

PhaseSpans Reads::spans_so_far(raft::GroupId group, Micros now) const {
  if (const PhaseSpans* waited = runtime_.trace().spans()) return *waited;
  PhaseSpans spans;
  spans.begun = now;
  spans.group = group;
  return spans;
}

template <class T>
void Reads::read_aside(raft::GroupId group, Micros deadline, View view, Step<T> step,
                       Callback<T> done) {
  if (locals_.size() >= kLocalsMax) return done(overloaded("too many reads wait for the disk"));
  struct PendingTask {
    std::atomic<bool> ended{false};
    Result<T> result;
    PhaseSpans spans;
  };
  const Micros begun = runtime_.now();
  const auto task = std::make_shared<PendingTask>();
  task->spans = spans_so_far(group, begun);
  const std::uint64_t id = ++last_local_;
  locals_.emplace(id, Local{deadline, {task, &task->ended}, done, std::move(view)});
  long_reads_.run(
      [task, step = std::move(step)] {
        if (task->ended) return true;
        std::optional<Result<T>> result = step();
        if (result) task->result = std::move(*result);
        return result.has_value();
      },
      [this, id, task, begun, done = std::move(done)] {
        const auto local = locals_.extract(id);  // keeps the view while the answer is given
        if (task->ended.exchange(true)) return;
        answer_with_lap(runtime_.trace(), task->spans, runtime_.now() - begun,
                        std::move(task->result), done);
      });
}

ReadBudget Reads::budget_in(std::size_t memory_bytes) const {
  return {runtime_, std::max(memory_bytes / 2, kReadBudgetMin)};
}

template <class T>
void Reads::read_large(raft::GroupId group, std::size_t bytes, Micros deadline, View view,
                       Step<T> step, Callback<T> done) {
  auto read = [=, this, view = std::move(view),
               step = std::move(step)](Callback<T> answer) mutable {
    read_aside<T>(group, deadline, std::move(view), std::move(step), std::move(answer));
  };
  budget(Large::kPages).run(bytes, deadline, std::move(read), std::move(done));
}

void Reads::run_aside(raft::GroupId group, Micros deadline, std::function<Result<void>()> work,
                      Callback<void> done) {
  read_aside<void>(group, deadline, nullptr, std::move(work), std::move(done));
}

void Reads::step_aside(raft::GroupId group, Micros deadline, ViewStep step, Callback<void> done) {
  auto on_view = [view = freeze(), step = std::move(step)] { return step(*view); };
  read_aside<void>(group, deadline, nullptr, std::move(on_view), std::move(done));
}

bool Reads::reads_on_loop() {
  if (get_cost_ <= kLoopGetMax) return true;
  get_cost_ -= get_cost_ / 64;  // Decay the average, so that the event loop is tried again.
  return false;
}

template <class T>
void Reads::answer_from_loop(raft::GroupId group, Micros begun, Result<T>&& result,
                             const Callback<T>& done) {
  const Micros took = runtime_.now() - begun;
  get_cost_ += (std::min(took, kGetCostMax) - get_cost_) / 8;
  PhaseSpans spans = spans_so_far(group, begun);
  answer_with_lap(runtime_.trace(), spans, took, std::move(result), done);
}

void Reads::read_item(raft::GroupId group, std::string key, const Served& served, Revision upto,
                      Micros deadline, Callback<ReadResult> done) {
  const std::shared_ptr<Engine> engine = data_.shared_engine();
  if (!reads_on_loop()) {
    const auto read = [=] { return read_present(*engine, group, key, served, upto); };
    auto was_read = [=, this, done = std::move(done)](Result<ReadResult> result) {
      if (result || result.error().code != Errc::kTxnConflict) return done(std::move(result));
      read_item_later(group, key, served, result.error().revision, deadline, done);
    };
    return read_aside<ReadResult>(group, deadline, nullptr, read, std::move(was_read));
  }
  const Micros begun = runtime_.now();
  Result<ReadResult> result = read_present(*engine, group, key, served, upto);
  if (!result && result.error().code == Errc::kTxnConflict)
    return read_item_later(group, std::move(key), served, result.error().revision, deadline,
                           std::move(done));
  answer_from_loop(group, begun, std::move(result), done);
}

void Reads::read_item_later(raft::GroupId group, std::string key, const Served& served,
                            Revision upto, Micros deadline, Callback<ReadResult> done) {
  KeyRange range = range_of_key(key);
  writers_.await(
      group, std::move(range), std::max(upto, PendingWriter::kUnknown), deadline,
      [=, this, key = std::move(key), done = std::move(done)](std::optional<Error> error) {
        if (error) return done(std::move(*error));
        read_item(group, key, served, upto, deadline, done);
      });
}

void Reads::freeze_settled(raft::GroupId group, const KeyRange& range, const Freshness& fresh,
                           std::optional<Revision> upto, Micros deadline, const Settled& done) {
  if (View pinned = fresh.revision != 0 ? pins_.view_at(group, fresh.revision) : nullptr)
    return done(std::pair(std::move(pinned), fresh.revision));
  View view = freeze();
  const Revision applied = view->revision(group);
  const auto writer = data_.shared_engine()->undecided(group).writer_of(range, applied);
  if (!upto) upto = fresh.awaits_prepared_upto(applied);
  // An unreadable view has revision 0. Pass it on: the read that follows reports the error.
  if (!writer || applied == 0) return done(std::pair(std::move(view), applied));
  if (writer->prepared > *upto) return done(std::pair(std::move(view), writer->prepared));
  writers_.await(group, range, *upto, deadline, [=, this](std::optional<Error> error) {
    if (error) return done(std::move(*error));
    freeze_settled(group, range, fresh, upto, deadline, done);
  });
}

void Reads::read_past_item(raft::GroupId group, std::string key, Revision revision, Micros deadline,
                           Callback<ReadResult> done) {
  const KeyRange range = range_of_key(key);
  const auto frozen = [=, this, key = std::move(key),
                       done = std::move(done)](Result<std::pair<View, Revision>> settled) {
    if (!settled) return done(settled.error());
    auto read = [view = settled->first, upto = settled->second, group, key,
                 revision]() -> Result<ReadResult> {
      auto item = view->get_at(group, key, revision);
      if (!item) return view_error(item.error(), *view, group);
      return ReadResult{std::move(*item), upto, kFromHistory};
    };
    read_aside<ReadResult>(group, deadline, nullptr, std::move(read), done);
  };
  freeze_settled(group, range, {.revision = revision}, std::nullopt, deadline, frozen);
}

void Reads::read_page(const View& view, const ScanRequest& request, const Served& served,
                      Revision settled, Micros deadline, Callback<PageReply> done) {
  const auto progress = std::make_shared<std::pair<EngineView::Range, EngineView::Page>>();
  progress->first = request.range;
  progress->first.revision = request.fresh.revision;
  auto read = [view, group = request.group, progress, served,
               settled]() -> std::optional<Result<PageReply>> {
    auto& [range, page] = *progress;
    const auto finished = scan_step(*view, group, range, page);
    if (!finished) return view_error(finished.error(), *view, group);
    if (!*finished) return std::nullopt;
    const bool past = range.revision != 0;
    return PageReply{.page = std::move(page),
                     .revision = past ? range.revision : std::min(settled, view->revision(group)),
                     .served = past ? kFromHistory : served,
                     .last_change = view->last_change(group),
                     .epoch = view->epoch(group),
                     .view = view};
  };
  if (request.range.count_only)
    return read_aside<PageReply>(request.group, deadline, view, std::move(read), std::move(done));
  read_large<PageReply>(request.group, request.range.bytes_max, deadline, view, std::move(read),
                        std::move(done));
}

// --- gets and pages ----------------------------------------------------------------------------

void Reads::get_here(raft::GroupId group, std::string key, Freshness fresh, Micros deadline,
                     Callback<ReadResult> done) {
  const Revision upto = fresh.awaits_prepared_upto(UINT64_MAX);
  if (fresh.by_time) refuse_if_misdated(data_, runtime_, group, fresh.revision, done);
  if (fresh.lease || fresh.revision != 0) {
    auto read = [this, group, key = std::move(key), revision = fresh.revision, upto, deadline](
                    const Served& served, Callback<ReadResult> answer) {
      if (revision != 0) return read_past_item(group, key, revision, deadline, std::move(answer));
      read_item(group, key, served, upto, deadline, std::move(answer));
    };
    return read_fresh<ReadResult>(group, fresh, deadline, std::move(read), std::move(done));
  }
  // The fast path, for nearly all gets: it reads only once, so it need not copy the key.
  if (const auto served = fresh_already(group, fresh))
    return read_item(group, std::move(key), *served, upto, deadline, std::move(done));
  await_confirmed(group, fresh, deadline,
                  [this, group, key = std::move(key), upto, deadline,
                   done = std::move(done)](std::optional<Error> error) mutable {
                    if (error) return done(std::move(*error));
                    const Served served{ReadPath::kReadIndex, std::chrono::milliseconds{0}};
                    read_item(group, std::move(key), served, upto, deadline, std::move(done));
                  });
}

void Reads::page_here(ScanRequest request, Micros deadline, Callback<PageReply> done) {
  if (request.pin.use == PinRequest::Use::kResume)
    return resume_page(request, deadline, std::move(done));
  const raft::GroupId group = request.group;
  const Freshness fresh = request.fresh;
  if (fresh.by_time) refuse_if_misdated(data_, runtime_, group, fresh.revision, done);
  if (const Replica* here = replicas_.find(group); here != nullptr && request.pin.list != 0) {
    done = [this, group, pin = request.pin, asked = here->clock(),
            has_all_keys =
                fresh.revision == 0 && request.range.start.empty() && request.range.end.empty(),
            done = std::move(done)](Result<PageReply> reply) {
      if (reply &&
          (pin.use == PinRequest::Use::kKeep || reply->page.more ||
           (reply->served.path != ReadPath::kHistory && reply->last_change > reply->revision))) {
        const auto age = reply->served.age;
        const auto as_of = age ? std::optional<Micros>(asked - *age) : std::nullopt;
        reply->pinned =
            pins_.keep(pin.list, group, {reply->view.lock(), as_of, reply->revision, has_all_keys});
      }
      done(std::move(reply));
    };
  }
  auto read = [this, request = std::move(request), deadline](const Served& served,
                                                             Callback<PageReply> answer) {
    freeze_settled(request.group, {request.range.start, request.range.end}, request.fresh,
                   std::nullopt, deadline,
                   [this, request, served, deadline,
                    answer = std::move(answer)](Result<std::pair<View, Revision>> settled) {
                     if (!settled) return answer(settled.error());
                     const auto& [view, upto] = *settled;
                     read_page(view, request, served, upto != 0 ? upto : UINT64_MAX, deadline,
                               answer);
                   });
  };
  read_fresh<PageReply>(group, fresh, deadline, std::move(read), std::move(done));
}

void Reads::resume_page(const ScanRequest& request, Micros deadline, Callback<PageReply> done) {
  const auto moment = pins_.resume(request.pin.list, request.group);
  if (!moment) return done(pin_is_gone());
  const Served served{ReadPath::kPinned, replicas_.find(request.group)->age_of(moment->as_of)};
  read_page(moment->view, request, served, moment->settled, deadline,
            [done = std::move(done)](Result<PageReply> reply) {
              if (reply) reply->pinned = true;
              done(std::move(reply));
            });
}

void Reads::page_of(const View& view, const ScanRequest& request, Micros deadline,
                    Callback<PageReply> done) {
  read_page(view, request, {ReadPath::kPinned}, UINT64_MAX, deadline,
            [done = std::move(done)](Result<PageReply> reply) {
              if (reply) reply->pinned = true;
              done(std::move(reply));
            });
}

void Reads::with_view(raft::GroupId group, TxnRead txn, Micros deadline, Callback<TxnResult> done) {
  trace_step(runtime_, "lookup", group, done);
  auto on_view = [this, group, deadline, txn = std::move(txn)](const Served&,
                                                               Callback<TxnResult> answer) {
    read_txn(group, txn, kTxnReadWaitsMax, deadline, std::move(answer));
  };
  read_fresh<TxnResult>(group, {}, deadline, std::move(on_view), std::move(done));
}

/// Waits even for writers prepared after the read began: the view may show what followed them.
void Reads::read_txn(raft::GroupId group, const TxnRead& txn, int waits_left, Micros deadline,
                     Callback<TxnResult> done) {
  const Micros begun = runtime_.now();
  View view = freeze();
  const Revision applied = view->revision(group);
  const UndecidedTxns& undecided = data_.shared_engine()->undecided(group);
  const bool may_wait = applied != 0 && undecided.writer_of(KeyRange(), applied);
  const KeySet named = may_wait ? txn.keys() : KeySet();
  for (const KeyRange& range : named.ranges()) {
    if (!undecided.writer_of(range, applied)) continue;
    if (waits_left == 0) return done(Error(Errc::kTxnConflict));
    return writers_.await(group, range, applied, deadline, [=, this](std::optional<Error> error) {
      if (error) return done(std::move(*error));
      read_txn(group, txn, waits_left - 1, deadline, done);
    });
  }
  if (txn.is_short && reads_on_loop()) return answer_from_loop(group, begun, txn.read(*view), done);
  read_large<TxnResult>(
      group, txn.answer_bytes_max, deadline, nullptr,
      [view = std::move(view), read = txn.read] { return read(*view); }, std::move(done));
}

void Reads::usage(raft::GroupId group, UsageRequest asked, Micros deadline, Callback<Usage> done) {
  trace_step(runtime_, "lookup", group, done);
  const KeyRange range{asked.prefix, prefix_end(asked.prefix)};
  auto count = [this, group, deadline, asked = std::move(asked)](Callback<Usage> answer,
                                                                 std::optional<Error> undecided) {
    if (undecided) return answer(std::move(*undecided));
    auto step =
        [view = freeze(), group, asked,
         so_far = std::make_shared<EngineView::UsageProgress>()]() -> std::optional<Result<Usage>> {
      const auto finished = view->usage_step(group, asked, *so_far);
      if (!finished) return engine_error(finished.error());
      if (!*finished) return std::nullopt;
      return std::move(so_far->usage);
    };
    read_aside<Usage>(group, deadline, nullptr, std::move(step), std::move(answer));
  };
  auto on_view = [=, this](const Served&, Callback<Usage> answer) {
    writers().await(group, range, data_.shared_engine()->revision(group), deadline,
                    std::bind_front(count, std::move(answer)));
  };
  read_fresh<Usage>(group, {}, deadline, std::move(on_view), std::move(done));
}

// --- time and the end --------------------------------------------------------------------------

void Reads::tick() {
  remotes_.tick();
  pins_.maintain();
  const Micros now = runtime_.now();
  std::vector<std::function<void(Error)>> overdue;
  for (auto& [id, local] : locals_)
    if (local.deadline <= now && !local.ended->exchange(true))
      overdue.push_back(std::move(local.fail));
  for (const auto& fail : overdue) fail(read_too_slow());
}

void Reads::end_all(const Error& error) {
  runtime_.waits().end_upto(WaitStage::kReadMemory, error);
  remotes_.end_all(error);
  runtime_.waits().end_upto(WaitStage::kUndecidedWriter, error);
  for (const auto& [id, local] : std::exchange(locals_, {}))
    if (!local.ended->exchange(true)) local.fail(error);
  long_reads_.clear();
  pins_.clear();
}

}  // namespace cairn::kv
