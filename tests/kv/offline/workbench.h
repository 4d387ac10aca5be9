// Recovers simulated nodes whose directories an operator has gathered.
#pragma once

#include <cerrno>
#include <string>
#include <vector>

#include "kv/offline/recover/recover.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

using Image = wal::MemoryFileSystem::Image;

inline std::string moved(const std::string& path, const std::string& from, const std::string& to) {
  return path.starts_with(from) ? to + path.substr(from.size()) : path;
}

/// The nodes' directories on one machine, as an operator gathers them, and back.
class Workbench {
 public:
  void take(World& world, NodeId id) {
    const Image image = world.disk(id).image();
    for (const std::string& path : image.directories)
      all_.directories.push_back(moved(path, "node", name(id)));
    for (const auto& [path, bytes] : image.files) all_.files[moved(path, "node", name(id))] = bytes;
    dirs_.push_back(name(id));
  }
  /// `cut_at`: at which change of the disk the power goes; 0: it stays.
  Result<Recovery> recover(bool carry_out, std::uint64_t cut_at = 0) {
    wal::MemoryFileSystem disk;
    disk.load(all_);
    if (cut_at != 0) disk.fail_changes(cut_at, EIO);
    auto result = kv::recover(disk, dirs_, carry_out, options);
    if (cut_at != 0) disk.crash(wal::MemoryFileSystem::Crash::kLoseUnsynced);
    const Image after = disk.image();
    for (const auto& [path, bytes] : all_.files) {
      const auto now = after.files.find(path);
      changed_ = changed_ || now == after.files.end() || now->second != bytes;
    }
    all_ = after;
    return result;
  }
  void give_back(World& world, NodeId id) {
    Image image;
    for (const std::string& path : all_.directories)
      if (path == name(id) || path.starts_with(name(id) + "/"))
        image.directories.push_back(moved(path, name(id), "node"));
    for (const auto& [path, bytes] : all_.files)
      if (path.starts_with(name(id) + "/")) image.files[moved(path, name(id), "node")] = bytes;
    world.disk(id).load(image);
  }
  void fill_from(const std::string& backup) { all_.files[options.backup = "backup"] = backup; }
  [[nodiscard]] bool changed() const { return changed_; }

  RecoveryOptions options;

 private:
  static std::string name(NodeId id) { return "n" + std::to_string(id); }
  Image all_;
  std::vector<std::string> dirs_;
  bool changed_ = false;
};

}  // namespace cairn::kv::sim
