#include "kv/cluster/identity/markers.h"

#include <array>
#include <cstddef>

#include "kv/cluster/identity/sealed_file.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kMarkerBytesMax = 16'384;
constexpr std::array<SealedFileKind, 7> kMarkerFiles{{{"rolled-back", 7, 1, kMarkerBytesMax},
                                                      {"address", 8, 1, kMarkerBytesMax},
                                                      {"token-date", 9, 1, kMarkerBytesMax},
                                                      {"recovered-batches", 10, 1, kMarkerBytesMax},
                                                      {"unannounced-boot", 11, 1, kMarkerBytesMax},
                                                      {"counted-since", 12, 1, kMarkerBytesMax},
                                                      {"founded-alone", 13, 1, kMarkerBytesMax}}};

const SealedFileKind& file_of(Marker marker) {
  return kMarkerFiles.at(static_cast<std::size_t>(marker));
}

std::string path_of(const std::string& dir, Marker marker) {
  return dir + "/" + std::string(file_of(marker).name);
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

Result<void> rename_marker(wal::FileSystem& files, const std::string& dir, Marker from, Marker to) {
  auto done = files.rename(path_of(dir, from), path_of(dir, to), wal::RenameMode::kReplace);
  if (done) done = files.sync_directory(dir);
  if (!done) return Error(Errc::kIo, path_of(dir, to) + ": " + done.error().message());
  return {};
}

Result<void> remove_marker(wal::FileSystem& files, const std::string& dir, Marker marker) {
  const std::string path = path_of(dir, marker);
  auto done = files.remove(path);
  // An earlier attempt may have removed the file and then failed to sync.
  if (done || done.error() == boost::system::errc::no_such_file_or_directory)
    done = files.sync_directory(dir);
  if (!done) return Error(Errc::kIo, path + ": " + done.error().message());
  return {};
}

}  // namespace cairn::kv
