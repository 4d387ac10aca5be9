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
#include "kv/command/codec/list_cursor.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/key_value/server_calls.h"
#include "kv/key_value/waiting.h"
#include "kv/key_value/whole_list.h"

namespace cairn::kv {
namespace {

using calls::asks_for_all;
using calls::WholeList;

/// Returns the revision of the page before, if the scan needs this page to show the same moment. It
/// is 0 if the cursor names none.
std::optional<Revision> moment_to_keep(const ScanOptions& options) {
  const Consistency level = options.read.consistency;
  if (options.cursor.empty() || options.allow_changes || options.read.revision != 0 ||
      (level != Consistency::kLinearizable && level != Consistency::kLease))
    return std::nullopt;
  return decode_list_cursor(options.cursor).value_or(ListCursor{}).moment.revision;
}

/// A node that has lost a scan's snapshot goes on from a new one. The check is made here, so that
/// it holds for the nodes of every release.
Result<ScanResult> refuse_other_moment(std::optional<Revision> moment, Result<ScanResult> page) {
  if (!moment || !page || page->served.path == ReadPath::kPinned ||
      page->served.path == ReadPath::kHistory || page->revision == *moment)
    return page;
  Error lost(
      Errc::kCompacted,
      "the snapshot that this scan reads is no longer kept: start again, or set allow_changes");
  lost.revision = page->revision;
  return lost;
}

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

bool wants_whole_list(const Request& request) {
  if (const auto* txn = std::get_if<Txn>(&request)) return has_operation(*txn, lists_all);
  if (const auto* leases = std::get_if<LeaseListRequest>(&request)) return asks_for_all(*leases);
  const auto* locks = std::get_if<LockListRequest>(&request);
  return locks != nullptr && asks_for_all(*locks);
}

/// Nodes accept these requests, since older clients send them. So the check is made here.
std::optional<Error> refuse_empty_prefix(const Request& request) {
  if (const auto* txn = std::get_if<Txn>(&request); txn && has_operation(*txn, removes_every_key))
    return calls::empty_prefix();
  const auto* auth = std::get_if<AuthRequest>(&request);
  const auto* quota = std::get_if<QuotaRequest>(&request);
  const bool grants_all = auth != nullptr && !auth->all_keys &&
                          auth->action != AuthRequest::Action::kRevoke &&
                          std::ranges::contains(auth->grants, "", &Grant::prefix);
  const bool bounds_all = quota != nullptr && !quota->all_keys &&
                          quota->action != QuotaRequest::Action::kList && quota->prefix.empty();
  if (!grants_all && !bounds_all) return std::nullopt;
  return Error(Errc::kBadRequest, "the prefix is empty: set all_keys if you mean all keys");
}

std::optional<Error> refuse_unlimited_list(const Request& request) {
  const auto* txn = std::get_if<Txn>(&request);
  if (txn == nullptr) return std::nullopt;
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
  if (auto refused = check_sizes(options)) return std::move(*refused);
  if (asks_for_all(options))
    return WholeList<ScanOptions, ScanResult>(std::move(options))
        .gather([this](const ScanOptions& page) { return scan(page); });
  const std::optional<Revision> moment = moment_to_keep(options);
  if (auto page = driver_->try_scan(options)) return refuse_other_moment(moment, std::move(*page));
  const auto ask = [&](Callback<ScanResult>&& done) {
    driver_->scan(std::move(options), std::move(done));
  };
  return refuse_other_moment(moment, calls::wait_for<ScanResult>(*driver_, ask));
}

void KeyValue::async_scan(ScanOptions options, Callback<ScanResult> done) const {
  if (auto refused = check_sizes(options)) {
    KeyValue kv(*this);
    return calls::refuse_soon(kv, *refused, std::move(done));
  }
  done = calls::or_dropped(std::move(done));
  if (const std::optional<Revision> moment = moment_to_keep(options))
    done = [moment, done = std::move(done)](Result<ScanResult> page) {
      done(refuse_other_moment(moment, std::move(page)));
    };
  if (!asks_for_all(options)) return driver_->scan(std::move(options), std::move(done));
  gather_on(*this, std::make_shared<WholeList<ScanOptions, ScanResult>>(std::move(options)),
            std::move(done));
}

Result<Reply> KeyValue::request(Request request) {
  if (auto refused = refuse_empty_prefix(request)) return std::move(*refused);
  if (auto refused = refuse_unlimited_list(request)) return std::move(*refused);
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
  if (auto refused = refuse_empty_prefix(request))
    return calls::refuse_soon(*this, *refused, std::move(done));
  calls::serve_request(*this, std::move(request), calls::or_dropped(std::move(done)));
}

void calls::serve_request(KeyValue& kv, Request request, Callback<Reply> done) {
  if (!wants_whole_list(request)) return kv.driver()->request(std::move(request), std::move(done));
  if (auto refused = refuse_unlimited_list(request))
    return refuse_soon(kv, *refused, std::move(done));
  if (auto* txn = std::get_if<Txn>(&request))
    return read_whole_lists(*kv.driver(), std::move(*txn), std::move(done));
  if (auto* leases = std::get_if<LeaseListRequest>(&request))
    return gather_reply(kv, std::move(*leases), std::move(done));
  gather_reply(kv, std::get<LockListRequest>(std::move(request)), std::move(done));
}

}  // namespace cairn::kv
