// The rights that a request needs, as one flat list (hazard A1). kv/node/access/needs.h checks
// them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"

namespace cairn::kv {

struct Need {
  enum class Right : std::uint8_t { kRead, kWrite, kLease, kAdmin, kBackup };
  enum class Extent : std::uint8_t {
    kKey,          // on `key`
    kPrefix,       // on every key with the prefix `key`
    kRange,        // on every key from `key` up to `end`
    kPartOfRange,  // on some key from `key` up to `end`; the answer is filtered
    kAnywhere,     // on some key
    kAbovePrefix,  // kAdmin on the empty prefix, or on a prefix shorter than `key`
  };
  Right right = Right::kAdmin;
  Extent extent = Extent::kPrefix;
  std::string_view key{};
  std::string_view end{};
  /// The member that needs the right: "then" and 2 mean then[2]. Empty for the request as a whole.
  std::string_view part{};
  std::size_t index = 0;
};

/// Collects the needs of a request. A function that lists needs returns false if no right allows
/// the request. The functions here return true, so that such a function can end with one of them.
class NeedList {
 public:
  using enum Need::Right;
  using enum Need::Extent;

  explicit NeedList(const std::function<void(const Need&)>& visit) : visit_(visit) {}

  bool add(Need::Right right, Need::Extent extent, std::string_view key = {},
           std::string_view end = {}) {
    visit_({right, extent, key, end, part_, index_});
    return true;
  }
  bool administrator() { return add(kAdmin, kAbovePrefix); }
  bool backup() { return add(kBackup, kPrefix); }
  /// A fence needs the lease right, because it tells who holds a lock, and makes a partition
  /// remember the lock's token.
  bool fence(const Fence& fence) { return add(kLease, kKey, fence.name); }

  /// Lists the needs of each member, so that a refusal can name its place in `part`.
  template <class Member, class List>
  bool each(std::string_view part, const std::vector<Member>& members, List list) {
    part_ = part;
    for (index_ = 0; index_ < members.size(); ++index_)
      if (!list(members[index_], *this)) return false;
    part_ = {};
    return true;
  }

 private:
  const std::function<void(const Need&)>& visit_;
  std::string_view part_;
  std::size_t index_ = 0;
};

}  // namespace cairn::kv
