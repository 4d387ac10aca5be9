#include "tools/lib/client/event_stream.h"

#include <algorithm>
#include <cstddef>

namespace cairn::tools {

std::optional<StreamEvent> EventStream::next() {
  const std::size_t end = buffer_.find("\n\n");
  if (end == std::string::npos) return std::nullopt;
  StreamEvent event;
  for (std::string_view rest(buffer_.data(), end + 1); !rest.empty();) {
    const std::string_view line = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(line.size() + 1);
    const std::string_view field = line.substr(0, line.find(':'));
    std::string_view value = line.substr(std::min(line.size(), field.size() + 1));
    if (value.starts_with(' ')) value.remove_prefix(1);
    if (field == "event") event.name = value;
    if (field == "id") event.id = value;
    if (field == "data") event.data.append(event.data.empty() ? "" : "\n").append(value);
  }
  buffer_.erase(0, end + 2);
  return event;
}

}  // namespace cairn::tools
