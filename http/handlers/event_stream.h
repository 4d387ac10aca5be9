// The body of a watch. It takes a batch from the store only while the connection asks for the next
// piece, so a slow client holds nothing here but its cursor. As long as the client keeps up, one
// request to the store brings batch after batch.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "cairn/kv/events.h"
#include "http/handlers/handlers.h"
#include "http/wire/response.h"

namespace cairn::http {

/// Says whether asking the store again soon may end this error.
[[nodiscard]] bool is_passing(const kv::Error& error) noexcept;

/// An EventSource gives up for good at any status but 200. So this turns a 429 or a 503 into a
/// stream that names the refusal in a comment and ends, after which the client connects again.
void tell_passing_refusal_in_stream(Response& response);

class EventStream final : public BodyStream, public std::enable_shared_from_this<EventStream> {
 public:
  /// A stop ends the stream in an orderly way.
  EventStream(HandlerContext& context, kv::WatchOptions watch, std::stop_token stop);

  /// Makes the first piece of the store's answer to `watch`. Call it once, before next().
  void begin(const kv::Result<kv::EventBatch>& first);
  void next(kv::Callback<std::optional<std::string>> done) override;

 private:
  /// It is set while the connection waits for a piece.
  using Wanted = kv::Callback<std::optional<std::string>>;

  void fetch(Wanted done);
  bool take(const kv::EventBatch& batch, Wanted& wanted);
  void answered(const kv::Result<kv::EventBatch>& batch, Wanted wanted);
  [[nodiscard]] bool must_wait(std::size_t bytes) const;
  std::string tell_batch(const kv::EventBatch& batch);
  std::string tell_error(const kv::Error& error);

  HandlerContext& context_;
  kv::WatchOptions watch_;  // Its cursor moves with what has been told.
  const std::stop_token stop_;
  std::string first_piece_;
  /// It belongs to the request that is under way, because it owns the connection, which owns this.
  std::weak_ptr<Wanted> wanted_;
  std::optional<kv::Revision> told_;  // the newest revision that the client has an id for
  bool told_filtered_ = false;        // what the last progress said
  std::optional<std::chrono::steady_clock::time_point> failing_since_;
  bool pause_ = false;
  bool ended_ = false;
};

}  // namespace cairn::http
