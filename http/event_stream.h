// The body of a watch. It asks the store for the next batch only when the connection asks for the
// next piece, so a slow client holds nothing here but its cursor.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "cairn/kv/events.h"
#include "http/handlers.h"
#include "http/response.h"

namespace cairn::http {

/// Says whether asking the store again soon may end this error.
[[nodiscard]] bool is_passing(kv::Errc error) noexcept;

class EventStream final : public BodyStream, public std::enable_shared_from_this<EventStream> {
 public:
  /// A stop ends the stream in an orderly way.
  EventStream(HandlerContext& context, kv::WatchOptions watch, std::stop_token stop);

  /// Makes the first piece of the store's answer to `watch`. Call it once, before next().
  void begin(const kv::Result<kv::EventBatch>& first);
  void next(kv::Callback<std::optional<std::string>> done) override;

 private:
  void fetch(kv::Callback<std::optional<std::string>> done);
  std::string tell_batch(const kv::EventBatch& batch);
  std::string tell_error(const kv::Error& error);

  HandlerContext& context_;
  kv::WatchOptions watch_;  // Its cursor moves with what has been told.
  const std::stop_token stop_;
  std::string first_piece_;
  std::optional<kv::Revision> told_;  // the newest revision that the client has an id for
  std::optional<std::chrono::steady_clock::time_point> failing_since_;
  bool pause_ = false;
  bool ended_ = false;
};

}  // namespace cairn::http
