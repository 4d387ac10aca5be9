// Calls of a world's clients: each is answered exactly once, or its node ended.

#include <utility>

#include "kv/sim/world/life.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

template <class T>
struct World::PendingCall final : World::Pending {
  PendingCall(World& w, LifeId l, std::uint64_t n, CallPtr<T> c)
      : Pending(w, l, n), call(std::move(c)) {}

  void finish(Result<T> answer) {
    if (done) return world.fail("a call was answered twice");
    done = true;
    if (Life* alive = world.alive(life)) alive->pending.erase(number);
    call->answered = world.now();
    call->answer.emplace(std::move(answer));
    if (!call->then) return;
    // An event of its own: the caller may crash nodes, and none is on the stack then.
    world.queue_.at(world.now(), 0, "answer", [call = call] {
      const auto then = std::exchange(call->then, nullptr);
      then(*call);
    });
  }

  void lost() override {
    if (!done) finish(Error(Errc::kOutcomeUnknown, "the node ended", Committed::kUnknown));
  }

  CallPtr<T> call;
};

template <class T>
CallPtr<T> World::call(NodeId at, std::function<void(Node&, Callback<T>)> begin) {
  auto call = std::make_shared<Call<T>>();
  call->at = at;
  call->invoked = now();
  Life* life = members_.at(at).life.get();
  auto pending = std::make_shared<PendingCall<T>>(*this, life ? life->id : 0, ++last_call_, call);
  if (!life) {
    queue_.at(now() + Time(1), 0, "refuse", [pending] {
      pending->finish(Error(Errc::kShuttingDown, "the node does not run", Committed::kNo));
    });
    return call;
  }
  life->pending[pending->number] = pending;

  /// Dies with the last copy of the callback: by then the call has its answer, or its node is gone.
  struct Guard {
    std::shared_ptr<PendingCall<T>> pending;
    ~Guard() {
      const Life* alive = pending->world.alive(pending->life);
      if (!pending->done && alive && !alive->memory.ran_out) {
        pending->world.fail("a call was never answered");
      }
    }
  };
  life->home.post([pending, begin = std::move(begin), node = life->node.get()] {
    pending->begun = true;
    auto guard = std::make_shared<Guard>();
    guard->pending = pending;
    begin(*node, [guard](Result<T> answer) { guard->pending->finish(std::move(answer)); });
  });
  return call;
}

template CallPtr<bool> World::call(NodeId, std::function<void(Node&, Callback<bool>)>);
template CallPtr<MemberPlan> World::call(NodeId, std::function<void(Node&, Callback<MemberPlan>)>);
template CallPtr<ClusterView> World::call(NodeId,
                                          std::function<void(Node&, Callback<ClusterView>)>);
template CallPtr<StateReport> World::call(NodeId,
                                          std::function<void(Node&, Callback<StateReport>)>);
template CallPtr<std::uint64_t> World::call(NodeId,
                                            std::function<void(Node&, Callback<std::uint64_t>)>);

bool World::posts_next() const {
  return options_.posts_every != 0 && (last_call_ + 1) % options_.posts_every == 0;
}

CallPtr<PutResult> World::put(NodeId at, std::string key, std::string value, WriteOptions options,
                              Caller who) {
  return call<PutResult>(at, [=, posts = posts_next()](Node& node, Callback<PutResult> done) {
    begin_write<&Node::put, &Node::put_directly>(node, posts, std::move(done), who, key, value,
                                                 options);
  });
}

CallPtr<RemoveResult> World::remove(NodeId at, std::string key, WriteOptions options, Caller who) {
  return call<RemoveResult>(at, [=, posts = posts_next()](Node& node, Callback<RemoveResult> done) {
    begin_write<&Node::remove, &Node::remove_directly>(node, posts, std::move(done), who, key,
                                                       options);
  });
}

CallPtr<BatchResult> World::write(NodeId at, WriteBatch batch, WriteOptions options, Caller who) {
  return call<BatchResult>(at, [=, posts = posts_next()](Node& node, Callback<BatchResult> done) {
    begin_write<&Node::write, &Node::write_directly>(node, posts, std::move(done), who, batch,
                                                     options);
  });
}

CallPtr<RemovePrefixResult> World::remove_prefix(NodeId at, std::string prefix,
                                                 RemovePrefixOptions options, Caller who) {
  return call<RemovePrefixResult>(at, [=](Node& node, Callback<RemovePrefixResult> done) {
    node.remove_prefix(prefix, options, std::move(done), who);
  });
}

CallPtr<ReadResult> World::get(NodeId at, std::string key, ReadOptions options, Caller who) {
  return call<ReadResult>(at, [=](Node& node, Callback<ReadResult> done) {
    node.get(key, options, std::move(done), who);
  });
}

CallPtr<ScanResult> World::scan(NodeId at, ScanOptions options, Caller who) {
  return call<ScanResult>(
      at, [=](Node& node, Callback<ScanResult> done) { node.scan(options, std::move(done), who); });
}

template CallPtr<Answer> World::call(NodeId, std::function<void(Node&, Callback<Answer>)>);
template CallPtr<ScanResult> World::call(NodeId, std::function<void(Node&, Callback<ScanResult>)>);

// For backups, which tests read by their handles.
template CallPtr<std::optional<std::string>> World::call(
    NodeId, std::function<void(Node&, Callback<std::optional<std::string>>)>);

}  // namespace cairn::kv::sim
