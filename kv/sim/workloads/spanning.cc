#include "kv/sim/workloads/spanning.h"

#include <algorithm>

#include "kv/sim/workloads/witness.h"

namespace cairn::kv::sim {

SpanningWorkload::SpanningWorkload(Scene& scene, const char* oracle, const std::string& folder,
                                   std::size_t actors, std::initializer_list<const char*> probes)
    : Workload(scene, oracle, folder, actors, probes) {
  use_only({folder + "/"});
}

bool SpanningWorkload::excuses(const Span& span, const Error& error) const {
  return (!plan().calm && error.code == Errc::kTxnConflict) || Workload::excuses(span, error);
}

template <class T>
void SpanningWorkload::await_puts(Actor& actor, const char* what, const CallPtr<T>& call,
                                  std::vector<std::string> keys, bool spans_all) {
  const auto then = [this, &actor, keys = std::move(keys), spans_all](const Span& span,
                                                                      const Result<T>& result) {
    rest(actor);
    if (!result) return;
    if (spans_all) note_spanned();
    area().answered.emplace_back(span.end, result->revision);
    for (const std::string& key : keys)
      newest_puts_[key] = std::max(newest_puts_[key], result->revision);
  };
  await(actor, what, area(), call, then);
}

void SpanningWorkload::write_anywhere(Actor& actor) {
  const std::uint64_t way = actor.random.between(1, 20);
  const std::string key = pick_key(actor, area());
  const std::string other = pick_key(actor, area());
  const std::string value = new_value();
  WriteOptions options{.timeout = plan().timeout};
  if (way <= 2) return await_puts(actor, "remove", world().remove(actor.at, key, options), {});
  if (way <= 7) {
    WriteBatch batch;
    batch.put(key, value);
    way == 3 ? batch.remove(other) : batch.put(other, new_value());
    return await_puts(actor, "batch", world().write(actor.at, batch, options), {key});
  }
  if (way <= 14) {
    const std::string first = area().prefix + "t" + std::to_string(way % 3);
    Txn txn{.then = {TxnOp::put(first, value)}, .timeout = plan().timeout};
    if (way <= 9) {
      txn.then.push_back(TxnOp::remove_prefix(area().prefix + "x/"));
      return await_puts(actor, "txn", world().request(actor.at, txn), {first}, true);
    }
    txn.then.push_back(TxnOp::put(key, new_value()));
    if (other != key) txn.then.push_back(TxnOp::put(other, new_value()));
    return await_puts(actor, "txn", world().request(actor.at, txn), {first, key, other});
  }
  if (way == 15) options.ttl = kTtlMin;
  await_puts(actor, "put", world().put(actor.at, key, value, options), {key});
}

void SpanningWorkload::span_all_partitions(Actor& actor) {
  const Txn txn{.then = {TxnOp::list(area().prefix)}, .timeout = plan().timeout};
  await(actor, "txn", area(), world().request(actor.at, txn),
        [this, &actor](const Span&, const Result<TxnResult>& result) {
          if (result) note_spanned();
          rest(actor);
        });
}

void SpanningWorkload::expect_of_cluster(const Span& span, ClusterCheck check) {
  cluster_checks_.emplace_back(span, std::move(check));
}

void SpanningWorkload::judge_together(const Models& models) {
  const ClusterModel model(models, scene().ledger, area().prefix, area().answered);
  for (const std::string& failure : model.failures()) world().fail("COMMIT: " + failure);
  if (!model.failures().empty()) return;
  for (const auto& [span, check] : cluster_checks_)
    if (const std::string wrong = check(model); !wrong.empty()) fail(span, wrong);
  judge_cluster(model);
}

std::string SpanningWorkload::check_state(const ClusterModel& model, const KeyRange& range,
                                          Revision revision, std::span<const Item> seen) {
  const std::string at = "at revision " + std::to_string(revision) + " ";
  std::map<std::string, std::optional<Item>> shown;
  for (const auto& [key, versions] : model.keys())
    if (range.contains(key)) shown[key] = std::nullopt;
  for (const Item& item : seen) {
    if (!range.contains(item.key)) return at + "shows " + item.key + ", which is out of its range";
    shown[item.key] = item;
  }
  for (const auto& [key, item] : shown) {
    const ClusterModel::Change* const last = model.last_change(key, revision);
    const std::string wrong = check_item(item, model.at(key, revision));
    if (wrong.empty()) continue;
    return at + wrong + (last != nullptr ? ", after " + last->text() : "");
  }
  return {};
}

std::string SpanningWorkload::check_present(const ClusterModel& model, const Span& span,
                                            const KeyRange& range, Revision revision) {
  const ClusterModel::Change* const owed = model.newest_answered({range}, span.begin);
  if (owed == nullptr || owed->revision <= revision) return {};
  return "its revision " + std::to_string(revision) + " is below " + owed->text() +
         ", which was answered at " + in_ms(owed->answered_at);
}

}  // namespace cairn::kv::sim
