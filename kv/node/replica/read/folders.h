// Lists one level of keys (ScanOptions::delimiter). A *folded* page has only the first key of each
// folder, without its value. It is made from ordinary scans that skip the rest of a large folder,
// so it shows exactly the folders in which such a scan would find a key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "kv/engine/engine.h"

namespace cairn::kv {

inline constexpr std::size_t kDelimiterBytesMax = 256;

/// Returns `key` up to and including the first delimiter after the prefix, or "" if it has none.
[[nodiscard]] std::string_view folder_of(std::string_view key, std::size_t prefix_bytes,
                                         std::string_view delimiter);

/// Narrows `rest` to what follows `key`, which it must contain, and `folder`, unless that is empty.
void skip_past(std::string_view key, std::string_view folder, EngineView::Range& rest);

/// Appends `part`, a scan of `rest`, to the folded `page`. It narrows `rest`, deducts from its
/// `bytes_max`, and returns true if the page is complete. `part` may be folded already.
[[nodiscard]] bool fold_into(const EngineView::Page& part, EngineView::Range& rest,
                             EngineView::Page& page);

/// Returns the ordinary scan that continues a folded page. It asks for `least` items after a
/// folder, and for more as the page's run of plain keys grows.
[[nodiscard]] EngineView::Range next_part(const EngineView::Range& rest,
                                          const EngineView::Page& page, std::uint64_t least);

/// Takes one bounded step of reading a folded page, and returns true after the last.
[[nodiscard]] boost::system::result<bool> fold_step(const EngineView& view, raft::GroupId group,
                                                    EngineView::Range& rest,
                                                    EngineView::Page& page);

}  // namespace cairn::kv
