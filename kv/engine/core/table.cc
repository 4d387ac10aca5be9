#include "kv/engine/core/table.h"

#include <utility>

#include "kv/engine/core/groups.h"

namespace cairn::kv {

EngineResult<Answer> Applying::pass_on() {
  if (next_table == group.tables.size()) return refused_with(Errc::kBadRequest);
  return group.tables[next_table++].table->apply(*this);
}

EngineResult<std::optional<std::string>> Applying::read_record(std::string_view key) const {
  if (const std::optional<std::string>* pending = changes.find_record(key)) return *pending;
  std::string stored;
  const EngineResult<bool> found = database.get(key, &stored);
  if (!found) return found.error();
  if (!*found) return std::nullopt;
  return std::optional(std::move(stored));
}

}  // namespace cairn::kv
