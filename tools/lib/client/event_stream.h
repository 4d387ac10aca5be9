// Cuts a stream of Server-Sent Events, as a node writes them, into events.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace cairn::tools {

struct StreamEvent {
  std::string name;  // empty if the event only carries an id
  std::string id;    // empty if this event has none
  std::string data;
};

class EventStream {
 public:
  void feed(std::string_view bytes) { buffer_.append(bytes); }
  /// Returns the next event once all of it has come. A comment gives an empty event.
  [[nodiscard]] std::optional<StreamEvent> next();

 private:
  std::string buffer_;
};

}  // namespace cairn::tools
