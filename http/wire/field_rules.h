// Fields that would make a request mean something else than what this server does with it. To pass
// over them would store what nobody meant, so they are refused by name. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace cairn::http {

/// Says whether the method asks for a change.
[[nodiscard]] bool is_write_method(std::string_view method) noexcept;

/// Why a request with this method may not have this field in its head. None: it may.
[[nodiscard]] std::optional<std::string> refuse_field(std::string_view method,
                                                      std::string_view name,
                                                      std::string_view value);

/// May this field stand behind a chunked body? What this server acts upon may not: one reader would
/// take it for a part of the head, and another would not.
[[nodiscard]] bool may_be_trailer(std::string_view name) noexcept;

}  // namespace cairn::http
