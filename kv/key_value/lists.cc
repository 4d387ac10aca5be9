// scan() and request(), whose lists have all their items unless the caller asks for a page.
#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "cairn/kv/key_value.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/key_value/waiting.h"
#include "kv/key_value/whole_list.h"

namespace cairn::kv {
namespace {

using calls::asks_for_all;
using calls::WholeList;

template <class Asked, class List>
void gather_on(KeyValue kv, const std::shared_ptr<WholeList<Asked, List>>& list,
               Callback<List> done) {
  Callback<List> take = [kv, list, done = std::move(done)](Result<List> page) {
    auto whole = list->take(std::move(page));
    whole ? done(std::move(*whole)) : gather_on(kv, list, done);
  };
  if constexpr (std::is_same_v<List, ScanResult>)
    kv.async_scan(list->next_request(), std::move(take));
  else
    kv.async_ask(list->next_request(), std::move(take));
}

template <class Asked>
void gather_reply(const KeyValue& kv, Asked asked, Callback<Reply> done) {
  using List = typename Asked::Reply;
  gather_on<Asked, List>(kv, std::make_shared<WholeList<Asked, List>>(std::move(asked)),
                         [done = std::move(done)](Result<List> list) {
                           list ? done(Reply(std::move(*list))) : done(list.error());
                         });
}

bool lists_all(const TxnOp& op) {
  return op.kind == TxnOp::Kind::kList && !op.limit.given();
}

bool removes_every_key(const TxnOp& op) {
  return op.kind == TxnOp::Kind::kRemovePrefix && op.key.empty();
}

bool has_operation(const Txn& txn, bool (*matches)(const TxnOp&)) {
  return std::ranges::any_of(txn.then, matches) || std::ranges::any_of(txn.otherwise, matches);
}

bool wants_whole_list(const Request& request) {
  if (const auto* txn = std::get_if<Txn>(&request)) return has_operation(*txn, lists_all);
  if (const auto* leases = std::get_if<LeaseListRequest>(&request)) return asks_for_all(*leases);
  const auto* locks = std::get_if<LockListRequest>(&request);
  return locks != nullptr && asks_for_all(*locks);
}

/// Nodes accept these transactions, since older clients send them. So the check is made here.
std::optional<Error> refuse_unbounded(const Request& request) {
  const auto* txn = std::get_if<Txn>(&request);
  if (txn == nullptr) return std::nullopt;
  if (has_operation(*txn, removes_every_key)) return calls::empty_prefix();
  // Such a transaction has committed by the time that its list turns out to be too long.
  if (has_operation(*txn, lists_all) &&
      has_operation(*txn, [](const TxnOp& op) { return !only_reads(op); }))
    return Error(Errc::kBadRequest,
                 "a list in a transaction that writes needs a limit: give one and look at `more`, "
                 "or use try_transact()");
  return std::nullopt;
}

/// Gives the highest limit to the lists that have none, and returns their positions.
std::vector<std::size_t> widen_lists(std::vector<TxnOp>& branch) {
  std::vector<std::size_t> widened;
  for (std::size_t i = 0; i < branch.size(); ++i) {
    if (!lists_all(branch[i])) continue;
    branch[i].limit = calls::kWholeListItemsMax;
    widened.push_back(i);
  }
  return widened;
}

void read_whole_lists(Driver& driver, Txn txn, Callback<Reply> done) {
  auto check = [then = widen_lists(txn.then), otherwise = widen_lists(txn.otherwise),
                done = std::move(done)](Result<Reply> reply) {
    if (const auto* result = reply ? std::get_if<TxnResult>(&*reply) : nullptr)
      for (const std::size_t i : result->succeeded ? then : otherwise)
        if (i < result->results.size() && result->results[i].more) {
          reply = Error(Errc::kTooLarge, "a list has more than 10,000 items");
          break;
        }
    if (reply || reply.error().code != Errc::kTooLarge) return done(std::move(reply));
    Error error = reply.error();
    error.detail += "; give each list a limit, or visit the keys with for_each()";
    done(std::move(error));
  };
  driver.request(std::move(txn), std::move(check));
}

}  // namespace

Result<ScanResult> KeyValue::scan(ScanOptions options) const {
  if (asks_for_all(options))
    return WholeList<ScanOptions, ScanResult>(std::move(options))
        .gather([this](const ScanOptions& page) { return scan(page); });
  if (auto page = driver_->try_scan(options)) return std::move(*page);
  return calls::wait_for<ScanResult>(*driver_, [&](Callback<ScanResult>&& done) {
    driver_->scan(std::move(options), std::move(done));
  });
}

void KeyValue::async_scan(ScanOptions options, Callback<ScanResult> done) const {
  done = calls::or_dropped(std::move(done));
  if (!asks_for_all(options)) return driver_->scan(std::move(options), std::move(done));
  gather_on(*this, std::make_shared<WholeList<ScanOptions, ScanResult>>(std::move(options)),
            std::move(done));
}

Result<Reply> KeyValue::request(Request request) {
  if (auto refused = refuse_unbounded(request)) return std::move(*refused);
  const bool is_whole_list = wants_whole_list(request);
  if (!is_whole_list)
    if (auto reply = driver_->try_request(request)) return std::move(*reply);
  return calls::wait_for<Reply>(*driver_, [&](Callback<Reply>&& done) {
    if (is_whole_list)
      return calls::inner_of(*this).async_request(std::move(request), std::move(done));
    driver_->request(std::move(request), std::move(done));
  });
}

void KeyValue::async_request(Request request, Callback<Reply> done) {
  if (auto refused = refuse_unbounded(request))
    return calls::refuse_soon(*this, *refused, std::move(done));
  done = calls::or_dropped(std::move(done));
  if (!wants_whole_list(request)) return driver_->request(std::move(request), std::move(done));
  if (auto* txn = std::get_if<Txn>(&request))
    return read_whole_lists(*driver_, std::move(*txn), std::move(done));
  if (auto* leases = std::get_if<LeaseListRequest>(&request))
    return gather_reply(*this, std::move(*leases), std::move(done));
  gather_reply(*this, std::get<LockListRequest>(std::move(request)), std::move(done));
}

}  // namespace cairn::kv
