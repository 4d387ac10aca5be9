// The order in which an event loop serves its streams. Asio reports sockets as they become ready;
// this class puts peers before clients, and gathers what a turn has to send.
//
// A turn is one piece of the loop's work: a batch of tasks, of timers or of reads. It reads only a
// bounded number of clients, so a peer's wait does not grow with the number that have sent. Only
// the thread that has the loop's turn may use this class, except where a function says otherwise.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <exception>
#include <functional>
#include <list>
#include <memory>
#include <utility>
#include <vector>

namespace boost::asio {
class io_context;  // NOLINT(readability-identifier-naming)
}

namespace cairn::net {

class Turns {
 public:
  /// What Asio has found at a socket.
  struct Input {
    enum class Kind : std::uint8_t { kRead, kReadable, kFailed };
    Kind kind = Kind::kRead;
    std::size_t bytes = 0;  // that were read; 0 is the end of the input
  };

  /// A stream. None of its functions runs inside its own call to Turns, or after it has left.
  class Party {
   protected:
    ~Party() = default;

   private:
    friend class Turns;

    /// Hands the input to the stream's owner, and returns the number of bytes.
    virtual std::size_t read(Input input) = 0;
    virtual void on_turn_end() = 0;
    virtual void write() = 0;
    /// Has Asio call arrived() once the socket has input.
    virtual void await_input() = 0;
    /// Gives up the socket, because the loop is being destroyed.
    virtual void close() noexcept = 0;

    std::list<std::shared_ptr<Party>>::iterator place_;
    bool has_joined_ = false;
    bool is_peer_ = false;
  };

  /// `request_turn` asks the loop for a turn that calls read_arrivals(). `on_broken` gets what a
  /// party throws.
  Turns(boost::asio::io_context& context, std::function<void()> request_turn,
        std::function<void(std::exception_ptr)> on_broken);
  ~Turns();
  Turns(const Turns&) = delete;
  Turns& operator=(const Turns&) = delete;

  /// Unlike AsioLoop::context(), this does not end the borrowing of turns. So a handler on it has
  /// no turn, and may call only arrived() and AsioLoop::post(). Any thread may call this.
  [[nodiscard]] boost::asio::io_context& context() const { return context_; }

  /// Keeps the party alive until the end of the turn in which it leaves.
  void join(std::shared_ptr<Party> party);
  void leave(Party& party) noexcept;
  /// Has the party served first in every turn. This is for the few connections to peers, whose
  /// heartbeats must not wait behind clients.
  static void prioritise(Party& party) { party.is_peer_ = true; }

  /// Has the party read in one of the next turns. Only on the loop's own thread.
  void arrived(std::weak_ptr<Party> party, Input input);

  // Each asks for one call at the end of the turn. The calls are made in this order.
  void notify_soon(Party& party) { add(to_notify_, party); }
  void write_soon(Party& party) { add(to_write_, party); }
  void await_input_soon(Party& party) { add(to_await_, party); }

  /// Has `task` run after each turn. It replaces any task that was set before.
  void after_each_turn(std::function<void()> task) { after_turn_ = std::move(task); }
  /// Makes sure that a turn ends soon, by requesting one if none is running.
  void ensure_turn() {
    if (!in_turn_) request_turn_();
  }

  // Only the event loop itself calls the functions below.

  /// Says whether so many sockets have arrived since the last call that the kernel may have more to
  /// report. The turn must then wait for those, because a peer or the alarm may be among them. It
  /// needs no turn, and only the loop's own thread calls it.
  [[nodiscard]] bool expects_more_arrivals();
  void begin_turn() { in_turn_ = true; }
  /// Reads all peers and some clients. Returns false if nothing had arrived.
  bool read_arrivals();
  /// Makes the notifications and writes that have been asked for.
  void flush();
  void end_turn();
  /// Ends a turn that ran on another thread than the loop's. It writes only if all writes are to
  /// peers, and otherwise asks for another turn.
  void end_borrowed_turn();

 private:
  using Parties = std::vector<std::shared_ptr<Party>>;
  struct Arrival {
    std::weak_ptr<Party> party;
    Input input;
  };

  void add(Parties& list, Party& party);
  void tell(Party& party, auto what);
  void tell_all(Parties& list, void (Party::*what)());
  void read_clients();
  void finish_turn();

  boost::asio::io_context& context_;
  const std::function<void()> request_turn_;
  const std::function<void(std::exception_ptr)> on_broken_;
  std::vector<Arrival> arrivals_;  // This and the next belong to the loop's thread.
  std::size_t uncounted_arrivals_ = 0;
  std::deque<std::pair<std::shared_ptr<Party>, Input>>
      clients_;  // They have input, and wait to be read.
  Parties to_notify_, to_write_, to_await_, being_told_;
  std::list<std::shared_ptr<Party>> joined_;
  std::list<std::shared_ptr<Party>> left_;  // These may still be on the stack.
  std::function<void()> after_turn_;
  bool in_turn_ = false;
};

}  // namespace cairn::net
