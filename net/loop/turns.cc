#include "net/loop/turns.h"

#include <algorithm>

namespace cairn::net {
namespace {

// A turn stops reading from clients after this many reads or bytes. The others keep their place.
constexpr std::size_t kClientReadsPerTurn = 128;
constexpr std::size_t kClientBytesPerTurn = 256U << 10;
// Answers leave after this many reads, so that their clients work while the next ones are served.
constexpr std::size_t kReadsBetweenWrites = 8;
// Asio takes 128 events from the kernel at a time, and not each of them is an arrival.
constexpr std::size_t kManyArrivals = 32;

}  // namespace

Turns::Turns(boost::asio::io_context& context, std::function<void()> request_turn,
             std::function<void(std::exception_ptr)> on_broken)
    : context_(context), request_turn_(std::move(request_turn)), on_broken_(std::move(on_broken)) {}

Turns::~Turns() {
  while (!joined_.empty()) {
    Party& party = *joined_.front();
    leave(party);
    party.close();
  }
}

void Turns::join(std::shared_ptr<Party> party) {
  Party& joining = *party;
  if (joining.has_joined_) return;
  joining.place_ = joined_.insert(joined_.end(), std::move(party));
  joining.has_joined_ = true;
}

void Turns::leave(Party& party) noexcept {
  if (std::exchange(party.has_joined_, false)) left_.splice(left_.end(), joined_, party.place_);
}

void Turns::arrived(std::weak_ptr<Party> party, Input input) {
  arrivals_.push_back({std::move(party), input});
  ++uncounted_arrivals_;
  request_turn_();
}

bool Turns::expects_more_arrivals() {
  return std::exchange(uncounted_arrivals_, 0) >= kManyArrivals;
}

void Turns::add(Parties& list, Party& party) {
  if (!party.has_joined_) return;
  list.push_back(*party.place_);
  ensure_turn();
}

/// One party's exception must not cost the others their calls.
void Turns::tell(Party& party, auto what) {
  if (!party.has_joined_) return;
  try {
    std::invoke(what, party);
  } catch (...) {
    on_broken_(std::current_exception());
  }
}

/// Peers come first. What the calls add to the list stays in it.
void Turns::tell_all(Parties& list, void (Party::*what)()) {
  if (list.empty()) return;
  being_told_.swap(list);
  for (auto& party : being_told_)
    if (party->is_peer_) tell(*std::exchange(party, nullptr), what);
  for (const auto& party : being_told_)
    if (party) tell(*party, what);
  being_told_.clear();
}

bool Turns::read_arrivals() {
  const bool any = !arrivals_.empty() || !clients_.empty();
  for (Arrival& arrival : arrivals_) {
    auto party = std::exchange(arrival.party, {}).lock();
    if (party && party->is_peer_) {
      tell(*party, [&arrival](Party& peer) { peer.read(arrival.input); });
    } else if (party) {
      clients_.emplace_back(std::move(party), arrival.input);
    }
  }
  arrivals_.clear();
  if (!clients_.empty()) read_clients();
  return any;
}

void Turns::read_clients() {
  flush();  // What is due for peers leaves before any client is read.
  std::size_t reads = 0;
  std::size_t bytes = 0;
  while (!clients_.empty() && reads < kClientReadsPerTurn && bytes < kClientBytesPerTurn) {
    const auto [client, input] = std::move(clients_.front());
    clients_.pop_front();
    tell(*client, [&bytes, input](Party& party) { bytes += party.read(input); });
    if (++reads % kReadsBetweenWrites == 0) tell_all(to_write_, &Party::write);
  }
}

void Turns::flush() {
  tell_all(to_notify_, &Party::on_turn_end);
  tell_all(to_write_, &Party::write);
}

/// Asio's reads begin last, since each first tries its socket, and no answer should wait for that.
/// By then a busy client has often sent again, which saves a system call.
void Turns::end_turn() {
  flush();
  tell_all(to_await_, &Party::await_input);
  finish_turn();
}

void Turns::end_borrowed_turn() {
  const auto is_peer = [](const auto& party) { return party->is_peer_; };
  if (std::ranges::all_of(to_notify_, is_peer) && std::ranges::all_of(to_write_, is_peer)) flush();
  finish_turn();
}

void Turns::finish_turn() {
  while (!left_.empty()) {
    const auto last = std::move(left_.back());  // Its destructor may have another leave.
    left_.pop_back();
  }
  in_turn_ = false;
  if (!clients_.empty() || !to_notify_.empty() || !to_write_.empty() || !to_await_.empty())
    request_turn_();
  if (after_turn_) after_turn_();
}

}  // namespace cairn::net
