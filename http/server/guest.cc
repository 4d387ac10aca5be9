#include "http/server/guest.h"

#include <cstddef>
#include <functional>
#include <string_view>
#include <utility>

#include "http/routing/params.h"
#include "kv/store/host/store_loop.h"
#include "net/stream/strangers.h"
#include "net/tls/tls_session.h"

namespace cairn::http {
namespace {

/// The time that it takes does not depend on where two tokens differ.
bool is_same_token(std::string_view a, std::string_view b) {
  if (a.size() != b.size()) return false;
  if (a.data() == b.data()) return true;
  unsigned difference = 0;
  for (std::size_t i = 0; i < a.size(); ++i) difference |= static_cast<unsigned char>(a[i] ^ b[i]);
  return difference == 0;
}

kv::Credentials credentials_of(const net::Stream& stream) {
  kv::Credentials shown{.address = stream.socket().remote_address().host()};
  if (stream.tls() != nullptr) shown.certificate_name = stream.tls()->peer_common_name();
  return shown;
}

}  // namespace

Guest::Guest(const HandlerContext& server, kv::Credentials credentials, bool is_stranger,
             std::shared_ptr<Backend> backend, const kv::TraceParent& trace)
    : credentials_(std::move(credentials)),
      is_stranger_(is_stranger),
      backend_(std::move(backend)),
      trace_(trace),
      context_{*backend_,
               server.options,
               server.own_metrics,
               server.close_connections,
               server.watchers_over_budget,
               [&store = server.backend] { return store.takes_requests(); }} {}

std::uint64_t Guest::identity() const {
  // Users get the even numbers, and credentials that name none the odd ones.
  if (const std::uint64_t user = backend_->user(); user != 0) return user << 1;
  const std::string_view token = credentials_.token.reveal();
  const std::string_view shown = token.empty() ? credentials_.certificate_name : token;
  return shown.empty() ? 0 : std::hash<std::string_view>()(shown) | 1;
}

std::shared_ptr<Guest> Guest::showing(const kv::Secret& token, std::shared_ptr<Guest> last,
                                      const HandlerContext& server, const net::Stream& stream) {
  if (last && is_same_token(last->credentials_.token.reveal(), token.reveal())) return last;
  kv::Credentials shown = last ? last->credentials_ : credentials_of(stream);
  shown.token = token;
  const bool stranger = last ? last->is_stranger_ : net::is_stranger(stream.socket(), stream.tls());
  return std::make_shared<Guest>(server, shown, stranger, server.backend.as(shown, stranger));
}

std::shared_ptr<Guest> Guest::making(const Call& call, const std::shared_ptr<Guest>& guest,
                                     const HandlerContext& server) {
  if (!call.fields.min_revision || !call.is_write()) return guest;
  const kv::Revision named = parse_revision(*call.fields.min_revision).value_or(0);
  std::shared_ptr<Backend> backend = guest->backend_->on_terms({.min_revision = named});
  if (!backend) return guest;
  return std::make_shared<Guest>(server, guest->credentials_, guest->is_stranger_,
                                 std::move(backend), guest->trace_);
}

std::shared_ptr<Guest> Guest::traced(const kv::TraceParent& parent, std::shared_ptr<Guest> last,
                                     const HandlerContext& server) {
  if (parent == last->trace_) return last;
  std::shared_ptr<Backend> backend = last->backend_->traced(parent);
  if (!backend) return last;
  return std::make_shared<Guest>(server, last->credentials_, last->is_stranger_, std::move(backend),
                                 parent);
}

}  // namespace cairn::http
