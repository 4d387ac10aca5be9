// One connection to a node's native door: the hello, and the requests that wait for their answers.
// Client thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kv/client/call.h"
#include "net/stream/frame_stream.h"

namespace cairn::kv::client {

class LinkHost {
 public:
  virtual ~LinkHost() = default;
  [[nodiscard]] virtual Micros now() const = 0;
  [[nodiscard]] virtual const Secret& token() const = 0;
  /// 0: not known yet.
  [[nodiscard]] virtual std::uint64_t cluster_id() const = 0;
  /// False: it is another cluster's, or none's.
  [[nodiscard]] virtual bool hello(Link& link, std::uint64_t cluster_id, NodeNumber node,
                                   door::ServerHello hello) = 0;
  virtual void map_changed(ClusterMap map) = 0;
  virtual void answered(Link& link, CallPtr call, door::Reply reply) = 0;
  /// The answer is to one of Call::earlier.
  virtual void answered_late(Link& link, CallPtr call, door::Reply reply) = 0;
  /// All that came at once has been told.
  virtual void caught_up(Link& link) = 0;
  /// The link is gone; these calls had no answer.
  virtual void link_lost(Link& link, std::vector<CallPtr> calls, const std::string& why) = 0;
  /// The node wants no more requests on this link.
  virtual void link_refused(Link& link, const door::Goodbye& word) = 0;
};

class Link final : public net::FrameStream::Owner {
 public:
  /// Dials. `host` outlives it.
  Link(LinkHost& host, net::AsioLoop& loop, std::uint64_t client_number, const std::string& address,
       std::shared_ptr<net::TlsContext> tls);
  ~Link();

  [[nodiscard]] bool up() const { return state_ == State::kUp; }
  /// Its node is avoided for its silence, and has served no call since.
  [[nodiscard]] bool is_suspect() const { return is_suspect_; }
  void set_suspect(bool is_suspect) { is_suspect_ = is_suspect; }
  /// Its token has been replaced: it takes no further calls, and is closed when it has none.
  [[nodiscard]] bool retired() const { return retired_; }
  void retire() { retired_ = true; }
  [[nodiscard]] std::size_t in_flight() const { return in_flight_; }
  /// No answer is awaited, not even a late one.
  [[nodiscard]] bool is_unused() const { return free_.size() == slots_.size(); }
  /// Counts the calls in flight that wait for a lock or for events.
  [[nodiscard]] std::size_t waits() const { return waits_; }
  /// Waits get half of the places at most, so that other calls still get through.
  [[nodiscard]] bool has_room_for_wait() const { return waits_ < (limits_.in_flight_max + 1) / 2; }
  /// The node owes an answer that should not take long.
  [[nodiscard]] bool owes() const { return in_flight_ > waits_ || pinged_; }
  [[nodiscard]] bool owes_ping() const { return pinged_; }
  [[nodiscard]] NodeNumber node() const { return node_; }
  /// Says whether the connection has taken `timeout` since it began to try its last address. Call
  /// it regularly until the link is up.
  [[nodiscard]] bool has_dialled_for(Micros timeout);
  /// When the last bytes came, or the node began to owe an answer.
  [[nodiscard]] Micros heard_at() const { return heard_at_; }
  /// There is place for one more request of so many bytes.
  [[nodiscard]] bool has_room(std::size_t bytes) const;
  [[nodiscard]] std::size_t frame_bytes_max() const { return limits_.frame_bytes_max; }

  /// The call's request, as it now is, with what is left of its time. Needs room.
  void send(const CallPtr& call, std::uint32_t left_ms);
  /// Asks the node to end the call's wait and answer it.
  void cancel(const Call& call);
  /// Asks for a sign of life.
  void ping();
  /// Its answer is not waited for any more.
  void forget(Call& call);
  /// Frees the call for another attempt, and makes this one part of Call::earlier.
  void set_aside(Call& call);
  /// Undoes set_aside(). Returns false if the call has no earlier attempt here.
  [[nodiscard]] bool resume(Call& call);
  /// Gives up all of Call::earlier.
  static void forget_earlier(Call& call);
  /// Calls under way that may be sent elsewhere as well.
  [[nodiscard]] std::vector<CallPtr> repeatable() const;
  /// Closes; what was under way is told as lost.
  void lose(const std::string& why);
  /// Closes without a word; what was under way comes back.
  [[nodiscard]] std::vector<CallPtr> close();

 private:
  enum class State { kDialling, kHello, kUp, kRefused, kClosed };
  struct Slot {
    CallPtr call;  // null: free, or forgotten
    std::uint32_t generation = 0;
  };

  void on_connected() override;
  void on_frame(const net::FrameView& frame) override;
  void on_read_end() override;
  void on_bad_frame(const char* reason) override { lose(reason); }
  void on_closed(const char* reason) override { lose(reason); }

  void on_hello(const net::FrameHeader& header, std::string_view payload);
  void on_answer(std::string_view payload);
  void write(const door::Request& request);
  void attach(Call& call, std::uint32_t slot);
  void detach(Call& call);
  void free_slot(std::uint32_t slot);
  void cancel_slot(std::uint32_t slot);
  [[nodiscard]] std::uint64_t request_id(std::uint32_t slot) const {
    return (std::uint64_t{slots_[slot].generation} << 32) | slot;
  }
  /// Removes this link from Call::earlier, and returns the slot that it had there.
  std::optional<std::uint32_t> take_earlier(Call& call);

  LinkHost& host_;
  const std::uint64_t client_number_;
  const std::shared_ptr<net::FrameStream> stream_;
  State state_ = State::kDialling;
  NodeNumber node_ = 0;
  door::ServerHello limits_;  // its map was handed on
  std::vector<Slot> slots_;
  std::vector<std::uint32_t> free_;
  std::size_t in_flight_ = 0;
  std::size_t bytes_in_flight_ = 0;
  std::size_t waits_ = 0;
  bool pinged_ = false;
  bool is_suspect_ = false;
  bool retired_ = false;
  Micros begun_;
  Micros heard_at_;
  std::string broken_;  // close when what is being read has been told: why
};

}  // namespace cairn::kv::client
