#include "http/etcd/transport/call_head.h"

#include "http/etcd/wire/grpc.h"
#include "http/wire/bearer.h"

namespace cairn::http::etcd {

void CallHead::read_field(std::string_view name, std::string_view value) {
  constexpr std::string_view kGatewayPrefix = "grpc-metadata-";
  if (name.starts_with(kGatewayPrefix)) name.remove_prefix(kGatewayPrefix.size());
  if (name == "grpc-timeout") {
    timeout = wire::parse_grpc_timeout(value);
    if (!timeout) refusal = {wire::Code::kInvalidArgument, "grpc-timeout is malformed"};
  } else if (name == "token") {
    token = value;
  } else if (name == "authorization" && token.empty()) {
    // etcd's clients send a token without a scheme.
    token = !value.contains(' ') ? value : bearer_token(value);
  } else if (name == "traceparent") {
    trace = kv::TraceParent::parse(value).value_or(trace);
  } else if (name == "hasleader") {
    needs_leader = value == "true";
  }
}

}  // namespace cairn::http::etcd
