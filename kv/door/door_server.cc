#include "kv/door/door_server.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "kv/command/builders.h"
#include "kv/command/request_codec.h"
#include "kv/command/txn_codec.h"
#include "kv/door/routing.h"

namespace cairn::kv::door {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr microseconds kTick = milliseconds{100};
constexpr microseconds kTickMin = milliseconds{5};
// Connections over the bound that are told so at the same time; more are just closed.
constexpr std::size_t kRefusalsMax = 64;
constexpr std::uint32_t kBusyRetryMs = 1000;

}  // namespace

DoorServer::DoorServer(DoorSeams seams, const Options& options)
    : seams_(std::move(seams)), options_(options), listener_(*seams_.loop) {}

DoorServer::~DoorServer() {
  for (const auto& [number, connection] : connections_) connection->abandon();
}

Result<void> DoorServer::listen() {
  const auto opened = listener_.open(options_.client);
  if (opened) {
    listener_.start([this](net::Socket socket) { accepted(std::move(socket)); });
    return {};
  }
  if (opened.error() == boost::system::errc::address_in_use)
    return Error(Errc::kAddressInUse, "client address " + options_.client + " is in use");
  return Error(Errc::kIo, "client address " + options_.client + ": " + opened.error().message());
}

/// A copy: they may go while they are visited.
std::vector<std::shared_ptr<DoorConnection>> DoorServer::all_connections() const {
  std::vector<std::shared_ptr<DoorConnection>> all;
  all.reserve(connections_.size());
  for (const auto& [number, connection] : connections_) all.push_back(connection);
  return all;
}

void DoorServer::stop_accepting() {
  listener_.stop();
}

void DoorServer::finish() {
  stop_accepting();
  for (const auto& connection : all_connections()) connection->goodbye(Reason::kStopping);
}

// --- connections -------------------------------------------------------------------------------

void DoorServer::accepted(net::Socket socket) {
  ++metrics_.connections_total;
  const std::size_t max = limits().connections_max;
  if (connections_.size() >= max) make_room();
  const bool too_many = connections_.size() >= max;
  if (too_many) ++metrics_.refused["connections"];
  if (connections_.size() >= max + std::min(max, kRefusalsMax)) return;  // its destructor closes
  if (!tick_due_) map_ = seams_.node().cluster_map();  // the first one: nobody kept it fresh
  auto connection = std::make_shared<DoorConnection>(*this, ++last_connection_, now());
  connections_.emplace(connection->number(), connection);
  connection->adopt(std::move(socket), seams_.tls);
  if (too_many) connection->goodbye(Reason::kBusy, kBusyRetryMs);
  schedule_tick();
}

/// Closes the oldest connection that has not been admitted, if there is one, so that neither
/// strangers nor handshakes that stall keep anybody out (hazard H3).
void DoorServer::make_room() {
  for (auto at = connections_.lower_bound(oldest_unadmitted_); at != connections_.end(); ++at) {
    oldest_unadmitted_ = at->first + 1;
    if (at->second->admitted()) continue;
    ++metrics_.refused["hello in time"];
    at->second->abandon();
    connections_.erase(at);
    return;
  }
}

void DoorServer::closed(DoorConnection& connection) {
  connections_.erase(connection.number());
}

/// Runs only while there is something to watch: an idle door does not wake up.
void DoorServer::schedule_tick() {
  if (tick_due_ || connections_.empty()) return;
  tick_due_ = true;
  const auto& l = limits();
  const microseconds shortest = std::min({l.hello_timeout, l.idle_timeout, l.write_timeout});
  seams_.loop->call_after(std::clamp(shortest / 4, kTickMin, kTick), [this] { tick(); });
}

void DoorServer::tick() {
  tick_due_ = false;
  const microseconds moment = now();
  ClusterMap fresh = seams_.node().cluster_map();
  const bool news = fresh != map_;
  map_ = std::move(fresh);
  for (const auto& connection : all_connections()) {
    if (news || connection->lacks_map()) connection->say_map(map_);
    connection->tick(moment);
  }
  schedule_tick();
}

// --- requests ----------------------------------------------------------------------------------

DoorServer::Ticket DoorServer::enter(Pending pending) {
  if (free_.empty()) {
    free_.push_back(static_cast<std::uint32_t>(pending_.size()));
    pending_.emplace_back();
  }
  const std::uint32_t place = free_.back();
  free_.pop_back();
  pending.generation = pending_[place].generation + 1;
  pending_[place] = std::move(pending);
  return {this, place, pending_[place].generation};
}

void DoorServer::begin(std::shared_ptr<DoorConnection> connection, Request request,
                       std::size_t bytes) {
  const Ticket ticket =
      enter({std::move(connection), request.id, bytes, partition_for(request, map_), 0});
  try {
    begin_on_node(ticket, request);
  } catch (...) {
    seams_.broken(std::current_exception());
  }
}

Caller DoorServer::caller_of(const Ticket& ticket) const {
  return pending_[ticket.place].connection->caller();
}

void DoorServer::begin_on_node(const Ticket& ticket, Request& request) {
  Node& node = seams_.node();
  const Caller who = caller_of(ticket);
  const Timeout timeout = milliseconds{request.deadline_ms};
  const auto answer = [ticket](auto result) {
    ticket.server->answered_with(ticket, std::move(result));
  };
  if (ReadOptions* read = read_options_of(request)) {
    read->timeout = timeout;
    read->explain = request.explain;
  }
  if (auto* command = std::get_if<Command>(&request.body)) {
    submit(ticket, std::move(*command), timeout, request.explain);
  } else if (auto* get = std::get_if<Get>(&request.body)) {
    node.get(std::move(get->key), std::move(get->read), answer, who);
  } else if (auto* scan = std::get_if<ScanOptions>(&request.body)) {
    node.scan(std::move(*scan), answer, who);
  } else if (const auto* open = std::get_if<OpenSession>(&request.body)) {
    submit(ticket, open_session_command(open->client), timeout, false);
  } else if (auto* step = std::get_if<RemovePrefix>(&request.body)) {
    step->options.timeout = timeout;
    step->options.explain = request.explain;
    node.remove_prefix(std::move(step->prefix), std::move(step->options), answer, who);
  } else {
    begin_coded(ticket, std::get<Coded>(request.body), timeout);
  }
}

void DoorServer::begin_coded(const Ticket& ticket, const Coded& coded, Timeout timeout) {
  std::optional<kv::Request> request = request_from(coded.bytes);
  if (!request) return failed(ticket, Error(Errc::kBadRequest, "the request cannot be read"));
  Pending& pending = pending_[ticket.place];
  pending.partition = partition_for(*request, map_);
  auto* const txn = std::get_if<Txn>(&*request);
  const bool numbered = coded.session.client != 0;
  if (numbered && txn == nullptr)
    return failed(ticket, Error(Errc::kBadRequest, "this request cannot have a session"));
  if (txn != nullptr && (numbered || needs_log_entry(*txn))) {
    Command command = txn_command(*txn);
    command.session = coded.session;
    return submit(ticket, std::move(command), timeout, txn->explain);
  }
  std::visit(
      [&](auto& asked) {
        asked.timeout = timeout;
        if constexpr (requires { asked.stop; }) {
          if (asked.wait.count() > 0) asked.stop = pending.connection->begin_wait(pending.id);
        }
      },
      *request);
  const auto answer = [ticket](Result<kv::Reply> reply) {
    if (!reply) return ticket.server->failed(ticket, reply.error());
    ticket.server->answered(ticket, Reply{0, ticket.server->coded_for(ticket, *reply)});
  };
  seams_.node().request(std::move(*request), answer, caller_of(ticket));
}

void DoorServer::submit(const Ticket& ticket, Command&& command, Timeout timeout, bool explain) {
  Pending& pending = pending_[ticket.place];
  pending.command = command.kind;
  const auto answer = [ticket](Result<Answer> result, TimingPtr timing = {}) {
    ticket.server->answered_command(ticket, std::move(result), std::move(timing));
  };
  Node& node = seams_.node();
  const Caller who = caller_of(ticket);
  if (explain)
    node.explained_command(std::move(command), pending.partition, timeout, answer, who);
  else
    node.client_command(std::move(command), pending.partition, timeout, answer, who);
}

// --- answers: the node is on the stack, and is not called here but to be looked at --------------

Failure DoorServer::failure_of(const Error& error, std::uint32_t partition) {
  Failure failure{error, false, false, 0};
  if (error.code == Errc::kNoLeader) failure.leader = seams_.node().leader_of_partition(partition);
  return failure;
}

Coded DoorServer::coded_for(const Ticket& ticket, const kv::Reply& reply) const {
  const std::shared_ptr<DoorConnection>& connection = pending_[ticket.place].connection;
  return {reply_bytes(reply, connection ? connection->protocol() : kProtocolMax)};
}

void DoorServer::answered(const Ticket& ticket, Reply reply) {
  Pending& pending = pending_[ticket.place];
  if (pending.generation != ticket.generation || !pending.connection) return;
  const std::shared_ptr<DoorConnection> connection = std::move(pending.connection);
  pending.connection = nullptr;
  reply.id = pending.id;
  const std::size_t bytes = pending.bytes;
  free_.push_back(ticket.place);
  connection->answer(std::move(reply), bytes);
}

void DoorServer::failed(const Ticket& ticket, const Error& error) {
  answered(ticket, Reply{0, failure_of(error, pending_[ticket.place].partition), error.timing});
}

void DoorServer::answered_command(const Ticket& ticket, Result<Answer> answer, TimingPtr timing) {
  const Pending& pending = pending_[ticket.place];
  Reply reply{0, Opened{}, std::move(timing)};
  if (!answer) {
    reply.body = failure_of(answer.error(), pending.partition);
  } else if (answer->error) {
    Failure failure = failure_of(refusal_of(*answer), pending.partition);
    failure.session_unknown = answer->session_unknown;
    failure.unrecorded = *answer->error == Errc::kOverloaded || answer->wrong_epoch;
    reply.body = std::move(failure);
  } else if (pending.command == CommandKind::kWrite) {
    reply.body = Written{answer->revision, answer->version,  answer->deleted,
                         answer->created,  answer->replayed, std::move(answer->previous)};
  } else if (pending.command == CommandKind::kTxn) {
    Result<TxnResult> result = txn_result_of(*answer);
    if (!result) return failed(ticket, result.error());
    reply.body = coded_for(ticket, std::move(*result));
  }
  answered(ticket, std::move(reply));
}

template <class T>
void DoorServer::answered_with(const Ticket& ticket, Result<T> result) {
  if (!result) return failed(ticket, result.error());
  TimingPtr timing = std::move(result->timing);
  answered(ticket, Reply{0, std::move(*result), std::move(timing)});
}

void DoorServer::add_metrics(std::vector<Sample>& samples) const {
  metrics_.add_to(samples, connections_.size(), pending_.size() - free_.size(), bytes_);
}

}  // namespace cairn::kv::door
