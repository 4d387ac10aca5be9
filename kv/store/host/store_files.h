// Lets backups, the audit log and kvd keep files of their own in a store's directory.
#pragma once

#include <optional>
#include <string>

#include "cairn/kv/store.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// In this file system, Options::data_dir leads to the directory that the store has opened.
[[nodiscard]] wal::FileSystem& files_of_store(const Store& store);

/// If `path` lies in the data directory, returns it in the spelling that begins with `data_dir`.
[[nodiscard]] std::optional<std::string> path_in_store(const std::string& data_dir,
                                                       const std::string& path);

}  // namespace cairn::kv
