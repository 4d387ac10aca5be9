#include "kv/engine/core/schema.h"

#include <algorithm>
#include <stdexcept>
#include <utility>

namespace cairn::kv {
namespace {

TableRecord table_record(std::string_view key, std::string_view value) {
  if (key.empty()) return {};
  return {static_cast<Space>(static_cast<unsigned char>(key.front())), key.substr(1), value};
}

}  // namespace

Schema::Schema(std::vector<TableType> tables) : tables_(std::move(tables)) {
  for (const TableType& type : tables_) {
    if (!type.make || !type.accepts || !type.hash || (!type.copied.empty() && !type.copies))
      throw std::logic_error("a table's type lacks a function");
    if (type.first_space == Space{} || type.last_space < type.first_space)
      throw std::logic_error("a table has no key space");
    for (const TableType& other : tables_)
      if (&other != &type && type.first_space <= other.last_space &&
          other.first_space <= type.last_space)
        throw std::logic_error("two tables claim one key space");
    copied_.insert(copied_.end(), type.copied.begin(), type.copied.end());
  }
  std::ranges::sort(copied_);
}

const TableType* Schema::owner(Space space) const {
  for (const TableType& type : tables_)
    if (type.first_space <= space && space <= type.last_space) return &type;
  return nullptr;
}

bool Schema::accepts(FeatureLevel level, std::string_view key, std::string_view value) const {
  const TableRecord record = table_record(key, value);
  const TableType* const type = owner(record.space);
  if (type == nullptr || type->since > level) return false;
  const bool later = record.space == type->first_space && record.key.starts_with(type->later_keys);
  return (!later || type->later_since <= level) && type->accepts(record);
}

void Schema::hash(std::string_view key, std::string_view value, StateHash& hash) const {
  if (key.empty()) return;
  const TableRecord record = table_record(key, value);
  const TableType* const type = owner(record.space);
  (type != nullptr ? type->hash : hash_whole_record)(record, hash);
}

void Schema::count(std::string_view key, TableCounts& counts) const {
  const Space space = table_record(key, {}).space;
  const TableType* const type = owner(space);
  if (type != nullptr && type->counted && space == type->first_space)
    counts.set(space, counts.of(space) + 1);
}

bool Schema::is_walked(std::string_view key) const {
  return std::ranges::binary_search(copied_, table_record(key, {}).space);
}

bool Schema::copies(std::string_view key, std::string_view value, const HashedKeys& moving) const {
  const TableRecord record = table_record(key, value);
  return is_walked(key) && owner(record.space)->copies(record, moving);
}

EngineResult<std::optional<std::string>> Schema::walk_copied(const Database& database,
                                                             const Moment& moment,
                                                             const std::string& generation,
                                                             const std::string& from,
                                                             const RecordVisitor& visit) const {
  for (const Space space : copied_) {
    std::string key(1, static_cast<char>(space));
    if (from.substr(0, 1) > key) continue;
    Cursor cursor(database, generation + key, moment, false, Cursor::Begin::kNowhere);
    cursor.leave_values_in_files();
    cursor.seek(from.starts_with(key) ? std::string_view(from).substr(1) : std::string_view());
    while (cursor.valid() && visit(key.replace(1, key.size(), cursor.key()), cursor)) cursor.next();
    if (auto done = cursor.status(); !done) return done.error();
    if (cursor.valid()) return std::optional(key + '\0');
  }
  return std::optional<std::string>();
}

}  // namespace cairn::kv
