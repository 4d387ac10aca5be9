#include "kv/engine/core/look.h"

#include <leveldb/db.h>

#include <algorithm>
#include <memory>

#include "kv/engine/core/keyspace.h"
#include "kv/engine/core/state_hash.h"
#include "kv/engine/storage/leveldb/manifest.h"
#include "kv/engine/storage/leveldb/read_only_db.h"
#include "kv/engine/storage/values/live_values.h"
#include "kv/engine/storage/values/value_files.h"

namespace cairn::kv {
namespace {

leveldb::ReadOptions with_checksums() {
  leveldb::ReadOptions options;
  options.verify_checksums = true;
  return options;
}

std::optional<std::map<raft::GroupId, GroupRecord>> group_records(leveldb::DB& database) {
  std::map<raft::GroupId, GroupRecord> records;
  const std::unique_ptr<leveldb::Iterator> at(database.NewIterator(with_checksums()));
  const std::string prefix = groups_prefix();
  for (at->Seek(prefix); at->Valid() && at->key().starts_with(prefix); at->Next()) {
    const auto group = parse_group_key({at->key().data(), at->key().size()});
    const auto record = decode_group({at->value().data(), at->value().size()});
    if (!group || !record) return std::nullopt;
    records[*group] = *record;
  }
  if (!at->status().ok()) return std::nullopt;
  return records;
}

std::optional<std::map<raft::GroupId, raft::Index>> applied_indexes(leveldb::DB& database) {
  const auto records = group_records(database);
  if (!records) return std::nullopt;
  std::map<raft::GroupId, raft::Index> applied;
  for (const auto& [group, record] : *records) applied[group] = record.applied;
  return applied;
}

std::optional<std::set<raft::GroupId>> hashed_groups(leveldb::DB& database) {
  const auto records = group_records(database);
  if (!records) return std::nullopt;
  std::set<raft::GroupId> hashed;
  for (const auto& [group, record] : *records) {
    std::string bytes;
    const leveldb::Status status = database.Get(with_checksums(), state_hash_key(group), &bytes);
    if (!status.ok() && !status.IsNotFound()) return std::nullopt;
    if (status.ok() && StateHash::decode(bytes, record)) hashed.insert(group);
  }
  return hashed;
}

/// Opens the database read-only, and returns the result of calling `look` on it.
template <class Look>
auto look_into(wal::FileSystem& files, const std::string& directory, Look look) {
  const ReadOnlyDb database(files, directory);
  return database.status().ok() ? look(*database) : std::nullopt;
}

std::optional<FeatureLevel> labelled_level(leveldb::DB& database) {
  std::string bytes;
  if (!database.Get(with_checksums(), identity_key(), &bytes).ok()) return std::nullopt;
  const std::optional<EngineIdentity> identity = decode_identity(bytes);
  return identity ? std::optional(identity->format) : std::nullopt;
}

std::optional<std::map<std::uint64_t, std::uint64_t>> value_file_sizes(leveldb::DB& database) {
  RecordedValueFiles recorded;
  if (!read_value_files(records_in(database), &recorded).ok()) return std::nullopt;
  std::map<std::uint64_t, std::uint64_t> sizes;
  for (const auto& [number, file] : recorded.files) sizes.emplace(number, file.bytes);
  return sizes;
}

}  // namespace

bool has_unnamed_tables(wal::FileSystem& files, const std::string& directory) {
  const auto names = files.list(directory);
  const auto in_use = files_in_use(files, directory);
  return names && in_use && std::any_of(names->begin(), names->end(), [&](const std::string& name) {
           return is_table(name) && !in_use->contains(name);
         });
}

std::optional<std::map<raft::GroupId, raft::Index>> look_at_groups(wal::FileSystem& files,
                                                                   const std::string& directory) {
  return look_into(files, directory, applied_indexes);
}

std::optional<std::set<raft::GroupId>> look_at_hashed_groups(wal::FileSystem& files,
                                                             const std::string& directory) {
  if (!files_in_use(files, directory)) return std::nullopt;
  return look_into(files, directory, hashed_groups);
}

std::optional<FeatureLevel> look_at_level(wal::FileSystem& files, const std::string& directory) {
  if (!files_in_use(files, directory)) return std::nullopt;
  return look_into(files, directory, labelled_level);
}

std::optional<std::map<std::uint64_t, std::uint64_t>> look_at_value_files(
    wal::FileSystem& files, const std::string& directory) {
  if (!files_in_use(files, directory)) return std::nullopt;
  return look_into(files, directory, value_file_sizes);
}

std::optional<FileFault> look_at_value_file(wal::FileSystem& files, const std::string& directory,
                                            std::uint64_t number, std::uint64_t bytes) {
  const auto file = files.open(directory + '/' + value_file_name(number), wal::OpenMode::kRead);
  if (!file && file.error() != boost::system::errc::no_such_file_or_directory)
    return FileFault{0, file.error().message(), true};
  std::optional<FileFault> fault =
      file ? check_value_file(**file, number, bytes) : FileFault{0, "the file is missing"};
  if (!fault) return fault;
  const ReadOnlyDb database(files, directory);
  std::optional<FileFault> judged;
  const bool is_judged =
      database.status().ok() &&
      walk_live_values({records_in(*database), file ? file->get() : nullptr, number, bytes},
                       &judged)
          .ok();
  return is_judged ? judged : fault;
}

std::string find_engine_damage(wal::FileSystem& files, const std::string& directory,
                               std::uint64_t bytes_max) {
  if (std::string damage = find_damage(files, directory, bytes_max); !damage.empty()) return damage;
  const auto recorded = look_at_value_files(files, directory);
  if (!recorded) return {};
  std::uint64_t checked = 0;
  for (const auto& [number, bytes] : *recorded) {
    if (checked >= bytes_max) break;
    checked += bytes;
    const auto fault = look_at_value_file(files, directory, number, bytes);
    if (fault && !fault->unread && !fault->unneeded)
      return fault->describe(directory + '/' + value_file_name(number));
  }
  return {};
}

}  // namespace cairn::kv
