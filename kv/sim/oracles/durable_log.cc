#include "kv/sim/oracles/durable_log.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::kv::sim {

namespace {

using DurableFiles = std::map<std::string, std::string_view>;

template <class T>
wal::Result<T> no(int error) {
  const boost::system::error_code code(error, boost::system::generic_category());
  return {boost::system::in_place_error, code};
}

class DurableFile final : public wal::File {
 public:
  explicit DurableFile(std::string_view bytes) : bytes_(bytes) {}

  wal::Result<std::size_t> read_at(std::uint64_t offset,
                                   std::span<char> out) const noexcept override {
    if (offset >= bytes_.size()) return std::size_t{0};
    const std::size_t length = std::min<std::uint64_t>(out.size(), bytes_.size() - offset);
    if (length > 0) std::memcpy(out.data(), bytes_.data() + offset, length);
    return length;
  }
  wal::Result<std::uint64_t> size() const noexcept override { return std::uint64_t{bytes_.size()}; }
  wal::Result<void> write_at(std::uint64_t, std::span<const char>) noexcept override {
    return no<void>(EROFS);
  }
  wal::Result<void> sync() noexcept override { return no<void>(EROFS); }
  wal::Result<void> truncate(std::uint64_t) noexcept override { return no<void>(EROFS); }

 private:
  std::string_view bytes_;
};

/// One directory of a disk, where it stands: looked at many times in a run, so nothing is copied.
class DurableDirectory final : public wal::FileSystem {
 public:
  DurableDirectory(std::string path, DurableFiles files)
      : path_(std::move(path)), files_(std::move(files)) {}

  wal::Result<std::unique_ptr<wal::File>> open(const std::string& path,
                                               wal::OpenMode) noexcept override {
    const auto at = find(path);
    if (at == files_.end()) return no<std::unique_ptr<wal::File>>(ENOENT);
    return std::unique_ptr<wal::File>(std::make_unique<DurableFile>(at->second));
  }
  wal::Result<std::vector<std::string>> list(const std::string&) noexcept override {
    std::vector<std::string> names;
    for (const auto& [name, bytes] : files_) names.push_back(name);
    return names;
  }
  wal::Result<bool> exists(const std::string& path) noexcept override {
    return wal::Result<bool>(boost::system::in_place_value, find(path) != files_.end());
  }
  wal::Result<std::uint64_t> file_size(const std::string& path) noexcept override {
    const auto at = find(path);
    if (at == files_.end()) return no<std::uint64_t>(ENOENT);
    return std::uint64_t{at->second.size()};
  }
  wal::Result<void> rename(const std::string&, const std::string&,
                           wal::RenameMode) noexcept override {
    return no<void>(EROFS);
  }
  wal::Result<void> remove(const std::string&) noexcept override { return no<void>(EROFS); }
  wal::Result<void> create_directories(const std::string&) noexcept override {
    return no<void>(EROFS);
  }
  wal::Result<void> remove_directory(const std::string&) noexcept override {
    return no<void>(EROFS);
  }
  wal::Result<void> sync_directory(const std::string&) noexcept override { return no<void>(EROFS); }
  wal::Result<std::unique_ptr<wal::FileLock>> lock(const std::string&) noexcept override {
    return no<std::unique_ptr<wal::FileLock>>(EROFS);
  }

 private:
  [[nodiscard]] DurableFiles::const_iterator find(const std::string& path) const {
    return path.starts_with(path_ + '/') ? files_.find(path.substr(path_.size() + 1))
                                         : files_.end();
  }

  std::string path_;
  DurableFiles files_;
};

}  // namespace

DurableLog read_durable_log(World& world, NodeId node) {
  DurableLog log;
  const Options& options = world.options_of(node);
  const std::string directory = options.data_dir + "/wal";
  DurableDirectory files(directory, world.disk(node).durable_files(directory));
  wal::WalOptions wal_options;
  wal_options.cluster_id =
      std::strtoull(world.node(node).cluster().cluster_id.c_str(), nullptr, 16);
  wal_options.node_id = node;
  wal_options.segment_bytes = options.segment_bytes;
  std::string detail;
  const auto found = wal::Wal::look(files, directory, wal_options, &detail);
  if (!found) {
    log.error = found.error().message() + " " + detail;
    return log;
  }
  for (const wal::RecoveredGroup& group : *found) log.groups[group.group] = group;
  return log;
}

}  // namespace cairn::kv::sim
