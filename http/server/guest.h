// The store as one client may use it. Handlers get no other backend than a guest's, so the server
// never acts with the program's rights on behalf of a client (hazard A6).
#pragma once

#include <cstdint>
#include <memory>

#include "cairn/kv/auth.h"
#include "http/handlers/handlers.h"
#include "net/stream/stream.h"

namespace cairn::http {

class Guest {
 public:
  /// `server` is the server's own context, and `backend` has the rights of `credentials`.
  Guest(const HandlerContext& server, kv::Credentials credentials, bool is_stranger,
        std::shared_ptr<Backend> backend, const kv::TraceParent& trace = {});

  /// Returns the guest who shows `token` on this connection. That is `last` if the token is the
  /// same, so a kept connection has its token looked up once. A proxy may send each request of a
  /// connection for somebody else.
  [[nodiscard]] static std::shared_ptr<Guest> showing(const kv::Secret& token,
                                                      std::shared_ptr<Guest> last,
                                                      const HandlerContext& server,
                                                      const net::Stream& stream);
  /// Returns the same guest with its calls in the trace of `parent`, or in none if that is empty.
  [[nodiscard]] static std::shared_ptr<Guest> traced(const kv::TraceParent& parent,
                                                     std::shared_ptr<Guest> last,
                                                     const HandlerContext& server);
  /// Returns the guest for this call alone, which differs if it is a write with Cairn-Min-Revision.
  [[nodiscard]] static std::shared_ptr<Guest> making(const Call& call,
                                                     const std::shared_ptr<Guest>& guest,
                                                     const HandlerContext& server);

  [[nodiscard]] HandlerContext& context() { return context_; }
  [[nodiscard]] const std::string& address() const { return credentials_.address; }
  /// See net::is_stranger().
  [[nodiscard]] bool is_stranger() const { return is_stranger_; }
  /// Returns a number that is the same for all tokens and certificates of one user. Credentials
  /// that name no user count by themselves, and showing none gives 0.
  [[nodiscard]] std::uint64_t identity() const;

 private:
  const kv::Credentials credentials_;
  const bool is_stranger_;
  const std::shared_ptr<Backend> backend_;
  const kv::TraceParent trace_;
  HandlerContext context_;
};

}  // namespace cairn::http
