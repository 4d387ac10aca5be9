#include "kv/command/requests/traits.h"

#include <cstddef>
#include <type_traits>
#include <utility>
#include <variant>

#include "kv/command/requests/requests.h"

namespace cairn::kv {
namespace {

/// The traits of a request. This does not compile if the request's description is incomplete.
template <Described Asked>
using TraitsOf = RequestTraits<Asked>;

/// Calls `look` with the traits of the request's kind and with the request as that kind. It is
/// cheaper than std::visit, to compile and to run, once a variant has more than eleven kinds.
template <std::size_t Index = 0, class AnyRequest, class Look>
auto with_traits(AnyRequest& request, Look look) {
  if constexpr (Index + 1 < std::variant_size_v<Request>)
    if (request.index() != Index) return with_traits<Index + 1>(request, look);
  return look(TraitsOf<std::variant_alternative_t<Index, Request>>(), std::get<Index>(request));
}

template <std::size_t Index = 0>
std::uint64_t bytes_of_reply(const Reply& reply) {
  if constexpr (Index + 1 < std::variant_size_v<Reply>)
    if (reply.index() != Index) return bytes_of_reply<Index + 1>(reply);
  return TraitsOf<std::variant_alternative_t<Index, Request>>::reply_bytes(std::get<Index>(reply));
}

}  // namespace

const char* name_of(const Request& request) {
  return with_traits(request, [](auto traits, auto&) { return traits.kName; });
}

Subject subject_of(const Request& request) {
  return with_traits(request, [](auto traits, auto&) { return traits.kSubject; });
}

Effect effect_of(const Request& request) {
  return with_traits(request, [](auto traits, auto& x) { return traits.effect(x); });
}

bool may_write(const Request& request) {
  return effect_of(request) != Effect::kNone;
}

RoutingKey routing_key_of(const Request& request) {
  return with_traits(request, [](auto traits, auto& x) { return traits.routing_key(x); });
}

Lane lane_of(const Request& request) {
  return with_traits(request, [](auto traits, auto& x) { return traits.lane(x); });
}

PolicyCheck policy_check_of(const Request& request) {
  return with_traits(request, [](auto traits, auto& x) { return traits.policy_check(x); });
}

bool list_needs(const Request& request, NeedList& needs) {
  return with_traits(request, [&needs](auto traits, auto& x) { return traits.needs(x, needs); });
}

void add_audit_acts(const Request& request, AuditRecord& record) {
  with_traits(request, [&record](auto traits, auto& x) { traits.audit(x, record); });
}

std::uint64_t payload_bytes(const Request& request) {
  return with_traits(request, [](auto traits, auto& x) { return traits.bytes(x); });
}

std::uint64_t payload_bytes(const Reply& reply) {
  return bytes_of_reply(reply);
}

std::chrono::milliseconds wait_of(const Request& request) {
  return with_traits(request, [](auto traits, auto& x) { return traits.wait(x); });
}

Timeout timeout_of(const Request& request) {
  return with_traits(request, [](auto, auto& x) { return x.timeout; });
}

std::chrono::milliseconds job_timeout_of(const Request& request) {
  return with_traits(request, [](auto traits, auto&) { return traits.kJobTimeout; });
}

bool asks_to_explain(const Request& request) {
  return with_traits(request, [](auto, auto& x) { return x.explain; });
}

std::stop_token* stop_token_of(Request& request) {
  return with_traits(request, [](auto, auto& x) -> std::stop_token* {
    if constexpr (requires { x.wait; })
      return &x.stop;
    else
      return nullptr;
  });
}

void set_wait(Request& request, std::chrono::milliseconds wait) {
  with_traits(request, [wait](auto, auto& x) {
    if constexpr (requires { x.wait; }) x.wait = wait;
  });
}

void set_timeout(Request& request, Timeout timeout) {
  with_traits(request, [timeout](auto, auto& x) { x.timeout = timeout; });
}

}  // namespace cairn::kv
