#include "kv/sim/operators/offline.h"

#include <algorithm>
#include <span>
#include <vector>

namespace cairn::kv::sim {
namespace {

std::string copy_prefix(NodeId id) {
  return std::to_string(id) + "-";
}

}  // namespace

wal::MemoryFileSystem::Image readable_image(wal::MemoryFileSystem& disk) {
  constexpr std::size_t kStep = wal::MemoryFileSystem::kSectorBytes;
  wal::MemoryFileSystem::Image image = disk.image();
  for (auto& [path, bytes] : image.files) {
    const auto file = disk.open(path, wal::OpenMode::kRead);
    if (!file || (*file)->read_at(0, bytes)) continue;
    for (std::size_t at = 0; at < bytes.size(); at += kStep) {
      const std::span sector(&bytes[at], std::min(kStep, bytes.size() - at));
      if (!(*file)->read_at(at, sector)) std::ranges::fill(sector, '\0');
    }
  }
  return image;
}

std::string survivor_path(const World& world, NodeId id) {
  return copy_prefix(id) + world.options_of(id).data_dir;
}

Result<void> recover_nodes(World& world, const std::set<NodeId>& survivors,
                           const RecoveryOptions& options, RefusedDirectory* refused) {
  wal::MemoryFileSystem::Image all;
  std::vector<std::string> dirs;
  for (const NodeId id : survivors) {
    const auto own = readable_image(world.disk(id));
    dirs.push_back(survivor_path(world, id));
    for (const std::string& dir : own.directories) all.directories.push_back(copy_prefix(id) + dir);
    for (const auto& [path, bytes] : own.files) all.files[copy_prefix(id) + path] = bytes;
  }
  wal::MemoryFileSystem bench;
  bench.load(all);
  if (const auto done = recover(bench, dirs, true, options, refused); !done) return done.error();
  all = bench.image();
  for (const NodeId id : survivors) {
    const std::string own = copy_prefix(id);
    wal::MemoryFileSystem::Image image;
    for (const std::string& dir : all.directories)
      if (dir.starts_with(own)) image.directories.push_back(dir.substr(own.size()));
    for (const auto& [path, bytes] : all.files)
      if (path.starts_with(own)) image.files[path.substr(own.size())] = bytes;
    world.disk(id).load(image);
  }
  return {};
}

}  // namespace cairn::kv::sim
