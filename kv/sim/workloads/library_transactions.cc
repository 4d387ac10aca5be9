// Programs that call transact(), try_transact() and update() on the same few keys. They also read
// them with get_many(), list them with a delimiter, and delete them with remove_all(). At most one
// run of a function commits, even if the call is repeated under its idempotency key, and that run
// has read the state just below its revision. A call that says "not committed" has written nothing.
// A page has the next keys and folders of the state at its revision.
#include <algorithm>
#include <set>

#include "kv/sim/workloads/library.h"

namespace cairn::kv::sim {
namespace {

/// Across partitions and on slow links, an attempt waits for the locks of several others.
constexpr Time kAttemptMayTake = std::chrono::seconds{2};

class LibraryTransactionWorkload final : public LibraryWorkload {
 public:
  explicit LibraryTransactionWorkload(Scene& scene)
      : LibraryWorkload(scene, "LIBRARY-TXN", "library-txn", 4,
                        {"library-commits", "library-updates", "library-aborts",
                         "library-conflicts", "library-replays", "library-folders", "library-tries",
                         "library-many-gets", "library-removals"}) {}

 private:
  /// One run of a function up to its end.
  struct FunctionRun {
    std::string value;  // that it puts
    std::vector<std::pair<KeyRange, std::vector<Item>>> reads{};

    void saw(const std::string& key, const Item* item) {
      reads.emplace_back(only_key(key), item ? std::vector{*item} : std::vector<Item>());
    }
  };
  /// What a program wants done once.
  struct Intent {
    enum class Kind { kUpdate, kCopy, kMove, kAfterList, kAbort } kind = Kind::kUpdate;
    std::string from, to, idempotency_key;
    std::vector<FunctionRun> runs;
  };
  using IntentPtr = std::shared_ptr<Intent>;

  void use_library(Actor& actor) override {
    if (actor.number == 0) return write_anywhere(actor);
    if (chance(actor.random, 200)) return list_folders(actor);
    if (chance(actor.random, 100)) return get_many(actor);
    if (chance(actor.random, 50)) return remove_all(actor);
    const IntentPtr intent = intents_.emplace_back(std::make_shared<Intent>());
    intent->kind = static_cast<Intent::Kind>(actor.random.between(0, 4));
    intent->from = pick_key(actor, area());
    intent->to = pick_key(actor, area());
    if (intent->kind != Intent::Kind::kUpdate && chance(actor.random, 300))
      return try_transact(actor, intent);
    if (chance(actor.random, 500))
      intent->idempotency_key = "intent-" + std::to_string(intents_.size());
    carry_out(actor, intent);
  }

  void carry_out(Actor& actor, const IntentPtr& intent) {
    const bool updates = intent->kind == Intent::Kind::kUpdate;
    // The other actors keep writing the same few keys, so conflicts may last until the timeout.
    const OpenCallPtr call =
        open_call(actor, updates ? "update" : "transact", {Errc::kTxnConflict});
    const TransactOptions options{.idempotency_key = intent->idempotency_key,
                                  .timeout = plan().timeout,
                                  .stop = maybe_cancel(actor, call)};
    const auto done =
        ending<TransactResult>(call, [this, &actor, intent, first = intent->runs.size()](
                                         const Span& span, const Result<TransactResult>& result) {
          result ? concluded(span, intent, *result) : failed(span, *intent, first, result.error());
          const bool repeats =
              !intent->idempotency_key.empty() && chance(actor.random, result ? 100 : 600);
          repeats ? carry_out(actor, intent) : rest(actor);
        });
    const std::function<void()> note_run = run_observer(call, intent);
    if (!updates) {
      const auto function = [this, note_run, intent](Transaction& t) {
        note_run();
        t.result(intent->runs.emplace_back(run_function(*intent, t)).value);
        if (intent->kind == Intent::Kind::kAbort) t.abort();
      };
      return store(actor).async_transact(function, options, done);
    }
    const auto function = [this, note_run, intent](const Item* was) {
      note_run();
      intent->runs.emplace_back(FunctionRun{new_value()}).saw(intent->to, was);
      return intent->runs.back().value;
    };
    store(actor).async_update(intent->to, function, options, [done](const Result<UpdateResult>& r) {
      if (!r) return done(r.error());
      done(TransactResult{true, r->revision, r->attempts, r->replayed, r->value.value_or("")});
    });
  }

  /// Returns what a call's function must call at the start of each run.
  std::function<void()> run_observer(const OpenCallPtr& call, const IntentPtr& intent) {
    return [this, call, intent, first = intent->runs.size(),
            deadline = world().now() + plan().timeout] {
      note_callback(*call);
      if (plan().calm && intent->runs.size() > first && world().now() + kAttemptMayTake > deadline)
        call->tight_deadline = deadline;
    };
  }

  void try_transact(Actor& actor, const IntentPtr& intent) {
    const OpenCallPtr call =
        open_call(actor, "try_transact", {Errc::kTxnConflict, Errc::kOutOfRange});
    const auto function = [this, intent, note_run = run_observer(call, intent)](
                              Transaction& t) -> Result<std::string> {
      note_run();
      intent->runs.push_back(run_function(*intent, t));
      // The next run begins with another key, and so often in another partition.
      std::swap(intent->from, intent->to);
      if (intent->kind == Intent::Kind::kAbort) return Error(Errc::kOutOfRange);
      return intent->runs.back().value;
    };
    const auto then = [this, &actor, intent](const Span& span, const Result<std::string>& value) {
      rest(actor);
      if (!value) return failed(span, *intent, 0, value.error());
      reached("library-tries");
      expect_of_cluster(span, [value = *value](const ClusterModel& model) {
        return model.writes_of(value).size() == 1 ? "" : "has not put \"" + value + "\" once";
      });
    };
    store(actor).async_try_transact(function,
                                    {.timeout = plan().timeout, .stop = maybe_cancel(actor, call)},
                                    ending<std::string>(call, then));
  }

  FunctionRun run_function(const Intent& intent, Transaction& t) {
    using enum Intent::Kind;
    FunctionRun seen{new_value()};
    if (const std::string folder = area().prefix + "x/"; intent.kind >= kAfterList)
      seen.reads.emplace_back(keys_below(folder), t.list(folder));
    for (const std::string& key : {intent.from, intent.to}) {
      const std::optional<Item> item = t.get(key);
      seen.saw(key, item ? &*item : nullptr);
    }
    if (intent.kind == kMove) t.remove(intent.from);
    t.put(intent.to, seen.value);
    return seen;
  }

  void concluded(const Span& span, const IntentPtr& intent, const TransactResult& result) {
    if (result.attempts > 1) reached("library-conflicts");
    if (result.replayed) reached("library-replays");
    if (result.committed == (intent->kind == Intent::Kind::kAbort))
      fail(span, "is wrong about its abort");
    if (!result.committed) {
      reached("library-aborts");
      return expect_of_cluster(span, [=, seen = intent->runs.back()](const ClusterModel& model) {
        if (!model.writes_of(seen.value).empty()) return "has aborted, and put " + seen.value;
        return check_reads(model, seen, result.revision) +
               check_present(model, span, only_key(intent->to), result.revision);
      });
    }
    reached(intent->kind == Intent::Kind::kUpdate ? "library-updates" : "library-commits");
    worked(area());
    area().answered.emplace_back(span.end, result.revision);
    expect_of_cluster(span, [result](const ClusterModel& model) -> std::string {
      if (model.writes_of(result.result) == std::vector{result.revision}) return {};
      return "has not put \"" + result.result + "\" once, at " + std::to_string(result.revision);
    });
  }

  void failed(const Span& span, const Intent& intent, std::size_t first_run, const Error& error) {
    if (error.committed != Committed::kNo) return;
    for (const FunctionRun& seen : std::span(intent.runs).subspan(first_run))
      expect_of_cluster(span, [value = seen.value, error](const ClusterModel& model) {
        return model.writes_of(value).empty() ? ""
                                              : "has put " + value + " despite " + error.message();
      });
  }

  static std::string check_reads(const ClusterModel& model, const FunctionRun& seen, Revision at) {
    for (const auto& [range, items] : seen.reads)
      if (std::string wrong = check_state(model, range, at, items); !wrong.empty()) return wrong;
    return {};
  }

  void judge_cluster(const ClusterModel& model) override {
    for (const IntentPtr& intent : intents_) {
      int commits = 0;
      for (const FunctionRun& seen : intent->runs) {
        for (const Revision revision : model.writes_of(seen.value)) {
          const std::string wrong =
              ++commits > 1 ? "is the second to commit" : check_reads(model, seen, revision - 1);
          if (!wrong.empty()) fail("the run that put " + seen.value + " " + wrong);
        }
      }
    }
  }

  // --- calls on many keys

  void get_many(Actor& actor) {
    using Items = std::vector<std::optional<Item>>;
    std::vector<std::string> keys(3);
    for (std::string& key : keys) key = pick_key(actor, area());
    const auto then = [this, &actor, keys](const Span& span, const Result<Items>& items) {
      rest(actor);
      if (!items) return;
      reached("library-many-gets");
      FunctionRun seen;
      for (std::size_t i = 0; i < keys.size(); ++i)
        seen.saw(keys[i], items->at(i) ? &*items->at(i) : nullptr);
      expect_of_cluster(span, std::bind_front(check_snapshot, seen, span.begin));
    };
    store(actor).async_get_many(
        keys, {.timeout = plan().timeout},
        cancellable<Items>(actor, open_call(actor, "get_many"), Committed::kNo, then));
  }

  /// Checks that the reads show one state, which has all writes that were answered before `time`.
  static std::string check_snapshot(const FunctionRun& seen, Time time, const ClusterModel& model) {
    KeyRanges keys;
    for (const auto& [range, items] : seen.reads) keys.push_back(range);
    const ClusterModel::Change* const answered = model.newest_answered(keys, time);
    const Revision oldest = answered != nullptr ? answered->revision : 0;
    const std::string wrong = check_reads(model, seen, oldest);
    if (wrong.empty()) return {};
    for (const ClusterModel::Change& change : model.between(oldest, UINT64_MAX))
      if (check_reads(model, seen, change.revision).empty()) return {};
    return "shows no single state, and " + wrong;
  }

  void remove_all(Actor& actor) {
    const std::string folder = area().prefix + "x/";
    const OpenCallPtr call = open_call(actor, "remove_all");
    const auto then = [this, &actor, folder](const Span& span, const auto& removed) {
      rest(actor);
      if (!removed) return;
      if (removed->deleted > 0) reached("library-removals");
      expect_of_cluster(span, [folder, span](const ClusterModel& model) -> std::string {
        for (const auto& [key, versions] : model.keys()) {
          const ClusterModel::Change* const old =
              model.newest_answered({only_key(key)}, span.begin);
          if (!key.starts_with(folder) || old == nullptr || !old->after) continue;
          const auto next =
              std::ranges::upper_bound(versions, old->revision, {}, &Model::Change::revision);
          if (next == versions.end() || next->decided_at > span.end)
            return "has left " + old->text();
        }
        return {};
      });
    };
    if (chance(actor.random, 500))
      return store(actor).async_remove_prefix(
          folder, {.timeout = plan().timeout, .stop = maybe_cancel(actor, call)},
          ending<RemovePrefixResult>(call, then));
    store(actor).async_remove_all(folder,
                                  {.timeout = plan().timeout, .stop = maybe_cancel(actor, call)},
                                  ending<RemoveAllResult>(call, then));
  }

  // --- lists with a delimiter

  void list_folders(Actor& actor) {
    ScanOptions options;
    options.prefix = area().prefix;
    options.delimiter = "/";
    options.read.timeout = plan().timeout;
    if (chance(actor.random, 300)) options.prefix += "x/";
    if (chance(actor.random, 700))
      options.limit = static_cast<std::uint32_t>(actor.random.between(1, 6));
    options.allow_changes = options.limit.given();  // Each page is judged at its own revision.
    options.reverse = chance(actor.random, 300);
    const OpenCallPtr call = open_call(actor, "list of folders");
    const auto pages = std::make_shared<std::vector<ScanResult>>();
    const auto visit = [this, call, pages](const ScanResult& page) {
      if (!page.prefixes.empty()) reached("library-folders");
      pages->push_back(page);
      return !call->judged->done();
    };
    const auto then = [this, &actor, options, pages](const Span& span, const auto&) {
      rest(actor);
      expect_of_cluster(span, [=](const ClusterModel& model) {
        std::string last, wrong;
        if (pages->empty()) return wrong;
        for (const ScanResult& page : *pages) wrong += check_page(model, options, page, last);
        return wrong +
               check_present(model, span, keys_below(options.prefix), pages->front().revision);
      });
    };
    if (!options.limit.given()) {
      const auto whole = [visit, then](const Span& span, const Result<ScanResult>& all) {
        if (all) visit(*all);
        then(span, all);
      };
      return store(actor).async_scan(options,
                                     cancellable<ScanResult>(actor, call, Committed::kNo, whole));
    }
    store(actor).async_for_each_page(options, visit,
                                     cancellable<std::uint64_t>(actor, call, Committed::kNo, then));
  }

  /// `last` is the last key or folder of the pages so far.
  static std::string check_page(const ClusterModel& model, const ScanOptions& options,
                                const ScanResult& page, std::string& last) {
    std::set<std::string> left;
    for (const auto& [key, item] : model.at(KeyRanges{keys_below(options.prefix)}, page.revision)) {
      const std::size_t slash = key.find('/', options.prefix.size());
      const std::string name = slash == std::string::npos ? key : key.substr(0, slash + 1);
      if (last.empty() || (options.reverse ? name < last : name > last)) left.insert(name);
    }
    const std::size_t size = page.items.size() + page.prefixes.size();
    if (size > options.limit) return "has a page beyond its limit";
    std::vector<Item> items;
    std::vector<std::string> folders;
    while (!left.empty() && (!page.next || items.size() + folders.size() < size)) {
      last = left.extract(options.reverse ? std::prev(left.end()) : left.begin()).value();
      const std::optional<Item> item = model.at(last, page.revision);
      item ? items.push_back(*item) : folders.push_back(last);
    }
    if (folders != page.prefixes)
      return "has other folders than revision " + std::to_string(page.revision);
    return check_items(page.items, items);
  }

  std::vector<IntentPtr> intents_;
};

}  // namespace

std::unique_ptr<Workload> make_library_transaction_workload(Scene& scene) {
  return std::make_unique<LibraryTransactionWorkload>(scene);
}

}  // namespace cairn::kv::sim
