#include "cairn/kv/store.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "cairn/kv/stoppable_calls.h"
#include "kv/command/requests/traits.h"
#include "kv/command/types/stopped.h"
#include "kv/key_value/waiting.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/store/host/store_impl.h"

namespace cairn::kv {

namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr milliseconds kLookAgain{2};
constexpr milliseconds kWaitLongest = std::chrono::years{100};

/// Polls the node on an event loop timer until it is ready or the timeout expires.
class ReadyWait : public std::enable_shared_from_this<ReadyWait> {
 public:
  ReadyWait(Host& host, milliseconds timeout, Callback<void> done, std::stop_token stop = {})
      : host_(host),
        deadline_(host.loop().monotonic() + std::clamp(timeout, {}, kWaitLongest)),
        done_(std::move(done)),
        stop_(std::move(stop)) {}

  void look() {
    if (stop_.stop_requested()) return done_(calls::cancelled());
    if (host_.stopped()) return done_(stopped_for_good("the store is stopping"));
    if (host_.node().has_left()) return done_(removed_for_good());
    const std::vector<std::string> reasons = host_.node().not_ready_reasons();
    if (reasons.empty()) return done_({});
    const microseconds left = deadline_ - host_.loop().monotonic();
    if (left <= microseconds{0})
      return done_(Error(Errc::kTimeout, host_.in_programs_terms("not ready: " + joined(reasons))));
    host_.loop().call_after(std::min<microseconds>(left, kLookAgain),
                            [self = shared_from_this()] { self->look(); });
  }

 private:
  static std::string joined(const std::vector<std::string>& reasons) {
    constexpr std::size_t kTold = 8;
    std::string all;
    for (std::size_t i = 0; i < std::min(kTold, reasons.size()); ++i) {
      all += (i == 0 ? "" : "; ") + reasons[i];
    }
    if (reasons.size() > kTold) all += "; and " + std::to_string(reasons.size() - kTold) + " more";
    return all;
  }

  Host& host_;
  microseconds deadline_;
  Callback<void> done_;
  std::stop_token stop_;
};

std::vector<std::string> lines_for_program(const Host& host, std::vector<std::string> lines) {
  for (std::string& line : lines) line = host.in_programs_terms(std::move(line));
  return lines;
}

bool is_plain_keep_alive(const LeaseRequest& request) {
  return request.action == LeaseRequest::Action::kKeepAlive && !request.timeout.over() &&
         milliseconds(request.timeout).count() == 0 && !request.explain &&
         request.idempotency_key.empty() && request.ttl.count() == 0;
}

}  // namespace

// --- moving and ending -------------------------------------------------------------------------

Store::Store(std::shared_ptr<Impl> impl) : KeyValue(impl), impl_(std::move(impl)) {}

Store::Store(Store&& other) noexcept : Store(other.impl_) {
  owned_ = std::move(other.owned_);
}

Store::~Store() {
  if (owned_) owned_->close();
}

Store& Store::operator=(Store&& other) noexcept {
  if (owned_ && owned_->host != other.impl_->host) std::exchange(owned_, nullptr)->close();
  KeyValue::operator=(other);
  impl_ = other.impl_;
  if (!owned_) owned_.swap(other.owned_);
  return *this;
}

void Store::stop() {
  if (owned_ && !owned_->host->left_behind()) owned_->stop();
}

void Store::Impl::stop() const {
  // Copy the pointers, because a callback may destroy the Store during this call.
  const std::shared_ptr<Host> stopping = host;
  const std::shared_ptr<StopTasks> tasks = stop_tasks;
  if (auto run_tasks = tasks->begin()) stopping->loop().post(std::move(run_tasks));
  // Do not wait on the loop's own thread. The tasks still run first, and the node drains them.
  if (!stopping->loop().on_loop_thread()) tasks->await_end();
  stopping->stop();
}

Store Store::as(Credentials credentials) const {
  Caller guest{.kind = Caller::Kind::kGuest,
               .login = std::make_shared<Login>(std::move(credentials)),
               .trace = impl_->who.trace};
  return Store(std::make_shared<Impl>(*impl_, std::move(guest)));
}

Store Store::traced(const TraceParent& parent) const {
  return Store(std::static_pointer_cast<Impl>(impl_->traced(parent)));
}

Result<void> Store::permits(Permission permission) const {
  Result<void> verdict = stopped_for_good("the store has stopped");
  (void)impl_->look(false, [&](const Node& node) {
    const std::optional<Error> refused = node.permits(permission, impl_->who);
    verdict = refused ? Result<void>(*refused) : Result<void>();
    return true;
  });
  return verdict;
}

const Options& Store::options() const {
  return impl_->host->options();
}
std::uint64_t Store::node_id() const {
  return options().node_id;
}

Result<void> Store::Impl::wait_ready(milliseconds timeout) const {
  return wait<void>(Committed::kNo, [h = host.get(), timeout](Node&, Callback<void> done) {
    std::make_shared<ReadyWait>(*h, timeout, std::move(done))->look();
  });
}

Result<void> Store::wait_ready(milliseconds timeout) {
  return impl_->wait_ready(timeout);
}

void Store::async_wait_ready(milliseconds timeout, Callback<void> done) {
  detail::await_ready_or_stop(*this, timeout, {}, std::move(done));
}

void detail::await_ready_or_stop(Store& store, milliseconds timeout, const std::stop_token& stop,
                                 Callback<void> done) {
  StoreAccess::impl(store).async<void>(
      Committed::kNo, std::move(done),
      [h = &StoreAccess::host(store), timeout, stop](Node&, Callback<void> ready) {
        std::make_shared<ReadyWait>(*h, timeout, std::move(ready), stop)->look();
      });
}

Result<void> Store::flush() {
  return impl_->host->left_behind() ? forked_away() : impl_->host->flush();
}

// --- the primitives of KeyValue ----------------------------------------------------------------

namespace {

std::size_t waiting_bytes(const std::string& text) {
  return text.size();
}

template <class Part>
std::size_t waiting_bytes(const std::vector<Part>& parts) {
  std::size_t bytes = 0;
  for (const Part& part : parts) {
    bytes += sizeof part + part.key.size();
    if constexpr (requires { part.value; }) bytes += part.value.size();
  }
  return bytes;
}

std::size_t waiting_bytes(const WriteBatch& batch) {
  return waiting_bytes(batch.operations()) + waiting_bytes(batch.requirements());
}

std::size_t waiting_bytes(const Request& request) {
  return std::holds_alternative<Txn>(request) ? payload_bytes(request) : 0;
}

/// Options add nothing to the size of a queued call.
std::size_t waiting_bytes(const auto& /*options*/) {
  return 0;
}

/// Returns what calls `(node.*Method)(arguments..., done, who)` later. It takes the arguments.
template <auto Method, class T, class... Arguments>
auto node_call(const Store::Impl& store, std::size_t bytes, Arguments&... arguments) {
  Caller who = store.who;
  who.terms.blocks_thread = PlainCallScope::active();
  return [&waiting = store.host->waiting_calls(), bytes, who = std::move(who),
          ... kept = std::move(arguments)](Node& node, Callback<T> answer) mutable {
    if (bytes != 0) waiting.leave(bytes);
    (node.*Method)(std::move(kept)..., std::move(answer), std::move(who));
  };
}

/// Runs `(node.*Method)(arguments..., done, who)` on the loop, unless too many calls are queued.
/// Blocking calls and calls without a payload, such as a lock renewal, are exempt from that limit.
template <auto Method, class T, class... Arguments>
void call_node(const Store::Impl& store, CallMetrics::Call call, Committed if_dropped,
               Callback<T>& done, Arguments&... arguments) {
  const bool is_plain = PlainCallScope::active();
  const std::size_t bytes = is_plain || store.is_inner ? 0 : (waiting_bytes(arguments) + ...);
  if (bytes != 0 && !store.host->waiting_calls().admit(bytes)) {
    const auto refuse = [](Node&, const Callback<T>& answer) {
      answer(overloaded("too many calls wait for the store: wait for answers before making more"));
    };
    return store.async<T>(Committed::kNo, std::move(done), refuse, call);
  }
  store.async<T>(if_dropped, std::move(done), node_call<Method, T>(store, bytes, arguments...),
                 call);
}

}  // namespace

void Store::Impl::put(std::string&& key, std::string&& value, WriteOptions&& options,
                      Callback<PutResult>&& done) {
  call_node<&Node::put>(*this, begin_call(CallMetrics::Kind::kPut), Committed::kUnknown, done, key,
                        value, options);
}

void Store::Impl::remove(std::string&& key, WriteOptions&& options, Callback<RemoveResult>&& done) {
  call_node<&Node::remove>(*this, begin_call(CallMetrics::Kind::kRemove), Committed::kUnknown, done,
                           key, options);
}

void Store::Impl::write(WriteBatch&& batch, WriteOptions&& options, Callback<BatchResult>&& done) {
  call_node<&Node::write>(*this, begin_call(CallMetrics::Kind::kWrite), Committed::kUnknown, done,
                          batch, options);
}

void Store::Impl::remove_prefix(std::string&& prefix, RemovePrefixOptions&& options,
                                Callback<RemovePrefixResult>&& done) {
  call_node<&Node::remove_prefix>(*this, begin_call(CallMetrics::Kind::kRemovePrefix),
                                  Committed::kUnknown, done, prefix, options);
}

void Store::Impl::get(std::string&& key, ReadOptions&& options, Callback<ReadResult>&& done) {
  if (!PlainCallScope::active())
    return call_node<&Node::get>(*this, begin_call(CallMetrics::Kind::kGet), Committed::kNo, done,
                                 key, options);
  begin_read(std::move(done), node_call<&Node::get, ReadResult>(*this, 0, key, options),
             begin_call(CallMetrics::Kind::kGet));
}

void Store::Impl::scan(ScanOptions&& options, Callback<ScanResult>&& done) {
  call_node<&Node::scan>(*this, begin_call(CallMetrics::Kind::kScan), Committed::kNo, done,
                         options);
}

void Store::Impl::keep_alive(LeaseId lease, CallMetrics::Call call, Callback<Reply>&& done) const {
  auto answer = std::make_shared<OneAnswer<Reply>>(for_caller(std::move(done)), Committed::kUnknown,
                                                   host.get());
  answer->count_as(call);
  if (host->left_behind()) return answer->give(forked_away());
  host->run_keep_alive(
      task_of(std::move(answer), [who = who, lease](Node& node, Callback<Reply> kept) mutable {
        node.request(LeaseRequest{.action = LeaseRequest::Action::kKeepAlive, .id = lease},
                     std::move(kept), std::move(who));
      }));
}

void Store::Impl::request(Request&& request, Callback<Reply>&& done) {
  if (const auto* lease = std::get_if<LeaseRequest>(&request); lease && is_plain_keep_alive(*lease))
    return keep_alive(lease->id, begin_call(request), std::move(done));
  if (auto* events = std::get_if<EventsRequest>(&request); events && events->take) {
    // Call `take` inline, not deferred to the loop's thread: the node needs its result at once.
    events->take = [h = host.get(), no_borrowing = host->loop().forbid_borrowing(),
                    take = std::move(events->take)](const EventBatch& batch) {
      bool taken = false;
      h->call_out([&] { taken = take(batch); });
      return taken;
    };
  }
  const Committed if_dropped = may_write(request) ? Committed::kUnknown : Committed::kNo;
  call_node<&Node::request>(*this, begin_call(request), if_dropped, done, request);
}

void Store::Impl::after(microseconds delay, Callback<void>&& done) {
  async<void>(Committed::kNo, std::move(done), [h = host.get(), delay](Node&, Callback<void> due) {
    // Dropping `due` answers it with kShuttingDown, so nobody retries while the node stops.
    if (!h->stopped()) h->loop().call_after(delay, [due = std::move(due)] { due({}); });
  });
}

Result<void> Store::Impl::wait(const std::function<void(Wake)>& begin) {
  if (auto refused = refuse_waiting()) return std::move(*refused);
  Latch<bool> latch;
  {
    const PlainCallScope plain;
    begin([&latch] { latch.set(true); });
  }
  (void)wait_at(latch);
  return {};
}

// --- status and metrics ------------------------------------------------------------------------

std::vector<std::string> Store::not_ready_reasons() const {
  return impl_->look<std::vector<std::string>>({"the store has stopped"}, [this](const Node& node) {
    return lines_for_program(*impl_->host, node.not_ready_reasons(impl_->who));
  });
}

bool Store::takes_requests() const {
  return !impl_->host->stopped() && impl_->look(false, std::mem_fn(&Node::takes_requests));
}

ClusterView Store::cluster() const {
  ClusterView stopped;
  stopped.node = node_id();
  return impl_->look(std::move(stopped),
                     [this](const Node& node) { return node.cluster(impl_->who); });
}

void Store::async_cluster(Timeout timeout, Callback<ClusterView> done) const {
  KeyValue(*this).async_ask(ClusterRequest{timeout}, std::move(done));
}

RingView Store::ring(StringViewArg key) const {
  return impl_->look(RingView(), [&](const Node& node) { return node.ring(key, impl_->who); });
}

std::vector<Sample> Store::metrics() const {
  return impl_->look(std::vector<Sample>(), [this](const Node& node) {
    return node.may_inspect(impl_->who) ? impl_->host->metrics() : std::vector<Sample>();
  });
}

NodeStatus Store::status() const {
  NodeStatus stopped;
  stopped.node = node_id();
  stopped.not_ready = {"the store has stopped"};
  return impl_->look(std::move(stopped), [this](const Node& node) {
    NodeStatus status = node.status(impl_->who);
    status.not_ready = lines_for_program(*impl_->host, std::move(status.not_ready));
    for (NodeWarning& warning : status.warnings)
      warning.text = impl_->host->in_programs_terms(std::move(warning.text));
    for (PeerStatus& peer : status.peers)
      peer.trouble = impl_->host->in_programs_terms(std::move(peer.trouble));
    return status;
  });
}

std::vector<SlowRequest> Store::slow_requests() const {
  return impl_->look(std::vector<SlowRequest>(),
                     [this](const Node& node) { return node.slow_requests(impl_->who); });
}

void Store::drain(bool on) {
  impl_->host->run(
      [host = impl_->host.get(), on, who = impl_->who] { host->node().drain(on, who); });
}

void Store::set_log_level(LogLine::Level least) {
  if (impl_->owns_host() || permits(Permission::kAdminister)) impl_->host->set_log_level(least);
}

void Store::reload_files() {
  if (impl_->owns_host() || permits(Permission::kAdminister)) impl_->host->reload_files();
}

LogLine::Level Store::log_level() const {
  return impl_->host->log_level();
}

}  // namespace cairn::kv
