#include "kv/sim/workloads/library.h"

#include "kv/sim/world/node_driver.h"

namespace cairn::kv::sim {

LibraryWorkload::LibraryWorkload(Scene& scene, const char* oracle, const std::string& folder,
                                 std::size_t actors, std::initializer_list<const char*> probes)
    : SpanningWorkload(scene, oracle, folder, actors, probes),
      stage_(std::make_shared<cairn::sim::DriverStage>(
          cairn::sim::DriverStage{&scene.world, scene.world.random(folder)})) {
  stage_->time_passes = 1;  // All of a workload runs in callbacks, so no destructor may wait.
  scene.probes.emplace("library-cancelled", 0);
}

LibraryWorkload::~LibraryWorkload() {
  stage_->world = nullptr;
}

void LibraryWorkload::act(Actor& actor) {
  has_spanned() ? use_library(actor) : span_all_partitions(actor);
}

KeyValue& LibraryWorkload::store(const Actor& actor) {
  if (!stores_.contains(actor.at))
    stores_.emplace(actor.at, std::make_shared<cairn::sim::NodeDriver>(stage_, actor.at));
  return stores_.at(actor.at);
}

LibraryWorkload::OpenCallPtr LibraryWorkload::open_call(Actor& actor, const char* what,
                                                        std::vector<Errc> refusals) {
  auto call = std::make_shared<OpenCall>();
  refusals.push_back(Errc::kCancelled);
  const auto keep_span = [&kept = call->span](const Span& span, const auto&) { kept = span; };
  await(actor, what, area(), call->judged, keep_span, std::move(refusals));
  return call;
}

std::stop_token LibraryWorkload::maybe_cancel(Actor& actor, const OpenCallPtr& call) {
  if (chance(actor.random, 300)) {
    const Time latest(100 << actor.random.between(0, 13));
    after(between(actor.random, Time(0), latest), [this, call] {
      call->cancelled_at = world().now();
      call->stop.request_stop();
    });
  }
  return call->stop.get_token();
}

bool LibraryWorkload::end_call(OpenCall& call, Result<bool> outcome) {
  if (call.judged->done()) {
    fail(call.span, "has ended twice");
    return false;
  }
  const bool is_cancelled = refused_with(outcome, Errc::kCancelled);
  // A call that an undecided transaction holds up may end shortly before its deadline: a commit
  // across partitions begins no attempt that would end too late, and a read stops waiting.
  const bool is_undecided = !outcome && outcome.error().reason == ErrorReason::kUndecided;
  const Time ahead = std::chrono::milliseconds{is_undecided ? 100 : 0};
  if (call.tight_deadline && world().now() + ahead >= *call.tight_deadline &&
      (refused_with(outcome, Errc::kTimeout) || refused_with(outcome, Errc::kNoLeader) ||
       refused_with(outcome, Errc::kOutcomeUnknown)))
    outcome = Error(Errc::kTxnConflict, outcome.error().detail, outcome.error().committed);
  call.judged->answer.emplace(std::move(outcome));
  call.judged->then(*call.judged);
  if (is_cancelled) reached("library-cancelled");
  if (is_cancelled && !call.cancelled_at) fail(call.span, "says that it was cancelled");
  if (call.cancelled_at && world().now() > *call.cancelled_at + std::chrono::milliseconds{250})
    fail(call.span, "was cancelled at " + in_ms(*call.cancelled_at));
  return true;
}

void LibraryWorkload::note_callback(const OpenCall& call) {
  if (call.judged->done() && !call.judged->ok())
    fail(call.span, "has failed, and runs a function at " + in_ms(world().now()));
}

}  // namespace cairn::kv::sim
