// Clients write large batches of puts, which a single-node cluster acknowledges before applying. An
// acknowledged batch must be in the log with its revision and all its keys, and later reads must
// see it. Meanwhile a quota that refuses the batches is repeatedly set and removed.
#include <cstddef>
#include <string>

#include "kv/sim/workloads/call_scope.h"
#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

namespace {

class BulkWorkload final : public Workload {
 public:
  explicit BulkWorkload(Scene& scene)
      : Workload(scene, "BULK", "bulk", 3,
                 {"bulk-batches", "bulk-answered-before-apply", "bulk-read-before-apply",
                  "bulk-refused-by-quota"}) {}

 private:
  static constexpr int kKeysOfBatch = 64;
  static constexpr std::size_t kLargeBytes = 16u << 10;

  [[nodiscard]] bool needs_former_owners() const override { return false; }

  void act(Actor& actor) override {
    if (actor.number != 0) return load(actor, pick_area(actor));
    KeyArea& area = areas().front();
    QuotaRequest quota{
        .action = QuotaRequest::Action::kRemove, .prefix = area.prefix, .timeout = plan().timeout};
    if (!scene().healed_at && chance(actor.random, 200)) {
      quota.action = QuotaRequest::Action::kSet;
      quota.keys_max = 1;
    }
    await(actor, "quota", and_other_groups(area), world().request(actor.at, quota),
          [this, &actor](const Span&, const Result<Quotas>&) { rest(actor); });
  }

  /// Writes a batch. It has one new key, so that a quota refuses it. Some batches are too large to
  /// be applied on the event loop, so that reads can arrive before they are applied.
  void load(Actor& actor, KeyArea& area) {
    const std::string value = new_value();
    WriteBatch batch;
    for (int i = 0; i < kKeysOfBatch; ++i) batch.put(area.prefix + std::to_string(i), value);
    const std::string key = area.prefix + value;
    batch.put(key, value + std::string(chance(actor.random, 300) ? kLargeBytes : 0, '.'));
    const auto then = [=, this, &actor, &area](const Span& span, const Result<BatchResult>& done) {
      if (refused_with(done, Errc::kQuotaExceeded)) reached("bulk-refused-by-quota");
      if (!done) return rest(actor);
      worked(area);
      reached("bulk-batches");
      if (is_unapplied(span, done->revision)) reached("bulk-answered-before-apply");
      expect(span, [revision = done->revision](const Model& model) -> std::string {
        const raft::Index index = model.index_of(revision);
        const bool is_whole = index != 0 && model.changes_at(index).size() == kKeysOfBatch + 1;
        return is_whole ? "" : "was answered with a revision that has not put its keys";
      });
      if (chance(actor.random, 200)) return read_back(actor, area, span, key, done->revision);
      chance(actor.random, 300) && !stopped() ? load(actor, area) : rest(actor);
    };
    await(actor, "batch", area, world().write(actor.at, batch, {.timeout = plan().timeout}), then,
          {Errc::kQuotaExceeded});
  }

  /// Reads a written key. A lone node must show its answered writes even to an eventual read,
  /// unless it has failed.
  void read_back(Actor& actor, KeyArea& area, const Span& written, const std::string& key,
                 Revision revision) {
    if (is_unapplied(written, revision)) reached("bulk-read-before-apply");
    const bool eventual = chance(actor.random, 500) && world().nodes() == 1 && world().all_ready();
    const ReadOptions options{
        .consistency = eventual ? Consistency::kEventual : Consistency::kLinearizable,
        .timeout = plan().timeout};
    await(actor, "get", area, world().get(actor.at, key, options),
          [=, this, &actor](const Span& span, const Result<ReadResult>& read) {
            rest(actor);
            if (!read || (eventual && !world().all_ready())) return;
            if (!read->item || read->item->mod_revision != revision)
              fail(span, "misses a batch that was answered before it began");
          });
  }

  [[nodiscard]] bool is_unapplied(const Span& span, Revision revision) {
    if (!world().running(span.node)) return false;
    const Engine* const engine = world().node(span.node).engine();
    return engine != nullptr && engine->revision(span.group) < revision;
  }
};

}  // namespace

std::unique_ptr<Workload> make_bulk_workload(Scene& scene) {
  return std::make_unique<BulkWorkload>(scene);
}

}  // namespace cairn::kv::sim
