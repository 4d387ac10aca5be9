#include "kv/engine/storage/leveldb/split_keys.h"

#include <memory>
#include <vector>

#include "kv/engine/storage/leveldb/leveldb_files.h"
#include "kv/engine/storage/leveldb/manifest.h"
#include "kv/engine/storage/leveldb/read_only_db.h"

namespace cairn::kv {
namespace {

leveldb::Status open_for_reading(wal::FileSystem& files, const std::string& path,
                                 DiskHealth& health, std::unique_ptr<wal::File>* file) {
  auto opened = files.open(path, wal::OpenMode::kRead);
  if (!opened) {
    health.not_opened(opened.error());
    return to_status(path, opened.error());
  }
  *file = std::move(*opened);
  return {};
}

leveldb::Status read_current_manifest(wal::FileSystem& files, const std::string& directory,
                                      DiskHealth& health, Manifest* manifest) {
  std::unique_ptr<wal::File> file;
  std::string path = directory + "/CURRENT";
  if (auto status = open_for_reading(files, path, health, &file); !status.ok()) return status;
  const Current current = read_current(*file);
  if (current.fault) return fault_status(path, *current.fault);
  path = directory + '/' + current.manifest;
  if (auto status = open_for_reading(files, path, health, &file); !status.ok()) return status;
  *manifest = read_manifest(*file);
  return manifest->fault ? fault_status(path, *manifest->fault) : leveldb::Status();
}

}  // namespace

leveldb::Status probe_key(leveldb::DB& db, const leveldb::Snapshot* snapshot,
                          const std::string& key) {
  leveldb::ReadOptions options;
  options.verify_checksums = true;
  options.fill_cache = false;
  options.snapshot = snapshot;
  std::string value;
  return db.Get(options, key, &value);
}

/// Ignores missing and damaged files, which LevelDB reports itself later. A key in a damaged block
/// is skipped, so that the other keys can still be repaired.
leveldb::Status repair_split_keys(wal::FileSystem& files, const std::string& directory,
                                  LevelDbEnv& env) {
  Manifest manifest;
  leveldb::Status status = read_current_manifest(files, directory, env.health(), &manifest);
  if (status.IsIOError()) return status;
  if (!status.ok() || manifest.split_keys.empty()) return {};
  ReadOnlyDb tables(files, directory);
  std::vector<std::string> absent;
  status = tables.status();
  for (auto key = manifest.split_keys.begin(); status.ok() && key != manifest.split_keys.end();
       ++key) {
    const leveldb::Status found = probe_key(*tables, nullptr, *key);
    if (found.IsNotFound()) absent.push_back(*key);
    if (found.IsIOError()) status = found;
  }
  if (tables.starved())
    env.health().not_opened(make_error_code(boost::system::errc::too_many_files_open));
  if (!absent.empty())
    env.replay_log(manifest.log_number, log_of_deletions(absent, manifest.last_sequence + 1));
  return status;
}

}  // namespace cairn::kv
