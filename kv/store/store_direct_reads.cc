// The fast path of a store's blocking reads. They run on the caller's thread, and so save the two
// wake-ups of a task on the event loop (kv/node/service/read/direct_reads.h). A read that cannot be
// served here returns nothing or false, and the caller then passes it to the loop. That includes a
// read that is sampled for tracing, because only the loop records tracing spans.
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/key_value/direct_snapshot.h"
#include "kv/node/service/read/direct_snapshot.h"
#include "kv/store/host/store_impl.h"

namespace cairn::kv {
namespace {

/// The metrics count a snapshot as one transaction, which ends with its first answer.
class HostSnapshot final : public DirectSnapshot {
 public:
  HostSnapshot(Host& host, const Caller& who, CallMetrics::Call call)
      : host_(host), snapshot_(host.direct_reads(), who), call_(call) {}

  std::optional<std::vector<TxnOpResult>> read(const std::vector<TxnOp>& reads) override {
    std::size_t bytes = 0;
    for (const TxnOp& one : reads) bytes += one.key.size() + one.start.size() + one.end.size();
    const Options& limits = host_.options();
    if (reads.size() > limits.batch_operations_max || bytes > limits.batch_bytes_max)
      return std::nullopt;
    auto results = host_.read_directly([&] { return snapshot_.read(reads); });
    if (results) std::exchange(call_, {}).end();
    return results;
  }
  bool met_changes() const override { return snapshot_.met_changes(); }
  std::optional<Revision> revision() const override { return snapshot_.revision(); }

 private:
  Host& host_;
  DirectReads::Snapshot snapshot_;
  CallMetrics::Call call_;
};

}  // namespace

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

std::shared_ptr<DirectSnapshot> Store::Impl::try_snapshot() {
  if (is_sampled()) return nullptr;
  return std::make_shared<HostSnapshot>(*host, who, begin_call(Request(Txn())));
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
