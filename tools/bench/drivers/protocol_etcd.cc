#include "http/text/encodings.h"
#include "tools/bench/drivers/protocol.h"
#include "tools/bench/drivers/txn_http.h"
#include "tools/bench/workloads/survey.h"
#include "tools/bench/workloads/values.h"
#include "tools/lib/text/json_view.h"

namespace cairn::tools::bench {
namespace {

using Action = Operation::Action;

Outcome show_etcd_page(Survey& survey, std::string_view body) {
  const boost::json::object page = json_object(body);
  if (!page.contains("header")) return {Outcome::Result::kError, "not_a_node"};
  for (const boost::json::object& item : json_objects(page, "kvs"))
    survey.see(http::decode_padded_base64(json_text(item, "key")).value_or(""),
               http::decode_padded_base64(json_text(item, "value")).value_or(""));
  return {};
}

class EtcdProtocol final : public Protocol {
 public:
  EtcdProtocol(const Work& work, bool stamps)
      : work_(work), stamps_(stamps), values_(work.value_size, work.seed) {
    for (std::size_t i = 0; i < ValuePool::kValues; ++i) {
      encoded_.push_back(http::encode_base64(values_.at(i)));
    }
  }

  void append(std::string& out, const Operation& operation, std::string_view host) const override {
    if (operation.action == Action::kTxn) return append_etcd_txn(out, *operation.txn, host);
    const Survey* const survey = operation.survey;
    const std::string key = survey != nullptr ? survey->start() : key_of(work_, operation.key);
    std::string body = "{\"key\":\"" + http::encode_base64(key) + '"';
    if (operation.action == Action::kPut) {
      body += ",\"value\":\"" + value_of(operation) + '"';
    } else if (operation.action != Action::kRemove) {
      if (operation.action == Action::kScan) {
        std::string end =
            http::encode_base64(survey != nullptr ? survey->end() : end_of_keys(work_));
        if (end.empty()) end = "AA==";  // The end "\0" is: to the last key.
        body += ",\"range_end\":\"" + end + "\",\"limit\":" + std::to_string(operation.length);
      }
      if (work_.consistency == Consistency::kEventual && !operation.linearizable) {
        body += ",\"serializable\":true";
      }
    }
    body += '}';
    out += operation.action == Action::kPut      ? "POST /v3/kv/put HTTP/1.1\r\n"
           : operation.action == Action::kRemove ? "POST /v3/kv/deleterange HTTP/1.1\r\n"
                                                 : "POST /v3/kv/range HTTP/1.1\r\n";
    out += host;
    out += "Content-Type: application/json\r\nContent-Length: ";
    out += std::to_string(body.size());
    out += "\r\n\r\n";
    out += body;
  }

  Outcome judge(const Operation& operation, const Answer& answer) const override {
    if (answer.status >= 300) {
      return {.result = Outcome::Result::kError,
              .code = "http_" + std::to_string(answer.status),
              .undone = answer.status < 500,
              .detail = json_text(json_object(answer.body), "message")};
    }
    if (operation.survey != nullptr) return show_etcd_page(*operation.survey, answer.body);
    if (operation.action == Action::kTxn) return judge_etcd_txn(*operation.txn, answer.body);
    Outcome outcome;
    if (operation.action == Action::kGet) {
      if (answer.body.find("\"kvs\"") == answer.body.npos) {
        outcome.result = Outcome::Result::kAbsent;
      } else if (stamps_) {
        outcome.stamp = stamp_of(answer.body);
      }
    } else if (operation.action == Action::kScan) {
      for (auto at = answer.body.find("\"mod_revision\""); at != answer.body.npos;
           at = answer.body.find("\"mod_revision\"", at + 1)) {
        ++outcome.items;
      }
    }
    return outcome;
  }

 private:
  std::string value_of(const Operation& operation) const {
    if (operation.stamp == 0 && !operation.fresh_value)
      return encoded_[operation.value % encoded_.size()];
    std::string value;
    values_.append(value, operation);
    return http::encode_base64(value);
  }

  static std::uint64_t stamp_of(std::string_view body) {
    // 24 characters hold the 16 bytes of the stamp; a shorter value has been refused as an option.
    const auto bytes = http::decode_padded_base64(find_value(body).substr(0, 24));
    return bytes ? read_stamp(*bytes) : 0;
  }

  const Work& work_;
  const bool stamps_;
  const ValuePool values_;
  std::vector<std::string> encoded_;
};

}  // namespace

std::unique_ptr<Protocol> etcd_protocol(const Work& work, bool stamps) {
  return std::make_unique<EtcdProtocol>(work, stamps);
}

}  // namespace cairn::tools::bench
