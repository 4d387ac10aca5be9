// If-Match and If-None-Match as RFC 9110 (13.1) reads them, over items whose ETag is their
// revision. An absent item has the tag "0", so that one can ask for "still absent" too. Pure.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"

namespace cairn::http {

/// "*", or a list of tags. Of the tags only revisions count: no item ever has another one.
struct TagList {
  bool any = false;
  std::vector<kv::Revision> revisions{};

  /// `current`: an item's revision; 0: it is absent.
  [[nodiscard]] bool names(kv::Revision current) const;
};

/// None if it is no list of entity tags. W/"5" and "5-gzip" are "5": so proxies that compress an
/// answer rewrite its tag, and every form of an answer tells the same item.
[[nodiscard]] std::optional<TagList> parse_tags(std::string_view field);

struct Conditions {
  std::optional<TagList> match{}, none_match{};

  [[nodiscard]] bool empty() const { return !match && !none_match; }
  [[nodiscard]] bool hold(kv::Revision current) const;
  /// Returns all revisions for which hold() is true.
  [[nodiscard]] kv::RevisionSet revisions() const;
  /// Puts them into a write's options, which can say "absent" or one revision. False: these
  /// conditions need a look at the item first.
  [[nodiscard]] bool fit(kv::WriteOptions& options) const;
};

/// Only if the item is as it was seen.
void expect_revision(kv::WriteOptions& options, kv::Revision current);

}  // namespace cairn::http
