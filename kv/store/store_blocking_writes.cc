// The blocking writes of a Store. They take so little time and stack that they may run on the
// caller's thread, as direct writes if the node can make them so.
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "kv/command/requests/traits.h"
#include "kv/node/replica/routing/request_trace.h"
#include "kv/store/host/store_impl.h"

namespace cairn::kv {
namespace {

/// One blocking write, on its caller's stack.
template <class T>
class BlockingWrite {
 public:
  /// `what` is a CallMetrics::Kind or a Request.
  BlockingWrite(const Store::Impl& store, const auto& what,
                Committed if_dropped = Committed::kUnknown)
      : store_(store), call_(store.begin_call(what)), if_dropped_(if_dropped), who_(store.who) {
    who_.terms.blocks_thread = true;
  }

  /// Calls the Node's method `Directly` if this thread can borrow the loop's turn. Otherwise it
  /// leaves the write to the thread that has the turn, whose processor has the node in its cache.
  template <auto Directly, auto Posted, class... Arguments>
  Result<T> run(Arguments... arguments) {
    if (auto refused = store_.refuse_waiting()) return std::move(*refused);
    Host& host = *store_.host;
    std::optional<Result<T>> result;
    const auto write = [&] {
      const Later<T> later = [this] { return callback_of_begun_write(); };
      result = (host.node().*Directly)(std::move(arguments)..., later, std::move(who_));
    };
    if (!host.try_own_write(std::ref(write))) {
      auto queued = [&host, who = std::move(who_), ... kept = std::move(arguments)](
                        Node& node, Callback<T> done) mutable {
        if (!host.queued_write_goes_directly())
          return (node.*Posted)(std::move(kept)..., std::move(done), std::move(who));
        const Later<T> later = [&done] { return std::exchange(done, nullptr); };
        if (Direct<T> answer = (node.*Directly)(std::move(kept)..., later, std::move(who)))
          done(std::move(*answer));
      };
      host.post_plain_call(store_.task_of(answer_at_latch(), std::move(queued)));
    }
    if (latch_) return store_.wait_at(*latch_);
    // Without a result, an exception has ended the write, and stops the store.
    if (!result) result = dropped_by_stop(if_dropped_);
    call_.end(failure_in(*result));
    if (!*result) return in_programs_terms(host, std::move(*result).error());
    return std::move(*result);
  }

 private:
  std::shared_ptr<OneAnswer<T>> answer_at_latch() {
    auto answer = std::make_shared<OneAnswer<T>>(
        [this](Result<T>&& result) { latch_->set(std::move(result)); }, if_dropped_,
        store_.host.get(), true);
    latch_.emplace();
    answer->count_as(call_);
    return answer;
  }

  Callback<T> callback_of_begun_write() {
    std::shared_ptr<OneAnswer<T>> answer = answer_at_latch();
    answer->begin();
    return [answer = std::move(answer)](Result<T>&& result) { answer->give(std::move(result)); };
  }

  const Store::Impl& store_;
  const CallMetrics::Call call_;
  const Committed if_dropped_;
  Caller who_;
  std::optional<Latch<Result<T>>> latch_;  // only for a write that waits
};

}  // namespace

std::optional<Result<PutResult>> Store::Impl::try_put(std::string_view key, std::string_view value,
                                                      WriteOptions& options) {
  return BlockingWrite<PutResult>(*this, CallMetrics::Kind::kPut)
      .run<&Node::put_directly, &Node::put>(std::string(key), std::string(value),
                                            std::move(options));
}

std::optional<Result<RemoveResult>> Store::Impl::try_remove(std::string_view key,
                                                            WriteOptions& options) {
  return BlockingWrite<RemoveResult>(*this, CallMetrics::Kind::kRemove)
      .run<&Node::remove_directly, &Node::remove>(std::string(key), std::move(options));
}

std::optional<Result<BatchResult>> Store::Impl::try_write(const WriteBatch& batch,
                                                          WriteOptions& options) {
  return BlockingWrite<BatchResult>(*this, CallMetrics::Kind::kWrite)
      .run<&Node::write_directly, &Node::write>(batch, std::move(options));
}

std::optional<Result<Reply>> Store::Impl::try_request(Request& request) {
  if (!std::holds_alternative<Txn>(request)) return std::nullopt;
  BlockingWrite<Reply> txn(*this, request,
                           may_write(request) ? Committed::kUnknown : Committed::kNo);
  return txn.run<&Node::request_directly, &Node::request>(std::move(request));
}

}  // namespace cairn::kv
