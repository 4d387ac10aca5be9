// The table of the cluster's settings and of the state of its scheduled backups
// (kv/command/codec/config_records.h). Its one command replaces a record by its next version.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/command/codec/config_records.h"
#include "kv/command/util/bytes.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/table.h"

namespace cairn::kv {
namespace {

constexpr Space kConfigSpace{kConfigTable};

/// Returns 0 if the bytes are no record.
std::uint64_t config_version_of(std::string_view key, std::string_view value) {
  ConfigState scratch;
  return add_config_record(key, value, scratch).value_or(0);
}

class ConfigTable final : public Table {
 public:
  explicit ConfigTable(Group& group) : prefix_(group.prefix(kConfigSpace)) {}

  EngineResult<void> load(const Database& /*database*/, std::uint32_t /*count*/) override {
    return {};
  }

  EngineResult<Answer> apply(Applying& entry) override {
    if (!entry.is_for(kConfigSpace)) return entry.pass_on();
    ByteReader in(entry.command.record);
    const std::string key(in.sized<std::uint8_t>());
    const std::uint64_t version = config_version_of(key, in.rest());
    if (version == 0 || !key.starts_with(kPresentConfigPrefix) ||
        entry.command.level < level_of_config_record(key, in.rest()))
      return refused_with(Errc::kBadRequest);
    const auto stored = entry.read_record(prefix_ + key);
    if (!stored) return stored.error();
    const std::string before = stored->value_or("");
    if (config_version_of(key, before) + 1 != version) return refused_with(Errc::kRevisionMismatch);
    EngineResult<void> done = replace(entry, key, in.rest());
    if (done && key == kPresentConfigKey && version > 1)
      done = replace(entry, earlier_config_key(version - 1), before);
    if (done && key == kPresentConfigKey && version > kConfigVersionsKept)
      done = replace(entry, earlier_config_key(version - kConfigVersionsKept), {});
    if (!done) return done.error();
    return entry.applied();
  }

 private:
  /// Writes a record and updates the state hash. An empty value removes the record.
  EngineResult<void> replace(Applying& entry, const std::string& key, std::string_view value) {
    const auto stored = entry.read_record(prefix_ + key);
    if (!stored) return stored.error();
    if (*stored) hash_whole_record({kConfigSpace, key, **stored}, entry.group.hash);
    if (value.empty()) {
      entry.changes.remove_record(prefix_ + key);
      return {};
    }
    hash_whole_record({kConfigSpace, key, value}, entry.group.hash);
    entry.changes.put_record(prefix_ + key, std::string(value));
    return {};
  }

  const std::string prefix_;
};

bool accepts_config(const TableRecord& record) {
  return config_version_of(record.key, record.value) != 0;
}

}  // namespace

TableType config_table() {
  return {.first_space = kConfigSpace,
          .last_space = kConfigSpace,
          .since = kClusterConfigLevel,
          .counted = false,
          .make = make_table<ConfigTable>,
          .accepts = accepts_config,
          .hash = hash_whole_record};
}

}  // namespace cairn::kv
