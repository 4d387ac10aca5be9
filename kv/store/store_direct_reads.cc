// The fast path of a store's blocking reads. They run on the caller's thread, and so save the two
// wake-ups of a task on the event loop (kv/node/service/read/direct_reads.h). A read that cannot be
// served here returns nothing or false, and the caller then passes it to the loop. That includes a
// read that is sampled for tracing, because only the loop records tracing spans.
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "kv/store/host/store_impl.h"

namespace cairn::kv {

std::optional<ReadResult> Store::Impl::try_get(std::string_view key, const ReadOptions& options) {
  const CallMetrics::Call call = begin_call(CallMetrics::Kind::kGet);
  auto found = is_sampled() ? std::nullopt : host->read_directly([&] {
    return host->direct_reads().get(key, options, who);
  });
  if (found) call.end();
  return found;
}

std::optional<ScanResult> Store::Impl::try_scan(const ScanOptions& options) {
  if (is_sampled()) return std::nullopt;
  const CallMetrics::Call call = begin_call(CallMetrics::Kind::kScan);
  auto page = host->read_directly(
      [&] { return host->direct_reads().scan(options, who, port::system_random); });
  if (page) call.end();
  return page;
}

std::shared_ptr<RevocableView> Store::Impl::try_view(const ReadOptions& options) {
  if (is_sampled()) return nullptr;
  return host->read_directly([&] {
    std::shared_ptr<RevocableView> lent;
    host->direct_reads().view(options, who, [&](auto view) { lent = host->lend(std::move(view)); });
    return lent;
  });
}

bool Store::Impl::try_for_each(ScanOptions& options, const std::function<bool(const Item&)>& visit,
                               std::uint64_t& visited) {
  if (is_sampled()) return false;
  // Copy `host` and `who`, which are members of this object, because `visit` is the program's code
  // and may destroy the store.
  const std::shared_ptr<Host> kept = host;
  const Caller caller = who;
  const auto finish = [&kept, counts = is_counted] {
    if (counts) kept->call_metrics().count(CallMetrics::Kind::kScan);
    return true;
  };
  DirectReads::Walk walk(kept->direct_reads(), options, caller);
  while (const Item* const item = kept->read_directly([&walk] { return walk.next(); })) {
    ++visited;
    if (!visit(*item)) return finish();
  }
  if (walk.ended()) return finish();
  options.cursor = walk.cursor();
  return false;
}

}  // namespace cairn::kv
