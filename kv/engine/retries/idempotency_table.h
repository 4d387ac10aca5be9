// What other parts of the engine need to know of the table of idempotency keys.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace cairn::kv {

/// Returns the encoded answer in a record of Space::kIdempotency, or nullopt if it is damaged.
[[nodiscard]] std::optional<std::string> answer_in_idempotency_record(std::string_view record);

}  // namespace cairn::kv
