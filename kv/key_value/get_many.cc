// get_many(), which reads the present by a transaction of gets, and a past revision key by key.
#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/key_value.h"
#include "kv/key_value/direct_snapshot.h"
#include "kv/key_value/pinned_reads.h"
#include "kv/key_value/waiting.h"

namespace cairn::kv {
namespace {

/// The reads of a past revision are all sent at once.
constexpr std::size_t kPastKeysMax = 1024;

using FoundItems = std::vector<std::optional<Item>>;

std::vector<TxnOp> gets_of(const std::vector<std::string>& keys) {
  std::vector<TxnOp> gets;
  gets.reserve(keys.size());
  for (const std::string& key : keys) gets.push_back(TxnOp::get(key));
  return gets;
}

FoundItems items_of(std::vector<TxnOpResult>& gets) {
  FoundItems items;
  items.reserve(gets.size());
  for (TxnOpResult& get : gets) items.push_back(std::move(get.item));
  return items;
}

}  // namespace

Result<FoundItems> KeyValue::get_many(const std::vector<std::string>& keys,
                                      ReadOptions options) const {
  KeyValue kv = calls::inner_of(*this);
  const bool is_plain =
      !keys.empty() && options.revision == 0 && !options.fence && !options.timeout.over();
  if (const auto snapshot = is_plain ? kv.driver()->try_snapshot() : nullptr) {
    const calls::Micros time = options.timeout.or_else(driver_->timeout());
    const calls::Micros deadline = driver_->now() + time;
    if (auto gets = snapshot->read_first(kv, gets_of(keys), time)) return items_of(*gets);
    options.timeout = std::max<calls::Micros>(deadline - driver_->now(), time / 2);
  }
  return calls::wait_for<FoundItems>(*driver_, [&](Callback<FoundItems>&& done) {
    kv.async_get_many(keys, std::move(options), std::move(done));
  });
}

void KeyValue::async_get_many(const std::vector<std::string>& keys, ReadOptions options,
                              Callback<FoundItems> done) const {
  std::vector<TxnOp> gets = gets_of(keys);
  auto answer = [done = calls::or_dropped(std::move(done))](Result<std::vector<TxnOpResult>> got) {
    if (!got) return done(calls::as_read_error(std::move(got).error()));
    done(items_of(*got));
  };
  KeyValue kv(*this);
  if (gets.empty()) {
    return kv.async_sleep({}, [answer](const Result<void>& runs) {
      if (!runs) return answer(runs.error());
      answer(std::vector<TxnOpResult>());
    });
  }
  if (options.revision != 0 && gets.size() > kPastKeysMax)
    return answer(Error(Errc::kTooLarge, "read at most 1,024 keys of a past revision in one call"));
  if (options.revision != 0) return calls::read_past(kv, gets, options, std::move(answer));
  kv.async_txn(
      {.then = std::move(gets), .timeout = options.timeout, .fence = std::move(options.fence)},
      [answer](Result<TxnResult> read) {
        if (!read) return answer(std::move(read).error());
        answer(std::move(read->results));
      });
}

}  // namespace cairn::kv
