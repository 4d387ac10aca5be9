#include <atomic>

#include "tools/bench/drivers/protocol.h"
#include "tools/bench/drivers/txn_http.h"
#include "tools/bench/workloads/survey.h"
#include "tools/bench/workloads/values.h"
#include "tools/lib/client/cluster_client.h"
#include "tools/lib/text/json_view.h"

namespace cairn::tools::bench {
namespace {

using Action = Operation::Action;

std::string query_of(const Work& work) {
  if (work.consistency == Consistency::kLinearizable) return {};
  std::string query = std::string("consistency=") + consistency_name(work.consistency);
  if (work.consistency == Consistency::kBounded)
    query += "&max_age=" + std::to_string(work.max_age.count()) + "ms";
  return query;
}

Outcome problem_of(const Operation& operation, const Answer& answer) {
  HttpResponse response;
  response.status = answer.status;
  response.body = answer.body;
  const Problem problem = parse_problem(response);
  if (operation.action == Action::kRemove && problem.code == "key_not_found") return {};
  if (operation.action == Action::kGet && problem.code == "key_not_found") {
    return {Outcome::Result::kAbsent};
  }
  // What the door refuses before it is a write says nothing of "committed": 4xx is never done.
  const bool refused = answer.status < 500 && problem.committed.empty();
  return {.result = Outcome::Result::kError,
          .code = problem.code,
          .undone = problem.committed == "no" || refused,
          .detail = problem.detail};
}

Outcome show_cairn_page(Survey& survey, std::string_view body) {
  const boost::json::object page = json_object(body);
  if (!page.contains("items")) return {Outcome::Result::kError, "not_a_node"};
  if (json_text(page, "filtered") == "true") return partly_hidden_page();
  for (const boost::json::object& item : json_objects(page, "items"))
    survey.see(json_bytes(item, "key").value_or(""), json_bytes(item, "value").value_or(""));
  return {};
}

std::uint64_t count_of(std::string_view text, std::string_view word) {
  std::uint64_t count = 0;
  for (auto at = text.find(word); at != text.npos; at = text.find(word, at + word.size())) ++count;
  return count;
}

class CairnProtocol final : public Protocol {
 public:
  CairnProtocol(const Work& work, bool stamps)
      : work_(work),
        stamps_(stamps),
        values_(work.value_size, work.seed),
        length_("Content-Length: " + std::to_string(work.value_size) + "\r\n\r\n"),
        query_(query_of(work)),
        prefix_(percent_encode(work.prefix)),
        scan_end_(prefix_.empty() ? "" : "&end=" + percent_encode(end_of_keys(work))) {}

  void append(std::string& out, const Operation& operation, std::string_view host) const override {
    switch (operation.action) {
      case Action::kPut:
        out += "PUT /v1/kv/";
        append_key(out += prefix_, operation.key, work_.key_size);
        out += " HTTP/1.1\r\n";
        out += host;
        if (operation.keyed) out += "Idempotency-Key: " + fresh_idempotency_key() + "\r\n";
        out += length_;
        values_.append(out, operation);
        return;
      case Action::kTxn:
        return append_cairn_txn(out, *operation.txn, host);
      case Action::kClaim:
        return append_claim(out, work_, host);
      case Action::kFinish:
        return append_finish(out, work_, operation, values_.at(operation.value), host);
      case Action::kGet:
        out += "GET /v1/kv/";
        append_key(out += prefix_, operation.key, work_.key_size);
        if (!operation.linearizable && !query_.empty()) (out += '?') += query_;
        break;
      case Action::kRemove:
        out += "DELETE /v1/kv/" + percent_encode(key_of(work_, operation.key));
        ((out += " HTTP/1.1\r\n") += host) += "\r\n";
        return;
      case Action::kScan:
        out += "GET /v1/kv?start=";
        if (const Survey* survey = operation.survey) {
          out += percent_encode(survey->start()) + "&end=" + percent_encode(survey->end());
        } else {
          append_key(out += prefix_, operation.key, work_.key_size);
          out += scan_end_;
        }
        (out += "&limit=") += std::to_string(operation.length);
        if (!operation.linearizable && !query_.empty()) (out += '&') += query_;
        break;
    }
    out += " HTTP/1.1\r\n";
    out += host;
    if (const std::uint64_t written = newest_write_.load(std::memory_order_relaxed))
      out += "Cairn-Min-Revision: " + std::to_string(written) + "\r\n";
    out += "\r\n";
  }

  Outcome judge(const Operation& operation, const Answer& answer) const override {
    if (answer.status >= 300) return problem_of(operation, answer);
    // A proxy that does not know the name may answer 200 and nothing.
    if (!answer.body.starts_with('{')) return {Outcome::Result::kError, "not_a_node", false};
    if (operation.survey != nullptr) return show_cairn_page(*operation.survey, answer.body);
    if (operation.action == Action::kTxn) return judge_cairn_txn(*operation.txn, answer.body);
    if (operation.kind == Kind::kQueue) return judge_job(work_, answer.body);
    if (operation.action == Action::kPut && work_.consistency == Consistency::kCausal)
      note_write(find_revision(answer.body));
    Outcome outcome;
    if (operation.action == Action::kScan) {
      outcome.items = count_of(answer.body, "\"mod_revision\":");
    } else if (stamps_ && operation.action == Action::kGet) {
      outcome.stamp = read_stamp(find_value(answer.body));
    }
    return outcome;
  }

 private:
  void note_write(std::uint64_t revision) const {
    std::uint64_t known = newest_write_.load();
    while (known < revision && !newest_write_.compare_exchange_weak(known, revision)) continue;
  }

  const Work& work_;
  const bool stamps_;
  const ValuePool values_;
  const std::string length_;
  const std::string query_;
  const std::string prefix_;  // as a target has it
  const std::string scan_end_;
  mutable std::atomic<std::uint64_t> newest_write_{0};  // causal reads must see it
};

}  // namespace

std::unique_ptr<Protocol> cairn_protocol(const Work& work, bool stamps) {
  return std::make_unique<CairnProtocol>(work, stamps);
}

}  // namespace cairn::tools::bench
