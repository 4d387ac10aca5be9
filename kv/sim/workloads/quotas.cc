// Clients that fill and empty a prefix with a quota. Its keys are in all partitions, which must
// keep redistributing their shares of the quota. Their total number of keys must never exceed it.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "kv/sim/workloads/call_scope.h"
#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

namespace {

class QuotaWorkload final : public Workload {
 public:
  explicit QuotaWorkload(Scene& scene)
      : Workload(scene, "QUOTA", "quota", 2, {"quota-writes", "quota-refusals"}) {
    use_only({"quota/"});
  }

 private:
  static constexpr int kKeysMax = 3;

  void act(Actor& actor) override {
    KeyArea& area = areas().front();
    if (!in_force_) return actor.number == 0 ? set_quota(actor, area) : rest(actor);
    const std::string key = pick_key(actor, area);
    const bool puts = chance(actor.random, 650);
    const Txn txn{.then = {puts ? TxnOp::put(key, new_value()) : TxnOp::remove(key)},
                  .timeout = plan().timeout};
    const auto then = [this, &actor, &area, puts](const Span& span,
                                                  const Result<TxnResult>& result) {
      rest(actor);
      if (result && puts) reached("quota-writes");
      if (result && puts) worked(area);
      if (!refused_with(result, Errc::kQuotaExceeded)) return;
      reached("quota-refusals");
      if (!puts) fail(span, "a delete is refused");
    };
    await(actor, "write under a quota", only_keys(area, {key}), world().request(actor.at, txn),
          then, {Errc::kQuotaExceeded});
  }

  void set_quota(Actor& actor, KeyArea& area) {
    const QuotaRequest quota{.action = QuotaRequest::Action::kSet,
                             .prefix = area.prefix,
                             .keys_max = kKeysMax,
                             .timeout = plan().timeout};
    await(actor, "quota", area, world().request(actor.at, quota),
          [this, &actor](const Span&, const Result<Quotas>& set) {
            in_force_ = set.has_value();
            rest(actor);
          });
  }

  void judge_together(const Models& models) override {
    std::vector<std::pair<Time, int>> growth;
    for (const auto& [group, model] : models)
      for (raft::Index index = 1; index <= model.last(); ++index)
        for (const Model::Change& change : model.changes_at(index))
          if (change.key.starts_with(areas().front().prefix))
            growth.emplace_back(committed_at(group, index),
                                int{change.after.has_value()} - int{change.before.has_value()});
    std::ranges::stable_sort(growth, {}, &std::pair<Time, int>::first);
    int keys = 0;
    for (const auto& [when, by] : growth)
      if ((keys += by) > kKeysMax)
        return fail("the prefix has " + std::to_string(keys) + " keys at " + in_ms(when));
  }

  bool in_force_ = false;
};

}  // namespace

std::unique_ptr<Workload> make_quota_workload(Scene& scene) {
  return std::make_unique<QuotaWorkload>(scene);
}

}  // namespace cairn::kv::sim
