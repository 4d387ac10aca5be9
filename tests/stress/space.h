// The checks of how much disk a store takes, and a disk that seems to be full.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/store.h"
#include "tests/stress/shape.h"

namespace cairn::stress {

struct FileList {
  std::vector<std::string> paths;
  std::uint64_t bytes = 0;
};
/// Returns the files whose names contain `part`.
FileList files_named(const std::string& directory, const char* part);
/// Adds up the store's metrics of these names.
std::uint64_t sum_of(const kv::Store& store, std::initializer_list<std::string_view> names);
/// Deletes keys that no model has, page by page. Any that stayed would count as wasted space.
void remove_all(kv::Store& store, const std::string& prefix);

/// Waits until the directory has come down to its bound, or fails.
void check_space(const std::string& directory, std::uint64_t live_bytes);
/// Does the same for a store with default limits, by the bounds of docs/disks.md.
void check_default_space(const kv::Store& store, const std::string& directory,
                         std::uint64_t live_bytes);
/// Waits until the store's metrics add up to the size of its directory, or fails.
void check_space_metrics(const kv::Store& store, const std::string& directory);
/// Ages a small store by many flushes of a long key, and fails if its manifest keeps them all.
void check_aged_manifest(kv::Store& store, const std::string& directory);
/// Overwrites 1 MB of a small store until a pass of the scrub has ended. Fails if none does, or if
/// the database outgrows its bound meanwhile.
void check_scrub_under_overwrites(kv::Store& store, const std::string& directory, Dice& dice);

/// While it lives, this process is told that its disk is so small that a lone store refuses writes
/// until it has freed a quarter of its database. No write of a file fails for that.
class FullDisk {
 public:
  FullDisk(const kv::Store& store, const std::string& directory);
  ~FullDisk();
  FullDisk(const FullDisk&) = delete;
  FullDisk& operator=(const FullDisk&) = delete;
};

}  // namespace cairn::stress
