// Turns the bytes of a connection into calls, and their responses into bytes. It has no socket and
// no clock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "cairn/http/server.h"
#include "http/etcd/transport/exchange.h"
#include "http/wire/host_policy.h"

namespace cairn::http::etcd {

class Protocol {
 public:
  class Owner {
   public:
    /// It may set the head's refusal.
    [[nodiscard]] virtual std::shared_ptr<Exchange> make_call(CallHead& head) = 0;
    /// Asks for advance() and produce(), but not from inside this call.
    virtual void wake() = 0;
    [[nodiscard]] virtual bool may_hold(std::size_t more_bytes) = 0;
    virtual void count_memory_refusal() = 0;
    virtual void count_malformed() = 0;
    /// Returns the text of HTTP's Date field.
    [[nodiscard]] virtual std::string_view date() = 0;

   protected:
    ~Owner() = default;
  };

  /// Since when the client has kept the server waiting. Time::max() means that it does not.
  struct Delays {
    Time head = Time::max();
    Time request = Time::max();
    Time response = Time::max();  // of calls with one response
    std::size_t response_bytes = 0;
    Time stream = Time::max();
  };

  Protocol(Owner& owner, const ServerOptions& limits) : owner_(owner), limits_(limits) {}
  virtual ~Protocol() { cancel_all(); }
  Protocol(const Protocol&) = delete;
  Protocol& operator=(const Protocol&) = delete;

  /// Returns how many bytes it has taken. The others must be offered again.
  [[nodiscard]] virtual std::size_t consume(std::string_view bytes) = 0;
  /// Lets the calls act on what has come.
  void advance();
  [[nodiscard]] bool can_advance() const { return !changed_.empty(); }
  /// Appends the next bytes to send, if there are any.
  virtual void produce(std::string& out) = 0;
  /// Takes no new call, and ends those that would last.
  void drain();
  /// Says whether the connection is over once all that was produced is sent.
  [[nodiscard]] virtual bool is_done() const = 0;
  [[nodiscard]] virtual bool ends_body_by_close() const { return false; }
  void cancel_all();

  [[nodiscard]] Delays tick(Time now);
  [[nodiscard]] bool has_calls() const { return !open_.empty(); }
  [[nodiscard]] bool has_lasting_call() const;
  [[nodiscard]] virtual std::size_t held_bytes() const { return held_; }

 protected:
  /// What has come only in part, and belongs to no call yet.
  enum class Partial { kNothing, kHead, kBody };

  [[nodiscard]] Owner& owner() const { return owner_; }
  [[nodiscard]] const ServerOptions& limits() const { return limits_; }
  [[nodiscard]] static Exchange::Flow& flow_of(Exchange& call) { return call.flow_; }
  [[nodiscard]] Exchange* find(std::int32_t id) const;
  Exchange& open(std::int32_t id, CallHead&& head);
  static void note_input(Exchange& call) { call.note_change(); }
  static void take_output(Exchange& call, std::size_t bytes);
  /// Cancels the call unless it has ended.
  void release(std::int32_t id);

 private:
  friend class Exchange;
  /// The call has new output, has ended, or has taken requests.
  virtual void on_change(Exchange& call) = 0;
  virtual void refuse_new_calls() = 0;
  [[nodiscard]] virtual Partial partial() const = 0;

  Owner& owner_;
  const ServerOptions& limits_;
  std::unordered_map<std::int32_t, std::shared_ptr<Exchange>> open_;
  std::vector<std::shared_ptr<Exchange>> changed_;
  std::size_t held_ = 0;
  std::optional<Time> partial_since_;
  bool draining_ = false;
};

[[nodiscard]] std::unique_ptr<Protocol> make_grpc(Protocol::Owner& owner,
                                                  const ServerOptions& limits);
[[nodiscard]] std::unique_ptr<Protocol> make_gateway(Protocol::Owner& owner,
                                                     const ServerOptions& limits,
                                                     const HostPolicy& policy);
/// Chooses by a connection's first bytes. Returns null while there are too few.
[[nodiscard]] std::unique_ptr<Protocol> make_protocol(std::string_view first_bytes,
                                                      Protocol::Owner& owner,
                                                      const ServerOptions& limits,
                                                      const HostPolicy& policy);

}  // namespace cairn::http::etcd
