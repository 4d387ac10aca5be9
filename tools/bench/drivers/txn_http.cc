#include "tools/bench/drivers/txn_http.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <format>

#include "http/text/encodings.h"
#include "tools/bench/workloads/values.h"
#include "tools/lib/text/json_view.h"

namespace cairn::tools::bench {
namespace {

using TxnPart = Transaction::Part;

/// How one server spells a transaction. Keys and values need no escapes in JSON.
struct TxnDialect {
  std::string_view path;
  std::string_view conditions, then, otherwise, results;
  void (*condition)(std::string& out, const TxnPart& part);
  void (*put)(std::string& out, const TxnPart& part);
  void (*get)(std::string& out, const TxnPart& part);
  Seen (*seen)(const boost::json::object& result);
};

template <class... Pieces>
void append_all(std::string& out, const Pieces&... pieces) {
  (out.append(pieces), ...);
}

std::uint64_t leading_number(std::string_view text) {
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

const boost::json::object& as_object_or_empty(const boost::json::value* value) {
  static const boost::json::object kNone;
  return value != nullptr && value->is_object() ? value->get_object() : kNone;
}

constexpr TxnDialect kCairnDialect{
    "/v1/txn",
    "if",
    "then",
    "else",
    "results",
    [](std::string& out, const TxnPart& part) {
      append_all(out, R"({"key":")", part.key, R"(","mod_revision":)",
                 std::to_string(part.before.revision), "}");
    },
    [](std::string& out, const TxnPart& part) {
      append_all(out, R"({"put":")", part.key, R"(","value":")");
      append_value(out, part);
      out += R"("})";
    },
    [](std::string& out, const TxnPart& part) {
      append_all(out, R"({"get":")", part.key, R"("})");
    },
    [](const boost::json::object& result) {
      const boost::json::object& item = as_object_or_empty(result.if_contains("item"));
      return Seen{json_number(item, "mod_revision"), json_text(item, "value")};
    }};

constexpr TxnDialect kEtcdDialect{
    "/v3/kv/txn",
    "compare",
    "success",
    "failure",
    "responses",
    [](std::string& out, const TxnPart& part) {
      append_all(out, R"({"target":"MOD","key":")", http::encode_base64(part.key),
                 R"(","mod_revision":")", std::to_string(part.before.revision), R"("})");
    },
    [](std::string& out, const TxnPart& part) {
      append_all(out, R"({"request_put":{"key":")", http::encode_base64(part.key), R"(","value":")",
                 http::encode_base64(value_of(part)), R"("}})");
    },
    [](std::string& out, const TxnPart& part) {
      append_all(out, R"({"request_range":{"key":")", http::encode_base64(part.key), R"("}})");
    },
    [](const boost::json::object& result) {
      const auto& items =
          json_array(as_object_or_empty(result.if_contains("response_range")), "kvs");
      const boost::json::object& item = as_object_or_empty(items.if_contains(0));
      return Seen{leading_number(json_text(item, "mod_revision")),
                  http::decode_padded_base64(json_text(item, "value")).value_or("")};
    }};

void append_post(std::string& out, std::string_view path, std::string_view host,
                 std::string_view body) {
  append_all(out, "POST ", path, " HTTP/1.1\r\n", host,
             "Content-Type: application/json\r\nContent-Length: ", std::to_string(body.size()),
             "\r\n\r\n", body);
}

void append_txn(std::string& out, const TxnDialect& dialect, const Transaction& txn,
                std::string_view host) {
  thread_local std::string body;  // keeps its memory, as the buffers of plain requests do
  body.clear();
  const auto add_list = [&](std::string_view name, decltype(dialect.put) member) {
    append_all(body, body.empty() ? "{\"" : ",\"", name, "\":[");
    for (const TxnPart& part : txn.parts) {
      if (member == dialect.put && !part.writes()) continue;
      if (body.back() != '[') body += ',';
      member(body, part);
    }
    body += ']';
  };
  const bool guarded = txn.shape == Transaction::Shape::kGuarded;
  if (guarded) add_list(dialect.conditions, dialect.condition);
  add_list(dialect.then, txn.shape == Transaction::Shape::kRead ? dialect.get : dialect.put);
  if (guarded && txn.reads_on_conflict) add_list(dialect.otherwise, dialect.get);
  body += '}';
  append_post(out, dialect.path, host, body);
}

/// The usual answer, that of a write which took place, is not parsed. etcd leaves out `false`.
Outcome judge_txn(const TxnDialect& dialect, const Transaction& txn, std::string_view body) {
  Outcome outcome{.revision = find_revision(body)};
  const bool reads = txn.shape == Transaction::Shape::kRead;
  if (!reads && body.find(R"("succeeded":true)") != body.npos) return outcome;
  const boost::json::object answer = json_object(body);
  if (!reads && json_text(answer, "succeeded") == "true") return outcome;
  for (const boost::json::value& result : json_array(answer, dialect.results))
    outcome.seen.push_back(dialect.seen(as_object_or_empty(&result)));
  const std::size_t expected = reads || txn.reads_on_conflict ? txn.parts.size() : 0;
  if (outcome.seen.size() != expected || (expected == 0 && outcome.revision == 0))
    return {Outcome::Result::kError, "not_a_node"};
  if (!reads) outcome.result = Outcome::Result::kConflict;
  return outcome;
}

}  // namespace

void append_cairn_txn(std::string& out, const Transaction& txn, std::string_view host) {
  append_txn(out, kCairnDialect, txn, host);
}

void append_etcd_txn(std::string& out, const Transaction& txn, std::string_view host) {
  append_txn(out, kEtcdDialect, txn, host);
}

void append_claim(std::string& out, const Work& work, std::string_view host) {
  append_post(out, kCairnDialect.path, host,
              std::format(R"({{"then":[{{"claim":"{}","under":"{}","ttl":"{}ms"}}]}})", work.prefix,
                          work.claims, work.claim_ttl().count()));
}

void append_finish(std::string& out, const Work& work, const Operation& finish,
                   std::string_view value, std::string_view host) {
  append_post(out, kCairnDialect.path, host,
              std::format(R"({{"if":[{{"key":"{0}","create_revision":{1}}},)"
                          R"({{"key":"{2}","mod_revision":{3}}}],)"
                          R"("then":[{{"delete":"{2}"}},{{"delete":"{0}"}},)"
                          R"({{"put":"{4}","value":"{5}"}}]}})",
                          claim_key_of(work, finish.key), finish.receipt, key_of(work, finish.key),
                          finish.job_revision, key_of(work, finish.key + work.keys), value));
}

Outcome judge_job(const Work& work, std::string_view body) {
  const boost::json::object answer = json_object(body);
  if (!answer.contains("succeeded")) return {Outcome::Result::kError, "not_a_node"};
  Outcome outcome{.revision = json_number(answer, "revision")};
  if (json_text(answer, "succeeded") != "true") outcome.result = Outcome::Result::kConflict;
  const auto& result = as_object_or_empty(json_array(answer, "results").if_contains(0));
  for (const boost::json::object& job : json_objects(result, "items")) {
    outcome.job = number_of_key(json_text(job, "key"), work.prefix);
    outcome.job_revision = json_number(job, "mod_revision");
  }
  return outcome;
}

Outcome judge_cairn_txn(const Transaction& txn, std::string_view body) {
  return judge_txn(kCairnDialect, txn, body);
}

Outcome judge_etcd_txn(const Transaction& txn, std::string_view body) {
  return judge_txn(kEtcdDialect, txn, body);
}

std::uint64_t find_revision(std::string_view json) {
  constexpr std::string_view kName = R"("revision":)";
  const std::size_t name = json.find(kName);
  if (name == json.npos) return 0;
  const std::size_t digits = json.find_first_not_of("\" ", name + kName.size());
  return leading_number(json.substr(std::min(digits, json.size())));
}

}  // namespace cairn::tools::bench
