#include "cairn/kv/members.h"

namespace cairn::kv {

std::string label_text(const std::vector<MetricLabel>& labels) {
  std::string out;
  for (const auto& [name, value] : labels) {
    out.append(out.empty() ? "" : ",").append(name).append("=\"");
    for (const char c : value) {
      if (c == '\\' || c == '"' || c == '\n') out += '\\';
      out += c == '\n' ? 'n' : c;
    }
    out += '"';
  }
  return out;
}

}  // namespace cairn::kv
