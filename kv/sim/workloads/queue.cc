// Workers that claim jobs. Some stall until their claim has expired, and some never come back.
// Every answer must match the model. Besides, no job may be lost or finished twice, and no two
// claims of one job may be valid at once.
#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {
namespace {

class QueueWorkload final : public Workload {
 public:
  explicit QueueWorkload(Scene& scene)
      : Workload(scene, "QUEUE", "queue", 4,
                 {"queue-claimed", "queue-claimed-again", "queue-claim-replayed", "queue-extended",
                  "queue-finished", "queue-receipt-refused"}) {}

 private:
  static constexpr int kTries = 3;

  /// What the workers were told about one job.
  struct Job {
    std::vector<Revision> receipts{};
    int finished = 0;
    bool may_be_finished = false;
  };
  /// A job that a worker believes to hold.
  struct Held {
    KeyArea& area;
    Item job;
    Revision receipt = 0;
  };
  using Answered = std::function<void(const Span&, const Result<TxnResult>&)>;

  [[nodiscard]] bool needs_former_owners() const override { return false; }

  static std::string claim_of(const KeyArea& area, const std::string& job) {
    return area.prefix + "claims/" + job.substr(job.rfind('/') + 1);
  }

  static TxnOp any_claim(Actor& actor, const KeyArea& area) {
    const auto limit = static_cast<std::uint32_t>(actor.random.between(1, 2));
    return TxnOp::claim(area.prefix + "jobs/", area.prefix + "claims/",
                        {.limit = limit, .ttl = kTtlMin});
  }

  void act(Actor& actor) override {
    KeyArea& area = pick_area(actor);
    if (chance(actor.random, 350)) return produce(actor, area);
    send(actor, area, {.then = {any_claim(actor, area)}},
         [this, &actor, &area](const Span& span, const Result<TxnResult>& result) {
           take_up(actor, area, span, result);
         });
  }

  void produce(Actor& actor, KeyArea& area) {
    const std::string value = new_value();
    const std::string key = area.prefix + "jobs/" + value;
    send(actor, area, {.then = {TxnOp::put(key, value)}},
         [this, &actor, key](const Span& span, const Result<TxnResult>& result) {
           rest(actor);
           if (!result) return;
           expect(span, [this, key](const Model& model) {
             const bool is_lost = !model.at(key, model.last()) && !jobs_[key].may_be_finished;
             return is_lost ? "the job " + key + " is lost" : "";
           });
         });
  }

  /// Sends a transaction, and sends it again under its idempotency key if the answer is lost.
  void send(Actor& actor, KeyArea& area, Txn txn, Answered done, int tries = 1,
            std::optional<Span> first = {}) {
    if (tries == 1 && chance(actor.random, 600)) txn.idempotency_key = new_value();
    txn.timeout = plan().timeout;
    const auto then = [=, this, &actor, &area](const Span& last, const Result<TxnResult>& result) {
      const Span span = last.since(first.value_or(last));
      if (result)
        expect(span, [txn, &area, span, seen = *result](const Model& model) {
          return check_txn(txn, area, span, seen, model);
        });
      // A member that stays dead keeps the cluster below the feature level of claims.
      if (!result && result.error().code == Errc::kUpgradePending &&
          scene().nodes.size() < plan().nodes)
        worked(area);
      const bool again = result ? chance(actor.random, 100) : is_trouble(result.error());
      if (!again || txn.idempotency_key.empty() || tries == kTries) return done(span, result);
      pick_node(actor);
      send(actor, area, txn, done, tries + 1, span);
    };
    await(actor, "txn", area, world().request(actor.at, txn), then);
  }

  /// Works on the first job that the transaction's last operation has claimed, and drops the rest.
  void take_up(Actor& actor, KeyArea& area, const Span& span, const Result<TxnResult>& result) {
    if (!result || !result->succeeded || result->results.back().items.empty()) return rest(actor);
    if (result->replayed) reached("queue-claim-replayed");
    for (const Item& job : result->results.back().items)
      note_claim({area, job, result->revision}, span);
    const Held held{area, result->results.back().items.front(), result->revision};
    const std::uint64_t fate = actor.random.between(1, 10);
    if (fate == 1) return rest(actor);
    after(between(actor.random, Time(0), fate == 2 ? Time(2 * kTtlMin) : Time(50'000)),
          [this, &actor, held, fate] { fate == 3 ? extend(actor, held) : finish(actor, held); });
  }

  void note_claim(const Held& held, const Span& span) {
    std::vector<Revision>& receipts = jobs_[held.job.key].receipts;
    reached(receipts.empty() ? "queue-claimed" : "queue-claimed-again");
    for (const Revision other : receipts)
      expect(span, [other, held](const Model& model) {
        const auto [first, second] = std::minmax(other, held.receipt);
        const auto is_between = [&](raft::Index removal) {
          return model.index_of(first) < removal && removal < model.index_of(second);
        };
        const auto removals = model.removals_of(claim_of(held.area, held.job.key));
        return std::ranges::any_of(removals, is_between) ? "" : held.job.key + " is claimed twice";
      });
    receipts.push_back(held.receipt);
  }

  static Compare still_holds(const Held& held) {
    return {.key = claim_of(held.area, held.job.key),
            .field = Compare::Field::kCreateRevision,
            .number = held.receipt};
  }

  void extend(Actor& actor, const Held& held) {
    TxnOp longer = TxnOp::put(claim_of(held.area, held.job.key), new_value());
    longer.ttl = kTtlMin;
    send(actor, held.area, {.conditions = {still_holds(held)}, .then = {longer}},
         [this, &actor, held](const Span&, const Result<TxnResult>& result) {
           if (result && result->succeeded) reached("queue-extended");
           finish(actor, held);
         });
  }

  /// Removes the job and its claim, and sometimes claims the next job with the same transaction.
  void finish(Actor& actor, const Held& held) {
    const std::string& key = held.job.key;
    Txn txn{.conditions = {still_holds(held), Compare::revision_is(key, held.job.mod_revision)},
            .then = {TxnOp::remove(key), TxnOp::remove(claim_of(held.area, key))}};
    if (!stopped() && chance(actor.random, 400)) txn.then.push_back(any_claim(actor, held.area));
    send(actor, held.area, txn,
         [this, &actor, held](const Span& span, const Result<TxnResult>& result) {
           Job& job = jobs_[held.job.key];
           job.may_be_finished = job.may_be_finished || !result || result->succeeded;
           if (result) reached(result->succeeded ? "queue-finished" : "queue-receipt-refused");
           if (result && result->succeeded) worked(held.area);
           if (result && result->succeeded && ++job.finished > 1)
             fail(span, held.job.key + " is finished twice");
           take_up(actor, held.area, span, result);
         });
  }

  std::map<std::string, Job> jobs_;
};

}  // namespace

std::unique_ptr<Workload> make_queue_workload(Scene& scene) {
  return std::make_unique<QueueWorkload>(scene);
}

}  // namespace cairn::kv::sim
