#include "kv/cluster/identity/markers.h"

#include <array>
#include <cstddef>

#include "kv/cluster/identity/sealed_file.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kMarkerBytesMax = 4'096;
constexpr std::array<SealedFileKind, 3> kMarkerFiles{{{"rolled-back", 7, 1, kMarkerBytesMax},
                                                      {"address", 8, 1, kMarkerBytesMax},
                                                      {"token-date", 9, 1, kMarkerBytesMax}}};

const SealedFileKind& file_of(Marker marker) {
  return kMarkerFiles.at(static_cast<std::size_t>(marker));
}

}  // namespace

Result<std::optional<std::string>> read_marker(wal::FileSystem& files, const std::string& dir,
                                               Marker marker) {
  return read_sealed(files, dir, file_of(marker));
}

Result<void> write_marker(wal::FileSystem& files, const std::string& dir, Marker marker,
                          std::string_view text) {
  return write_sealed(files, dir, file_of(marker), text.substr(0, kMarkerBytesMax));
}

Result<void> remove_marker(wal::FileSystem& files, const std::string& dir, Marker marker) {
  const std::string path = dir + "/" + std::string(file_of(marker).name);
  const auto there = files.exists(path);
  if (there && !*there) return {};
  auto done = files.remove(path);
  if (done) done = files.sync_directory(dir);
  if (!done) return Error(Errc::kIo, path + ": " + done.error().message());
  return {};
}

}  // namespace cairn::kv
