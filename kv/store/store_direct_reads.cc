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
  explicit HostSnapshot(const Store::Impl& store)
      : store_(store),
        snapshot_(store.host->direct_reads(), store.who),
        call_(store.begin_call(Request(Txn()))) {}

  std::optional<std::vector<TxnOpResult>> read(const std::vector<TxnOp>& reads) override {
    if (!is_within_limits(reads)) return std::nullopt;
    auto results = store_.host->read_directly([&] { return snapshot_.read(reads); });
    if (results) std::exchange(call_, {}).end();
    return results;
  }
  bool met_changes() const override { return snapshot_.met_changes(); }
  std::optional<Revision> revision() const override { return snapshot_.revision(); }
  std::shared_ptr<DirectSnapshot> newer() const override {
    auto later = std::make_shared<HostSnapshot>(store_);
    later->snapshot_.confirm(snapshot_.confirmed());
    return later;
  }

 private:
  [[nodiscard]] bool is_within_limits(const std::vector<TxnOp>& reads) const {
    std::size_t bytes = 0;
    for (const TxnOp& one : reads) bytes += one.key.size() + one.start.size() + one.end.size();
    const Options& limits = store_.host->options();
    return reads.size() <= limits.batch_operations_max && bytes <= limits.batch_bytes_max;
  }

  bool plan_read_index(const std::vector<TxnOp>& reads) override {
    if (!is_within_limits(reads)) return false;
    plan_ = store_.host->read_directly([&] { return snapshot_.plan(reads); });
    return plan_.has_value();
  }
  void await_read_index(std::chrono::microseconds time, Callback<bool> done) const override {
    const raft::GroupId group = plan_.value_or(DirectReads::GetPlan()).group;
    store_.begin_read<bool>(std::move(done), [=](Node& node, Callback<bool> answer) {
      node.await_read_index(group, time, std::move(answer));
    });
  }
  void note_read_index() override { snapshot_.confirm(plan_); }

  const Store::Impl& store_;
  DirectReads::Snapshot snapshot_;
  std::optional<DirectReads::GetPlan> plan_;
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
  return std::make_shared<HostSnapshot>(*this);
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
