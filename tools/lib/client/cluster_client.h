// A cluster's HTTP door by several endpoints: the next one is asked when one cannot be reached or
// says that another try may help.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/lib/client/http_client.h"

namespace cairn::tools {

/// The fields of a problem answer (RFC 9457) that decide what happens next.
struct Problem {
  std::string code;
  std::string detail;
  std::string committed;  // "yes" "no" "unknown" "partial"; empty: not a write, or not said
  bool retryable = false;
};

/// Reads a problem body; any other body of an error answer gives its status as the code.
[[nodiscard]] Problem parse_problem(const HttpResponse& response);

struct Answer {
  enum class Kind {
    kResponse,     // a node answered, well or ill, and asking again would not change it
    kUnreachable,  // no node could be reached: nothing was done
    kUnknown,      // a write was sent and its outcome is not known
  };
  Kind kind = Kind::kUnreachable;
  HttpResponse response;
  std::string error;       // of the other two: what was tried
  bool timed_out = false;  // `error` is about a node that took the connection and did not answer
};

/// Says whether a later page of a list of the present was refused because its snapshot is lost.
[[nodiscard]] bool has_lost_snapshot(const std::string& target, const Answer& answer);

struct DownloadFailure {
  std::string text;
  bool unreachable = false;  // no node has answered at all
  std::string code{};        // of a node's refusal
};

class ClusterClient {
 public:
  ClusterClient(std::vector<Endpoint> endpoints, std::chrono::milliseconds timeout);

  /// A read is sent as often as time allows. A write is sent again only if it was never received,
  /// if the answer promises that it never takes effect, or if it has an Idempotency-Key.
  [[nodiscard]] Answer send(const HttpRequest& request);
  /// Does the same with another timeout, and lets a node hold the request for `wait` besides. Each
  /// try gets what is left of that as the parameter `wait`, behind the query that the target has.
  [[nodiscard]] Answer send_within(const HttpRequest& request, std::chrono::milliseconds timeout,
                                   std::chrono::milliseconds wait = {});
  /// Gives one endpoint's answer to the sink until it ends or is silent for `idle`. The next call
  /// goes to the next endpoint. `while_silent` is as in HttpClient::download().
  [[nodiscard]] Exchange stream(const HttpRequest& request, std::chrono::milliseconds idle,
                                ResponseReader::Sink sink, std::function<bool()> while_silent = {});
  /// GETs an answer of any length into the sink, from the first endpoint that gives one. Once the
  /// sink has had a piece, another endpoint is not asked. Empty: all of it came.
  [[nodiscard]] std::optional<DownloadFailure> download(const std::string& target,
                                                        ResponseReader::Sink sink);
  [[nodiscard]] std::size_t size() const { return clients_.size(); }
  [[nodiscard]] std::vector<Endpoint> endpoints() const;
  /// The endpoint that answered last.
  [[nodiscard]] const Endpoint& current() const { return clients_[current_]->endpoint(); }
  /// Sends the next request to this one of endpoints() first.
  void prefer(const Endpoint& endpoint);

 private:
  /// One try on the current endpoint. True: the answer stands.
  bool attempt(const HttpRequest& request, bool waits,
               std::chrono::steady_clock::time_point deadline, Answer& answer);
  /// Sends a request to the current endpoint. The answer to an earlier try counts too, because a
  /// slow answer may take longer than any one endpoint's share of the time.
  Exchange send_hedged(const HttpRequest& request, std::chrono::steady_clock::time_point deadline);
  /// Returns a final answer to an earlier try, and makes its endpoint the current one.
  std::optional<HttpResponse> take_late_answer(const HttpClient* busy = nullptr);
  void pause(const Answer& answer, std::chrono::steady_clock::time_point deadline) const;

  std::vector<std::unique_ptr<HttpClient>> clients_;
  std::size_t current_ = 0;  // the endpoint that answered last
  std::chrono::milliseconds timeout_;
  // Of the request under way:
  std::chrono::steady_clock::time_point deadline_;
  bool reached_ = false;     // some node of this round was there
  bool maybe_done_ = false;  // some try of this write may have taken effect
};

/// 32 random hex digits.
[[nodiscard]] std::string random_idempotency_key();

}  // namespace cairn::tools
