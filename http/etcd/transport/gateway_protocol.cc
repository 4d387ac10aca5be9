// The JSON gateway on HTTP/1.1. A connection has one call at a time.
#include <boost/algorithm/string/case_conv.hpp>
#include <locale>
#include <utility>
#include <vector>

#include "http/etcd/transport/protocol.h"
#include "http/wire/request_reader.h"

namespace cairn::http::etcd {
namespace {

constexpr std::int32_t kOnlyCall = 1;

CallHead head_with(const std::vector<Field>& fields) {
  CallHead head{.format = wire::Format::kJson};
  for (const Field& field : fields)
    head.read_field(
        boost::algorithm::to_lower_copy(std::string(field.name), std::locale::classic()),
        field.value);
  return head;
}

void find_method(const Request& request, CallHead& head) {
  const std::string_view path =
      std::string_view(request.target).substr(0, request.target.find('?'));
  const wire::MethodInfo* const method = wire::find_json_method(path);
  if (method != nullptr && request.method == Method::kPost)
    head.method = method;
  else if (method != nullptr)
    head.refusal = {wire::Code::kUnimplemented, "send this request with POST"};
  else if (request.method == Method::kGet || request.method == Method::kHead)
    head.page = request.target;
  else if (wire::find_grpc_method(path) != nullptr)
    head.refusal = {wire::Code::kUnimplemented,
                    "cairn: gRPC needs HTTP/2, and this call came as HTTP/1.1; a proxy must offer "
                    "this port only h2 (in HAProxy: alpn h2)"};
  else
    head.refusal = kUnknownMethod;
}

/// Tells append_response() that the body follows by itself.
class LaterBody final : public BodyStream {
  void next(kv::Callback<std::optional<std::string>> done) override {
    done(std::optional<std::string>());
  }
};

class GatewayProtocol final : public Protocol {
 public:
  GatewayProtocol(Owner& owner, const ServerOptions& limits, const HostPolicy& policy)
      : Protocol(owner, limits), reader_(limits, policy, &fields_) {}

  std::size_t consume(std::string_view bytes) override {
    if (closing_) return bytes.size();
    if (has_calls()) return 0;
    const bool had_head = partial() == Partial::kBody;
    const RequestReader::Step step = reader_.next(bytes);
    if (!had_head && partial() == Partial::kBody) head_ = head_with(fields_);
    if (step.event == RequestReader::Event::kRequest) {
      begin_call(reader_.take());
    } else if (step.event == RequestReader::Event::kContinue) {
      continue_due_ = true;
    } else if (step.event == RequestReader::Event::kRefused) {
      owner().count_malformed();
      const Refusal& refusal = reader_.refusal();
      refuse(refusal.code == Code::kTooLarge
                 ? wire::Status(wire::errors::kRequestTooLarge)
                 : wire::Status{wire::Code::kInvalidArgument, refusal.detail});
    } else if (reader_.body_bytes() > 0 && !owner().may_hold(0)) {
      owner().count_memory_refusal();
      refuse(wire::errors::kTooManyRequests);
    }
    return step.consumed;
  }

  void produce(std::string& out) override {
    if (std::exchange(continue_due_, false)) append_continue(out);
    Exchange* const call = find(kOnlyCall);
    if (call == nullptr) return;
    Exchange::Flow& flow = flow_of(*call);
    if (call->streams() && (flow.head_sent || !flow.output.empty())) {
      produce_lines(out, *call);
    } else if (call->ended()) {
      Response response{.status = wire::http_status_of(flow.status->code),
                        .type = flow.output_type,
                        .body = std::move(flow.output)};
      if (response.body.empty() && !flow.status->ok())
        wire::append_json_error(response.body, *flow.status);
      append_response(out, response, owner().date(), head_only_, closing_);
    }
    if (call->ended()) release(kOnlyCall);
  }

  bool is_done() const override { return closing_ && !has_calls(); }
  bool ends_body_by_close() const override { return !in_chunks_; }
  std::size_t held_bytes() const override { return Protocol::held_bytes() + reader_.body_bytes(); }

 private:
  void begin_call(Request request) {
    closing_ = !request.keep_alive;
    head_only_ = request.method == Method::kHead;
    in_chunks_ = !request.http_1_0;
    find_method(request, head_);
    Exchange::Flow& flow = flow_of(open(kOnlyCall, std::move(head_)));
    flow.input = std::move(request.body);
    flow.input_ended = true;
  }

  void refuse(wire::Status status) {
    refuse_new_calls();
    head_only_ = reader_.is_head();
    open(kOnlyCall, {.format = wire::Format::kJson, .refusal = std::move(status)});
  }

  void produce_lines(std::string& out, Exchange& call) {
    Exchange::Flow& flow = flow_of(call);
    if (!std::exchange(flow.head_sent, true))
      append_response(out, {.stream = std::make_shared<LaterBody>(), .until_close = !in_chunks_},
                      owner().date(), false, closing_);
    if (call.ended() && !flow.status->ok())
      wire::append_json_stream_error(flow.output, *flow.status);
    if (in_chunks_) {
      // Some clients take each chunk for one response.
      for (std::string_view rest = flow.output; !rest.empty();) {
        const std::size_t line = rest.find('\n') + 1;
        append_chunk(out, rest.substr(0, line));
        rest.remove_prefix(line);
      }
      if (call.ended()) append_chunk(out, {});
    } else {
      out += flow.output;
    }
    if (!flow.output.empty()) take_output(call, flow.output.size());
  }

  void on_change(Exchange&) override {}

  void refuse_new_calls() override {
    closing_ = true;
    reader_.abandon();
  }

  Partial partial() const override {
    if (reader_.phase() == RequestReader::Phase::kIdle) return Partial::kNothing;
    return reader_.phase() == RequestReader::Phase::kHead ? Partial::kHead : Partial::kBody;
  }

  std::vector<Field> fields_;
  RequestReader reader_;
  CallHead head_;  // of the request that is being read
  bool continue_due_ = false;
  bool closing_ = false;
  bool head_only_ = false;
  bool in_chunks_ = true;
};

}  // namespace

std::unique_ptr<Protocol> make_gateway(Protocol::Owner& owner, const ServerOptions& limits,
                                       const HostPolicy& policy) {
  return std::make_unique<GatewayProtocol>(owner, limits, policy);
}

}  // namespace cairn::http::etcd
