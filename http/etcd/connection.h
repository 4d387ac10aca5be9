// One connection: moves bytes between its stream and its protocol, and tells the host what it waits
// for. What happens changes the state, and pump() is the one place where it goes on.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "http/etcd/services/context.h"
#include "http/etcd/transport/protocol.h"
#include "http/server/guest.h"
#include "http/wire/in_buffer.h"
#include "net/stream/stream.h"

namespace cairn::http::etcd {

class Connection final : public net::HostedConnection,
                         private net::Stream::Owner,
                         private Protocol::Owner,
                         public std::enable_shared_from_this<Connection> {
 public:
  Connection(std::shared_ptr<Context> context, net::AsioLoop& loop);

  /// Serves the connection or, if it is `over_limit`, refuses its first calls and closes it.
  void start(net::Socket socket, bool over_limit, std::shared_ptr<net::TlsContext> tls);

  [[nodiscard]] bool established() const override { return protocol_ != nullptr; }
  [[nodiscard]] Status poll(Time now) override;
  void on_timeout(Phase phase) override;
  void drain() override;
  void abort(AbortCause cause) override;

 private:
  std::shared_ptr<Exchange> make_call(CallHead& head) override;
  void wake() override;
  bool may_hold(std::size_t more_bytes) override;
  void count_memory_refusal() override { ++context_->metrics.refused.memory; }
  void count_malformed() override { ++context_->metrics.refused.request; }
  std::string_view date() override { return context_->door->date(); }

  void on_received(std::size_t bytes) override;
  void on_sent() override;
  void on_turn_end() override { pump(); }
  void on_failed(const char*) override { close(); }

  [[nodiscard]] const ServerOptions& limits() const { return context_->door->options(); }
  void pump();
  void serve();
  void recharge();
  [[nodiscard]] Time write_deadline(const Protocol::Delays& delays, Time now);
  void close();

  const std::shared_ptr<Context> context_;
  net::Stream stream_;
  InBuffer in_;
  InBuffer::Expect expect_ = InBuffer::Expect::kHead;
  std::string sending_;
  std::shared_ptr<Guest> guest_;  // of the latest call
  const Time accepted_ = Clock::now();
  Time idle_since_ = accepted_;
  std::optional<Time> sending_since_;
  std::optional<Time> closing_since_;
  bool over_limit_ = false;
  bool was_active_ = false;  // since the last poll()
  bool pumping_ = false;
  bool reading_ = false;
  bool input_ended_ = false;
  bool draining_ = false;
  std::unique_ptr<Protocol> protocol_;  // null until the first bytes have come
};

}  // namespace cairn::http::etcd
