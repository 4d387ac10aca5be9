// These workloads are programs that embed the store: they call through KeyValue, and cancel some
// calls. A program outlives the crashes of its node, as that of a Client does. Each call must end
// once, within 250 ms of its cancellation, and run none of the program's functions afterwards.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "cairn/kv/key_value.h"
#include "kv/sim/workloads/spanning.h"

namespace cairn::sim {
struct DriverStage;
}

namespace cairn::kv::sim {

class LibraryWorkload : public SpanningWorkload {
 public:
  ~LibraryWorkload() override;

 protected:
  struct OpenCall {
    CallPtr<bool> judged = std::make_shared<Call<bool>>();  // what Workload::await() sees of it
    Span span{};                                            // set when it ends
    std::stop_source stop{};
    std::optional<Time> cancelled_at{};
    /// The deadline of a transaction whose conflicts have left it little time for its last attempt.
    std::optional<Time> tight_deadline{};
  };
  using OpenCallPtr = std::shared_ptr<OpenCall>;

  LibraryWorkload(Scene& scene, const char* oracle, const std::string& folder, std::size_t actors,
                  std::initializer_list<const char*> probes);

  /// Like act(), once the cluster has reached the feature level for all calls.
  virtual void use_library(Actor& actor) = 0;

  /// Returns the handle of the actor's node.
  [[nodiscard]] KeyValue& store(const Actor& actor);
  /// Announces a call to the oracles. `refusals` are as in Workload::await().
  [[nodiscard]] OpenCallPtr open_call(Actor& actor, const char* what,
                                      std::vector<Errc> refusals = {});
  /// Returns the call's stop token, and sometimes arranges for its stop.
  [[nodiscard]] std::stop_token maybe_cancel(Actor& actor, const OpenCallPtr& call);
  /// Returns the call's callback, which judges how it has ended and then calls `then`.
  template <class T>
  [[nodiscard]] Callback<T> ending(const OpenCallPtr& call,
                                   std::function<void(const Span&, Result<T>&)> then) {
    return [this, alive = std::weak_ptr(alive_), call, then = std::move(then)](Result<T> result) {
      if (!alive.expired() && end_call(*call, result ? Result<bool>(true) : result.error()))
        then(call->span, result);
    };
  }
  /// Like ending(), for a call without a stop token. It is sometimes cancelled as Asio's calls are.
  template <class T>
  [[nodiscard]] Callback<T> cancellable(Actor& actor, const OpenCallPtr& call, Committed committed,
                                        std::function<void(const Span&, Result<T>&)> then) {
    return store(actor).cancellable(maybe_cancel(actor, call), committed,
                                    ending<T>(call, std::move(then)));
  }
  /// Fails the run if the call, which has just run a function of the program, has failed before.
  void note_callback(const OpenCall& call);

 private:
  void act(Actor& actor) final;
  [[nodiscard]] bool end_call(OpenCall& call, Result<bool> outcome);

  const std::shared_ptr<cairn::sim::DriverStage> stage_;
  /// A failed run leaves locks and watches behind, which answer their calls as the world ends.
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>();
  std::map<NodeId, KeyValue> stores_;
};

}  // namespace cairn::kv::sim
