// Lets kvd keep files of its own in a store's directory.
#pragma once

#include "cairn/kv/store.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// In this file system, Options::data_dir leads to the directory that the store has opened.
[[nodiscard]] wal::FileSystem& files_of_store(const Store& store);

}  // namespace cairn::kv
