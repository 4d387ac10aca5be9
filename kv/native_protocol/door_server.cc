#include "kv/native_protocol/door_server.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "kv/command/codec/builders.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/command/requests/codec.h"
#include "kv/command/requests/traits.h"
#include "kv/native_protocol/routing.h"

namespace cairn::kv::door {
namespace {

using std::chrono::milliseconds;

constexpr std::uint32_t kBusyRetryMs = 1000;

net::ConnectionLimits connection_limits(const ClientDoorLimits& l) {
  return {.connections_max = l.connections_max,
          .bytes_max = l.bytes_max,
          .handshake_timeout = l.hello_timeout,
          .idle_timeout = l.idle_timeout,
          .closing_timeout = milliseconds{2000},  // for the client to read the Goodbye and close
          .round_max = std::min(l.write_timeout / 4, milliseconds{100})};
}

}  // namespace

DoorServer::DoorServer(DoorSeams seams, const Options& options)
    : seams_(std::move(seams)),
      options_(options),
      port_(std::make_shared<net::ServerPort>(std::vector{seams_.loop},
                                              connection_limits(limits()))) {}

DoorServer::~DoorServer() {
  port_->stop_accepting();
  host_->for_each(
      [](net::HostedConnection& c) { c.abort(net::HostedConnection::AbortCause::kShutdown); });
}

Result<void> DoorServer::listen() {
  const auto opened = port_->open(options_.client);
  if (opened) {
    port_->start([this](std::size_t, net::Socket socket,
                        auto admission) { accepted(std::move(socket), admission); },
                 [this](std::size_t) { refresh_map(); });
    return {};
  }
  if (opened.error() == boost::system::errc::address_in_use)
    return Error(Errc::kAddressInUse, "client address " + options_.client + " is in use");
  return Error(Errc::kIo, "client address " + options_.client + ": " + opened.error().message());
}

void DoorServer::accepted(net::Socket socket, net::ServerPort::Admission admission) {
  using Admission = net::ServerPort::Admission;
  ++metrics_.connections_total;
  if (admission != Admission::kServe) {
    ++metrics_.refused["connections"];
    seams_.refused_connection();
  }
  if (admission == Admission::kDrop) return;
  if (host_->connections() == 0) refresh_map();  // There were no rounds to keep it fresh.
  const auto connection = std::make_shared<DoorConnection>(*this, ++last_connection_);
  connection->adopt(std::move(socket), seams_.tls);
  if (admission == Admission::kRefuse) connection->goodbye(Reason::kBusy, kBusyRetryMs);
}

void DoorServer::refresh_map() {
  ClusterMap fresh = seams_.node().cluster_map();
  if (fresh == map_) return;
  map_ = std::move(fresh);
  host_->for_each([](net::HostedConnection& c) { static_cast<DoorConnection&>(c).say_map(); });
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

void DoorServer::begin(std::shared_ptr<DoorConnection> connection, Request&& request,
                       std::size_t bytes) {
  const Ticket ticket =
      enter({std::move(connection), request.id, bytes, partition_for(request, map_), 0});
  pending_[ticket.place].trace = request.trace;
  pending_[ticket.place].min_revision = request.min_revision;
  try {
    begin_on_node(ticket, request);
  } catch (...) {
    seams_.broken(std::current_exception());
  }
}

Caller DoorServer::caller_of(const Ticket& ticket) const {
  Caller who = pending_[ticket.place].connection->caller();
  who.trace = pending_[ticket.place].trace;
  who.terms.min_revision = pending_[ticket.place].min_revision;
  return who;
}

void DoorServer::begin_on_node(const Ticket& ticket, Request& request) {
  Node& node = seams_.node();
  const Caller who = caller_of(ticket);
  const Timeout timeout =
      request.deadline_ms == 0 ? Timeout() : Timeout(milliseconds{request.deadline_ms});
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
  Result<kv::Request> request = request_from(coded.bytes);
  if (!request) return failed(ticket, request.error());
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
  // For a job without a timeout the client waits as long as the node allows such a job.
  if (job_timeout_of(*request).count() == 0 || timeout_of(*request).or_else({}).count() > 0)
    set_timeout(*request, timeout);
  if (std::stop_token* const stop = stop_token_of(*request); stop && wait_of(*request).count() > 0)
    *stop = pending.connection->begin_wait(pending.id);
  const auto answer = [ticket](Result<kv::Reply> reply) {
    if (!reply) return ticket.server->failed(ticket, reply.error());
    ticket.server->answered(ticket, Reply{0, Coded{encode_tagged(*reply)}});
  };
  seams_.node().request(std::move(*request), answer, caller_of(ticket));
}

void DoorServer::submit(const Ticket& ticket, Command&& command, Timeout timeout, bool explain) {
  Pending& pending = pending_[ticket.place];
  pending.command = command.kind;
  const auto answer = [ticket](Result<Answer>&& result, TimingPtr timing = {}) {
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

void DoorServer::answered_command(const Ticket& ticket, Result<Answer>&& answer, TimingPtr timing) {
  const Pending& pending = pending_[ticket.place];
  Reply reply{0, Opened{}, std::move(timing)};
  if (!answer) {
    reply.body = failure_of(answer.error(), pending.partition);
  } else if (answer->error) {
    Failure failure = failure_of(refusal_of(*answer), pending.partition);
    failure.session_unknown = answer->session_unknown;
    // The key may have moved, and the client must know that when it chooses the next session.
    if (answer->session_unknown) refresh_map();
    failure.unrecorded = *answer->error == Errc::kOverloaded || answer->wrong_epoch;
    reply.body = std::move(failure);
  } else if (pending.command == CommandKind::kWrite) {
    reply.body = Written{answer->revision, answer->version,  answer->deleted,
                         answer->created,  answer->replayed, std::move(answer->previous)};
  } else if (pending.command == CommandKind::kTxn) {
    Result<TxnResult> result = txn_result_of(*answer);
    if (!result) return failed(ticket, result.error());
    reply.body = Coded{encode_tagged(kv::Reply(std::move(*result)))};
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
  metrics_.add_to(samples, host_->connections(), pending_.size() - free_.size(), host_->bytes());
}

}  // namespace cairn::kv::door
