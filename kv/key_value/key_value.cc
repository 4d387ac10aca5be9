// The calls of KeyValue that are one request each, and the walk over a range's pages.
#include "cairn/kv/key_value.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "cairn/kv/driver.h"
#include "kv/key_value/waiting.h"

namespace cairn::kv {
namespace {

using calls::or_dropped;
using calls::refuse_soon;
using calls::wait_for;

LeaseRequest lease_grant(std::chrono::milliseconds ttl, std::string near) {
  return {.action = LeaseRequest::Action::kGrant, .ttl = ttl, .near = std::move(near)};
}

LeaseRequest about_lease(LeaseId lease, LeaseRequest::Action action) {
  return {.action = action, .id = lease};
}

bool has_lifetime(const WriteOptions& options) {
  return options.lease != 0 || options.ttl.count() != 0 || options.keep_ttl;
}

bool puts_nothing(const WriteBatch& batch) {
  return std::ranges::all_of(batch.operations(), &WriteBatch::Operation::remove);
}

Error lifetime_without_put() {
  return Error(Errc::kBadRequest,
               "only a put takes a lease, a ttl or keep_ttl: leave them out of a delete");
}

bool has_key_condition(const WriteOptions& options) {
  return options.if_absent || options.if_revision.given() || options.require_revision ||
         options.require_revision_in;
}

/// Refuses the options that a batch cannot honour.
std::optional<Error> refuse_batch(const WriteBatch& batch, const WriteOptions& options) {
  if (has_lifetime(options) && puts_nothing(batch)) return lifetime_without_put();
  if (options.return_previous)
    return Error(Errc::kBadRequest, "a batch returns no previous items: use txn()");
  const auto& all = batch.operations();
  const auto has_other_key = [&all](const auto& one) { return one.key != all.front().key; };
  if (has_key_condition(options) && std::ranges::any_of(all, has_other_key))
    return Error(Errc::kBadRequest,
                 "a condition of WriteOptions is about one key, and the batch has several: use "
                 "WriteBatch::require() or require_absent()");
  return std::nullopt;
}

/// Says whether a batch can be answered without a node. An empty batch with a condition goes to the
/// node, which refuses it.
bool asks_nothing(const WriteBatch& batch, const WriteOptions& options) {
  return batch.operations().empty() && batch.requirements().empty() &&
         !has_key_condition(options) && !options.fence && !options.timeout.over();
}

/// Makes a scan without a limit ask for pages of the usual size.
ScanOptions in_pages(ScanOptions options) {
  options.limit = std::uint32_t{options.limit};
  return options;
}

/// The state of a paginated scan. `Visited` is Item or ScanResult.
template <class Visited>
struct PageWalk {
  ScanOptions options;
  std::function<bool(const Visited&)> visit;
  std::uint64_t visited = 0;

  [[nodiscard]] std::optional<Error> refusal() const {
    if (options.count_only) return Error(Errc::kBadRequest, "count_only has no items: use scan()");
    if (std::is_same_v<Visited, Item> && !options.delimiter.empty())
      return Error(Errc::kBadRequest,
                   "for_each cannot visit folders: give the delimiter to for_each_page()");
    if (!visit) return Error(Errc::kBadRequest, "for_each needs a function");
    return std::nullopt;
  }

  /// Visits a page or its items, and says whether another page is wanted.
  bool take(ScanResult& page) {
    const auto goes_on = [this](const Visited& one) {
      ++visited;
      return visit(one);
    };
    if constexpr (std::is_same_v<Visited, Item>) {
      for (const Item& item : page.items)
        if (!goes_on(item)) return false;
    } else if (!goes_on(page)) {
      return false;
    }
    if (!page.next) return false;
    options.cursor = std::move(*page.next);
    return true;
  }
};

template <class Visited>
Result<std::uint64_t> walk_pages(const KeyValue& kv, ScanOptions options,
                                 const std::function<bool(const Visited&)>& visit) {
  PageWalk<Visited> walk{in_pages(std::move(options)), nullptr};
  if (visit) walk.visit = std::cref(visit);  // By reference, so that `visit` keeps its state.
  if (auto refused = walk.refusal()) return std::move(*refused);
  if constexpr (std::is_same_v<Visited, Item>)
    if (kv.driver()->try_for_each(walk.options, visit, walk.visited)) return walk.visited;
  for (;;) {
    Result<ScanResult> page = kv.scan(walk.options);
    if (!page) return page.error();
    if (!walk.take(*page)) return walk.visited;
  }
}

template <class Visited>
struct AsyncPageWalk : PageWalk<Visited> {
  Callback<std::uint64_t> done;
};

template <class Visited>
void walk_on(const KeyValue& kv, const std::shared_ptr<AsyncPageWalk<Visited>>& walk) {
  if (auto refused = walk->refusal()) return walk->done(std::move(*refused));
  kv.async_scan(walk->options, [kv, walk](Result<ScanResult> page) {
    if (!page) return walk->done(page.error());
    bool more = false;
    const Result<void> ran = calls::guarded([&] { more = walk->take(*page); });
    if (!ran) return walk->done(ran.error());
    more ? walk_on(kv, walk) : walk->done(walk->visited);
  });
}

template <class Visited>
void begin_walk(const KeyValue& kv, PageWalk<Visited> walk, Callback<std::uint64_t> done) {
  walk_on(kv, std::make_shared<AsyncPageWalk<Visited>>(
                  AsyncPageWalk<Visited>{std::move(walk), or_dropped(std::move(done))}));
}

}  // namespace

// --- plain calls -------------------------------------------------------------------------------

Result<PutResult> KeyValue::put(StringViewArg key, StringViewArg value, WriteOptions options) {
  if (auto result = driver_->try_put(key, value, options)) return std::move(*result);
  return wait_for<PutResult>(*driver_, [&](Callback<PutResult>&& done) {
    driver_->put(std::string(key), std::string(value), std::move(options), std::move(done));
  });
}

Result<RemoveResult> KeyValue::remove(StringViewArg key, WriteOptions options) {
  if (has_lifetime(options)) return lifetime_without_put();
  if (auto result = driver_->try_remove(key, options)) return std::move(*result);
  return wait_for<RemoveResult>(*driver_, [&](Callback<RemoveResult>&& done) {
    driver_->remove(std::string(key), std::move(options), std::move(done));
  });
}

Result<BatchResult> KeyValue::write(const WriteBatch& batch, WriteOptions options) {
  if (auto refused = refuse_batch(batch, options)) return std::move(*refused);
  if (!asks_nothing(batch, options))
    if (auto result = driver_->try_write(batch, options)) return std::move(*result);
  return wait_for<BatchResult>(*driver_, [&](Callback<BatchResult>&& done) {
    async_write(batch, std::move(options), std::move(done));
  });
}

StrictResult<std::optional<Item>> KeyValue::get(StringViewArg key, ReadOptions options) const {
  auto found = read(key, std::move(options));
  if (!found) return found.error();
  return std::move(found->item);
}

StrictResult<ReadResult> KeyValue::read(StringViewArg key, ReadOptions options) const {
  if (auto found = driver_->try_get(key, options)) return std::move(*found);
  return wait_for<ReadResult>(*driver_, [&](Callback<ReadResult>&& done) {
    driver_->get(std::string(key), std::move(options), std::move(done));
  });
}

Result<std::uint64_t> KeyValue::for_each(ScanOptions options,
                                         const std::function<bool(const Item&)>& visit) const {
  return walk_pages(*this, std::move(options), visit);
}

Result<std::uint64_t> KeyValue::for_each_page(
    ScanOptions options, const std::function<bool(const ScanResult&)>& visit) const {
  return walk_pages(*this, std::move(options), visit);
}

Result<Lease> KeyValue::grant_lease(std::chrono::milliseconds ttl, StringViewArg near) {
  return ask(lease_grant(ttl, std::string(near)));
}

Result<LockState> KeyValue::inspect_lock(StringViewArg name) const {
  return KeyValue(*this).ask(
      LockRequest{.action = LockRequest::Action::kInspect, .name = std::string(name)});
}

Result<MemberPlan> KeyValue::promote(std::uint64_t node, Timeout timeout) {
  return ask(MemberChange{.promote = node, .timeout = timeout});
}

Result<void> KeyValue::move_leader(std::uint32_t partition, std::uint64_t to, Timeout timeout) {
  const Result<PartitionLeader> moved = ask(MoveLeaderRequest{partition, to, timeout});
  return moved ? Result<void>() : moved.error();
}

Result<CompactResult> KeyValue::compact() {
  return ask(CompactRequest{});
}

// --- calls with callbacks ----------------------------------------------------------------------

void KeyValue::async_put(StringArg key, StringArg value, WriteOptions options,
                         Callback<PutResult> done) {
  driver_->put(std::move(key), std::move(value), std::move(options), or_dropped(std::move(done)));
}

void KeyValue::async_remove(StringArg key, WriteOptions options, Callback<RemoveResult> done) {
  if (has_lifetime(options)) return refuse_soon(*this, lifetime_without_put(), std::move(done));
  driver_->remove(std::move(key), std::move(options), or_dropped(std::move(done)));
}

void KeyValue::async_write(WriteBatch batch, WriteOptions options, Callback<BatchResult> done) {
  if (auto refused = refuse_batch(batch, options))
    return refuse_soon(*this, *refused, std::move(done));
  if (asks_nothing(batch, options)) {
    return async_sleep({}, [done = or_dropped(std::move(done))](const Result<void>& runs) {
      runs ? done(BatchResult()) : done(runs.error());
    });
  }
  driver_->write(std::move(batch), std::move(options), or_dropped(std::move(done)));
}

void KeyValue::async_get(StringArg key, ReadOptions options, Callback<ReadResult> done) const {
  driver_->get(std::move(key), std::move(options), or_dropped(std::move(done)));
}

void KeyValue::async_for_each(ScanOptions options, std::function<bool(const Item&)> visit,
                              Callback<std::uint64_t> done) const {
  begin_walk<Item>(*this, {in_pages(std::move(options)), std::move(visit)}, std::move(done));
}

void KeyValue::async_for_each_page(ScanOptions options,
                                   std::function<bool(const ScanResult&)> visit,
                                   Callback<std::uint64_t> done) const {
  begin_walk<ScanResult>(*this, {in_pages(std::move(options)), std::move(visit)}, std::move(done));
}

void KeyValue::async_grant_lease(std::chrono::milliseconds ttl, StringArg near,
                                 Callback<Lease> done) {
  async_ask(lease_grant(ttl, std::move(near)), std::move(done));
}

void KeyValue::async_inspect_lock(StringArg name, Callback<LockState> done) const {
  KeyValue(*this).async_ask(
      LockRequest{.action = LockRequest::Action::kInspect, .name = std::move(name)},
      std::move(done));
}

void KeyValue::async_move_leader(std::uint32_t partition, std::uint64_t to, Timeout timeout,
                                 Callback<std::uint64_t> done) {
  async_ask(MoveLeaderRequest{partition, to, timeout},
            [done = or_dropped(std::move(done))](const Result<PartitionLeader>& moved) {
              moved ? done(moved->leader) : done(moved.error());
            });
}

void KeyValue::async_compact(Callback<CompactResult> done) {
  async_ask(CompactRequest{}, std::move(done));
}

// --- calls whose two forms have the same parameter ---------------------------------------------

// Defines `name` and `async_name`. The last argument makes the request of the parameter `x`. A new
// request needs no line here, because ask() takes it.
// NOLINTBEGIN(bugprone-macro-parentheses)
#define CAIRN_CALL(Answer, name, Parameter, ...)                    \
  detail::ResultFor<Answer> KeyValue::name(Parameter x) {           \
    return ask(__VA_ARGS__);                                        \
  }                                                                 \
  void KeyValue::async_##name(Parameter x, Callback<Answer> done) { \
    async_ask(__VA_ARGS__, std::move(done));                        \
  }
// Like CAIRN_CALL, for const methods.
#define CAIRN_CONST_CALL(Answer, name, Parameter, ...)                    \
  Result<Answer> KeyValue::name(Parameter x) const {                      \
    return KeyValue(*this).ask(__VA_ARGS__);                              \
  }                                                                       \
  void KeyValue::async_##name(Parameter x, Callback<Answer> done) const { \
    KeyValue(*this).async_ask(__VA_ARGS__, std::move(done));              \
  }
// NOLINTEND(bugprone-macro-parentheses)

CAIRN_CALL(TxnResult, txn, Txn, std::move(x))
CAIRN_CALL(Lease, keep_alive, LeaseId, about_lease(x, LeaseRequest::Action::kKeepAlive))
CAIRN_CONST_CALL(Lease, inspect_lease, LeaseId, about_lease(x, LeaseRequest::Action::kInspect))
CAIRN_CALL(Lease, revoke_lease, LeaseId, about_lease(x, LeaseRequest::Action::kRevoke))
CAIRN_CONST_CALL(LeaseList, list_leases, LeaseListRequest, std::move(x))
CAIRN_CONST_CALL(LockList, list_locks, LockListRequest, std::move(x))
CAIRN_CALL(HistoryState, history, HistoryRequest, x)
CAIRN_CONST_CALL(Usage, usage, UsageRequest, std::move(x))
CAIRN_CALL(AuthState, auth, AuthRequest, std::move(x))
CAIRN_CALL(Quotas, quotas, QuotaRequest, std::move(x))
CAIRN_CALL(MemberPlan, change_members, MemberChange, std::move(x))
CAIRN_CALL(ReshardPlan, reshard, const ReshardRequest&, x)
CAIRN_CALL(StateReport, compare_states, const StateComparison&, x)
#undef CAIRN_CALL
#undef CAIRN_CONST_CALL

// --- time --------------------------------------------------------------------------------------

std::chrono::microseconds KeyValue::now() const {
  return driver_->now();
}

Result<void> KeyValue::sleep(std::chrono::microseconds time) {
  return wait_for<void>(*driver_,
                        [&](Callback<void>&& done) { async_sleep(time, std::move(done)); });
}

void KeyValue::async_sleep(std::chrono::microseconds time, Callback<void> done) {
  constexpr std::chrono::microseconds kLongest = std::chrono::years{100};
  driver_->after(std::clamp(time, {}, kLongest), or_dropped(std::move(done)));
}

KeyValue KeyValue::traced(const TraceParent& parent) const {
  std::shared_ptr<Driver> within = driver_->traced(parent);
  return within ? KeyValue(std::move(within)) : *this;
}

}  // namespace cairn::kv
