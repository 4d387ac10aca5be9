#include "kv/store/host/store_loop.h"

#include <utility>

#include "kv/store/host/store_impl.h"

namespace cairn::kv {

bool loop_runs(const Store& store) {
  const Host& host = StoreAccess::host(store);
  return !host.left_behind() && !host.stopped();
}

void announce_http(const Store& store, std::string address) {
  if (store.options().http.empty()) StoreAccess::host(store).announce_http(std::move(address));
}

net::AsioLoop& loop_of(const Store& store) {
  return StoreAccess::host(store).loop();
}

std::shared_ptr<net::TlsContext> client_tls_of(const Store& store) {
  return StoreAccess::host(store).certificates().clients();
}

void add_port(const Store& store, std::weak_ptr<const net::ServerPort> port) {
  StoreAccess::host(store).add_port(std::move(port));
}

void note_refusal(const Store& store, RefusedAt limit, std::size_t most) {
  StoreAccess::host(store).refusals().note(limit, most);
}

Result<std::vector<IoThread*>> io_threads_of(const Store& store, std::size_t count) {
  return StoreAccess::host(store).io_threads().start(count);
}

void run_on_loop(const Store& store, const std::function<void()>& callback) {
  (void)StoreAccess::impl(store).look(false, [&](const Node&) {
    StoreAccess::host(store).call_out(callback);
    return true;
  });
}

std::uint64_t user_of(const Store& store) {
  const Caller& who = StoreAccess::caller(store);
  const bool shows_nothing = !who.login || (who.login->credentials.token.empty() &&
                                            who.login->credentials.certificate_name.empty());
  if (shows_nothing || !loop_runs(store)) return 0;
  return StoreAccess::impl(store).look<std::uint64_t>(
      0, [&who](const Node& node) { return node.user_of(who); });
}

PartitionSummary summary_of(const Store& store) {
  return loop_runs(store) ? StoreAccess::host(store).node().summary() : PartitionSummary();
}

LeaderHint leader_hint(const Store& store, std::optional<std::string_view> key) {
  return loop_runs(store) ? StoreAccess::host(store).node().leader_hint(key) : LeaderHint();
}

bool leads_a_partition(const Store& store) {
  return loop_runs(store) &&
         StoreAccess::impl(store).look(false, std::mem_fn(&Node::leads_a_partition));
}

std::uint64_t date_ms_of(const Store& store) {
  if (!loop_runs(store)) return 0;
  return StoreAccess::impl(store).look<std::uint64_t>(0, std::mem_fn(&Node::date_ms));
}

void catch_up(const Store& store, Revision written, Timeout timeout, std::function<void()> done) {
  if (!loop_runs(store)) return done();
  StoreAccess::host(store).node().catch_up(written, timeout, deferred_if_borrowed(std::move(done)));
}

Store server_guest(const Store& store, Credentials credentials, bool is_stranger) {
  return StoreAccess::server_guest(
      store,
      std::make_shared<Login>(std::move(credentials), is_stranger && !store.options().insecure));
}

Store on_terms(const Store& store, CallTerms terms) {
  return StoreAccess::on_terms(store, terms);
}

}  // namespace cairn::kv
