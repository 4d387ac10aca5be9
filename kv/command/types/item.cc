#include "cairn/kv/item.h"

#include <algorithm>
#include <chrono>

#include "kv/command/codec/limits.h"

namespace cairn::kv {
namespace {

constexpr std::chrono::sys_days kRevisionsBegin = std::chrono::year{2024} / 1 / 1;

}  // namespace

Revision revision_of(std::chrono::system_clock::time_point time) {
  using std::chrono::milliseconds;
  const milliseconds since = std::chrono::floor<milliseconds>(time) - kRevisionsBegin;
  const auto count = static_cast<Revision>(std::max(since, milliseconds{0}).count());
  return ((count + 1) << kRevisionCounterBits) - 1;
}

std::chrono::system_clock::time_point time_of(Revision revision) {
  constexpr Revision kLargest = (Revision{1} << 53) - 1;
  return kRevisionsBegin +
         std::chrono::milliseconds(std::min(revision, kLargest) >> kRevisionCounterBits);
}

const char* name_of(ReadPath path) {
  switch (path) {
    case ReadPath::kReadIndex:
      return "read-index";
    case ReadPath::kLease:
      return "lease";
    case ReadPath::kLocal:
      return "local";
    case ReadPath::kPinned:
      return "pinned";
    case ReadPath::kHistory:
      return "history";
  }
  return "unknown";
}

}  // namespace cairn::kv
