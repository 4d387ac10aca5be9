#include "tools/lib/client/cluster_client.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <random>
#include <thread>

#include "net/loop/name_lookup.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/units.h"

namespace cairn::tools {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kPauseMin{50};
constexpr std::chrono::milliseconds kAnswerOnItsWay{200};

bool is_read(const HttpRequest& request) {
  return request.method == "GET" || request.method == "HEAD";
}

bool has_idempotency_key(const HttpRequest& request) {
  return std::any_of(request.fields.begin(), request.fields.end(),
                     [](const auto& field) { return field.first == "Idempotency-Key"; });
}

bool acquires_lock(const HttpRequest& request) {
  return request.method == "PUT" && request.target.starts_with("/v1/locks/") &&
         request.target.find("?ttl=") != std::string::npos;
}

/// Lets a slow node work on for nearly all of `left`, so that a refusal still comes in time.
void allow_time(HttpRequest& request, Clock::duration left) {
  const auto time = std::chrono::floor<std::chrono::milliseconds>(left) - kAnswerOnItsWay;
  if (time.count() > 0)
    request.fields.emplace_back("Cairn-Timeout", std::to_string(time.count()) + "ms");
}

// A proxy before the nodes, or whoever has this port, also speaks for itself: a page, a redirect,
// an empty 200 for a name that it does not know.
bool is_of_a_node(const HttpResponse& response) {
  const std::string_view type = response.field("content-type");
  if (response.status >= 300) return type.starts_with("application/problem+json");
  return type.starts_with("application/json") || type.starts_with("application/octet-stream");
}

}  // namespace

Problem parse_problem(const HttpResponse& response) {
  Problem problem;
  const auto object = json_object(response.body);
  problem.code = json_text(object, "code");
  problem.detail = json_text(object, "detail");
  problem.committed = json_text(object, "committed");
  problem.retryable = json_text(object, "retryable") == "true";
  if (problem.code.empty()) problem.code = "http_" + std::to_string(response.status);
  return problem;
}

bool has_lost_snapshot(const std::string& target, const Answer& answer) {
  return target.contains("&cursor=") && !target.contains("&revision=") &&
         !target.contains("&at=") && answer.response.status >= 400 &&
         parse_problem(answer.response).code == "compacted";
}

std::string random_idempotency_key() {
  std::random_device device;
  std::array<char, 9> part{};
  std::string key;
  for (int i = 0; i < 4; ++i) {
    std::snprintf(part.data(), part.size(), "%08x", static_cast<unsigned>(device()));
    key += part.data();
  }
  return key;
}

ClusterClient::ClusterClient(std::vector<Endpoint> endpoints, std::chrono::milliseconds timeout)
    : timeout_(timeout) {
  for (Endpoint& endpoint : endpoints) {
    // Each endpoint gets only a share of the timeout, so slow look-ups must run side by side.
    if (endpoints.size() > 1)
      (void)net::begin_lookup({endpoint.host, endpoint.port}, [](const net::LookupResult&) {});
    clients_.push_back(std::make_unique<HttpClient>(std::move(endpoint)));
  }
}

std::vector<Endpoint> ClusterClient::endpoints() const {
  std::vector<Endpoint> all;
  all.reserve(clients_.size());
  for (const auto& client : clients_) all.push_back(client->endpoint());
  return all;
}

void ClusterClient::prefer(const Endpoint& endpoint) {
  for (std::size_t i = 0; i < clients_.size(); ++i)
    if (clients_[i]->endpoint().url() == endpoint.url()) current_ = i;
}

std::optional<HttpResponse> ClusterClient::take_late_answer(const HttpClient* busy) {
  for (std::size_t i = 0; i < clients_.size(); ++i) {
    auto late = clients_[i].get() != busy ? clients_[i]->late_answer() : std::nullopt;
    if (!late || !is_of_a_node(*late) || (late->status >= 400 && parse_problem(*late).retryable))
      continue;
    current_ = i;
    return late;
  }
  return std::nullopt;
}

Exchange ClusterClient::send_hedged(const HttpRequest& request, Clock::time_point deadline) {
  HttpClient& client = *clients_[current_];
  std::optional<HttpResponse> late;
  const auto others_are_silent = [&] {
    if (!late) late = take_late_answer(&client);
    return !late;
  };
  Exchange exchange = client.send_and_keep(request, deadline, others_are_silent);
  if ((exchange.response && exchange.response->status < 400) || others_are_silent())
    return exchange;
  return {std::move(late), "", true};
}

bool ClusterClient::attempt(const HttpRequest& request, bool waits, Clock::time_point deadline,
                            Answer& answer) {
  HttpClient& client = *clients_[current_];
  Exchange exchange;
  // A TLS port tells a plain GET, PUT or POST what it is, but hangs up on a DELETE, whose outcome
  // would then be unknown. So a GET goes first where there is another endpoint to turn to.
  if (request.method == "DELETE" && clients_.size() > 1 && !client.endpoint().https &&
      !client.is_connected())
    exchange.error = client.send({"GET", "/livez", {}, ""}, deadline).error;
  if (exchange.error.empty())
    exchange = waits ? client.send_and_wait(request, deadline) : send_hedged(request, deadline);
  const bool resendable = is_read(request) || has_idempotency_key(request);
  // A write that no other node may get keeps all the time for this one.
  if (!resendable && client.is_unanswered()) exchange = send_hedged(request, deadline_);
  if (exchange.response && !is_of_a_node(*exchange.response)) {
    exchange.error = "HTTP " + std::to_string(exchange.response->status) +
                     " of a proxy or another server, not of a node";
    exchange.connected = exchange.response->status >= 500;  // a node may have seen the request
    exchange.response.reset();
  }
  reached_ = reached_ || exchange.connected;
  if (exchange.response) {
    answer = {Answer::Kind::kResponse, std::move(*exchange.response), ""};
    if (answer.response.status < 400) return true;
    const Problem problem = parse_problem(answer.response);
    maybe_done_ = maybe_done_ || problem.committed == "unknown";
    if (problem.code == "lock_held") return true;  // the request has waited as long as it asked
    // A wait for a lock may take hours, so its caller reports a refusal and decides on more tries.
    if (answer.response.status == 429 && acquires_lock(request)) {
      current_ = (current_ + 1) % clients_.size();
      return true;
    }
    return !problem.retryable || !(resendable || problem.committed == "no");
  }
  const bool timed_out = exchange.connected && Clock::now() >= deadline;
  std::string error = client.endpoint().url() + ": " + exchange.error;
  if (timed_out) error += "; the node is stalled, or waits for a majority";
  if (exchange.connected && !is_read(request)) {
    maybe_done_ = true;
    answer = {Answer::Kind::kUnknown, {}, error, timed_out};
    return !resendable;
  }
  // What happened at a node that is up tells more than that another cannot be reached.
  if (answer.kind == Answer::Kind::kUnreachable && !answer.timed_out)
    answer = {Answer::Kind::kUnreachable, {}, error, timed_out};
  return false;
}

void ClusterClient::pause(const Answer& answer, Clock::time_point deadline) const {
  std::chrono::milliseconds wait = kPauseMin;
  if (answer.kind == Answer::Kind::kResponse) {
    const auto seconds = parse_number(answer.response.field("retry-after")).value_or(0);
    // A limit holds for as long as it says. An outage may end sooner than a node expects.
    const std::uint64_t most = answer.response.status == 429 ? 3600 : 1;
    wait = std::max(kPauseMin, std::chrono::milliseconds(std::min(seconds, most) * 1000));
  }
  std::this_thread::sleep_until(std::min(deadline, Clock::now() + wait));
}

Answer ClusterClient::send(const HttpRequest& request) {
  return send_within(request, timeout_);
}

Exchange ClusterClient::stream(const HttpRequest& request, std::chrono::milliseconds idle,
                               ResponseReader::Sink sink, std::function<bool()> while_silent) {
  Exchange exchange =
      clients_[current_]->download(request, idle, std::move(sink), std::move(while_silent));
  current_ = (current_ + 1) % clients_.size();
  return exchange;
}

Answer ClusterClient::send_within(const HttpRequest& request, std::chrono::milliseconds timeout,
                                  std::chrono::milliseconds wait) {
  const auto waited = Clock::now() + wait;
  const auto deadline = waited + timeout;
  deadline_ = deadline;
  Answer answer;
  maybe_done_ = false;
  for (const auto& client : clients_)
    client->abandon();  // Those answers are to an earlier request.
  do {
    reached_ = false;
    for (std::size_t left = clients_.size(); left > 0; --left) {
      // One silent node must not use up the time of the others.
      const auto from = std::max(Clock::now(), waited);
      const auto share = (deadline - from) / static_cast<std::int64_t>(left);
      const auto rest = std::chrono::ceil<std::chrono::milliseconds>(waited - Clock::now());
      const bool waits = rest.count() > 0;
      HttpRequest timed = request;
      if (waits) timed.target += "&wait=" + std::to_string(rest.count()) + "ms";
      // A wait gets more time only once it has needed it: a node that is cut off ends it by that.
      if (!waits || answer.response.status == 504) allow_time(timed, deadline - from);
      if (attempt(timed, waits, from + share, answer)) return answer;
      current_ = (current_ + 1) % clients_.size();
    }
    if (reached_) pause(answer, deadline);
  } while (reached_ && Clock::now() < deadline);
  if (auto late = take_late_answer()) return {Answer::Kind::kResponse, std::move(*late), ""};
  if (maybe_done_) {
    // "Not done" said of the last try says nothing of the ones before.
    if (answer.kind == Answer::Kind::kResponse) answer.error = parse_problem(answer.response).code;
    answer.kind = Answer::Kind::kUnknown;
  }
  return answer;
}

std::optional<DownloadFailure> ClusterClient::download(const std::string& target,
                                                       ResponseReader::Sink sink) {
  DownloadFailure error{"no node can be reached", true};
  bool begun = false;
  for (std::size_t left = clients_.size(); left > 0 && !begun; --left) {
    HttpClient& client = *clients_[current_];
    Exchange exchange = client.download({"GET", target, {}, ""}, timeout_, [&](std::string_view p) {
      begun = true;
      return sink(p);
    });
    if (exchange.response && exchange.response->status < 300) return {};
    if (exchange.response) {
      const Problem problem = parse_problem(*exchange.response);
      error = {problem.code + (problem.detail.empty() ? "" : ": " + problem.detail), false,
               problem.code};
      if (!problem.retryable) return error;
    } else if (begun) {
      error = {client.endpoint().url() + ": the answer broke off: " + exchange.error};
    } else if (error.unreachable) {  // An earlier refusal says more.
      error.text = "no node can be reached: " + client.endpoint().url() + ": " + exchange.error;
    }
    current_ = (current_ + 1) % clients_.size();
  }
  return error;
}

}  // namespace cairn::tools
