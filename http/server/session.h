// One connection: reads requests, starts them, writes the answers in order, and closes politely.
// Callbacks, no coroutine: this is the hot path. Its bytes go through a net::Stream.
//
// Everything runs on its door's thread. The object lives as long as it is open, or a call of the
// backend holds it. `pump()` is the one place where it goes on: what happens changes the state and
// calls it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "http/server/door.h"
#include "http/server/exchanges.h"
#include "http/server/guest.h"
#include "http/server/waits.h"
#include "http/wire/in_buffer.h"
#include "http/wire/request_reader.h"
#include "net/stream/stream.h"

namespace cairn::http {

class Session final : public net::HostedConnection,
                      public AnswerSink,
                      private net::Stream::Owner,
                      public std::enable_shared_from_this<Session> {
 public:
  Session(std::shared_ptr<Door> door, net::AsioLoop& loop);

  /// Serves the connection or, if it is `over_limit`, refuses its first request and closes it.
  void start(net::Socket socket, bool over_limit, std::shared_ptr<net::TlsContext> tls);

  void answer(std::uint64_t id, Response&& response) override;
  std::optional<std::stop_token> begin_wait(std::uint64_t id) override;
  [[nodiscard]] bool hung_up() const override { return closed_ || end_of_input_; }

  [[nodiscard]] bool established() const override {
    return !stream_.uses_tls() || stream_.tls() != nullptr;
  }
  [[nodiscard]] Status poll(Time now) override;
  void on_timeout(Phase phase) override;
  void drain() override;
  void abort(AbortCause cause) override;

 private:
  // Going on.
  void pump();
  bool step();
  bool on_event(RequestReader::Event event);
  void on_incomplete();
  bool settle();
  [[nodiscard]] std::size_t unsent_max() const;
  [[nodiscard]] bool room() const;
  [[nodiscard]] bool rests() const;
  [[nodiscard]] bool finished() const;

  // Requests and answers.
  void admit();
  void begin_call(Call&& call);
  void refuse(const Refusal& refusal);
  void refuse_over_limit(bool has_request);
  void answer_and_close(Response&& response, bool to_head);
  void send_done();
  void pull();
  void pulled(kv::Result<std::optional<std::string>> piece);
  void send_continue();
  void recharge();

  // The stream.
  void on_received(std::size_t bytes) override;
  void on_sent() override;
  void on_failed(const char*) override { close(); }
  void read();
  void read_some(InBuffer::Expect expect);
  void write();
  void let_go_of_sent();
  [[nodiscard]] Time write_deadline() const;
  void linger();
  void linger_read();
  void close();

  const std::shared_ptr<Door> door_;
  net::Stream stream_;
  InBuffer in_;
  RequestReader reader_;
  Exchanges exchanges_;
  Waits waits_;
  std::shared_ptr<Guest>
      guest_;                 // of the latest request. A watch is the last, so it keeps its own.
  std::optional<Call> held_;  // read, but must wait for an earlier one (see conflict())

  // The body of the answer at the front, when it comes piece by piece; its head has been sent.
  std::shared_ptr<BodyStream> streaming_;
  bool in_chunks_ = true;  // else it ends with the connection
  bool watching_ = false;  // The last answer of this connection is a stream of events.

  std::string out_;      // answers to be sent
  std::string sending_;  // answers being sent
  std::size_t lingered_ = 0;

  bool over_limit_ = false;
  bool pumping_ = false;
  bool reading_ = false;
  bool writing_ = false;
  bool pulling_ = false;
  bool cut_short_ = false;  // the streamed body broke: no last chunk tells the client that it did
  bool continue_due_ = false;
  bool no_more_ = false;       // no further request will be read
  bool winding_down_ = false;  // nor any whose first byte has not come
  bool end_of_input_ = false;
  bool said_close_ = false;  // the last answer had "Connection: close"
  bool lingering_ = false;
  bool closed_ = false;

  const Clock::time_point accepted_ = Clock::now();
  Clock::time_point request_began_;  // of the one being read
  Clock::time_point idle_since_ = accepted_;
  Clock::time_point write_deadline_;
  Clock::time_point lingering_since_;
};

}  // namespace cairn::http
