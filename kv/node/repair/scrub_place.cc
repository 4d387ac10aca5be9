#include "kv/node/repair/scrub_place.h"

#include "kv/command/util/bytes.h"
#include "kv/engine/storage/common/hash.h"

namespace cairn::kv {
namespace {

constexpr const char* kScrubPlaceFile = "/engine/scrub-place";
constexpr std::size_t kScrubPlaceBytes = 128;

}  // namespace

ScrubPlace load_scrub_place(wal::FileSystem& files, const std::string& dir) {
  const auto file = files.open(dir + kScrubPlaceFile, wal::OpenMode::kRead);
  std::string bytes(kScrubPlaceBytes, '\0');
  if (!file || !(*file)->read_at(0, bytes)) return {};
  ByteReader in(bytes);
  const auto hash = in.le<std::uint64_t>();
  if (hash != hash64(in.rest())) return {};
  const ScrubPlace place{static_cast<ScrubPhase>(in.le<std::uint8_t>()), in.le<std::uint8_t>() != 0,
                         in.le<std::uint8_t>() != 0, in.le<std::uint64_t>(),
                         std::string(in.sized())};
  return in.ok() && place.phase <= ScrubPhase::kItems ? place : ScrubPlace();
}

/// Overwrites the file at a fixed size, so that a crash leaves the old or the new position.
void save_scrub_place(wal::FileSystem& files, const std::string& dir, const ScrubPlace& place) {
  std::string fields{static_cast<char>(place.phase), static_cast<char>(place.gave_up),
                     static_cast<char>(place.must_count)};
  append_le(fields, place.number);
  append_sized(fields, place.file);
  fields.resize(kScrubPlaceBytes - sizeof(std::uint64_t));
  std::string bytes;
  append_le(bytes, hash64(fields));
  if (const auto file = files.open(dir + kScrubPlaceFile, wal::OpenMode::kCreate))
    (void)(*file)->write_at(0, bytes.append(fields));
}

}  // namespace cairn::kv
