// The JSON of items and of plain reads and writes, which is written by hand because it is on the
// hot path. All other JSON comes from lists of fields (json_shape.h).
#pragma once

#include <optional>
#include <string>

#include "cairn/kv/item.h"

namespace cairn::http {

/// Appends a further member with its comma, unless it is false.
void append_filtered(std::string& out, bool filtered);
/// Appends what stands between the braces of an item.
void append_item_members(std::string& out, const kv::Item& item, bool with_value);
void append_item(std::string& out, const kv::Item& item, bool with_value);
void append_item_or_null(std::string& out, const std::optional<kv::Item>& item);

[[nodiscard]] std::string render_item(const kv::Item& item);
[[nodiscard]] std::string render_put(const kv::PutResult& result, bool with_previous);
[[nodiscard]] std::string render_remove(const kv::RemoveResult& result, bool with_previous);
[[nodiscard]] std::string render_scan(const kv::ScanResult& result, bool keys_only, bool count_only,
                                      bool with_prefixes = false);

}  // namespace cairn::http
