// The reader of change files. With an even first byte the checks of header and blocks are made
// right, so that what is behind them is reached.
#include "kv/offline/backups/change_file.h"

#include "kv/command/util/bytes.h"
#include "kv/engine/storage/common/hash.h"
#include "tests/fuzz/fuzz.h"
#include "wal/memory_file_system.h"

namespace {

using namespace cairn;

void seal(std::string& bytes) {
  const std::string_view all = bytes;
  if (bytes.size() < kv::kChangeHeaderBytes) return;
  const std::size_t more = bytes[8] == 2 ? kv::kChangeHistoryBytes : 0;
  if (bytes.size() < kv::kChangeHeaderBytes + more) return;
  std::uint64_t chain = 0;
  for (std::size_t at = kv::kChangeHeaderBytes + more; at + 12 <= bytes.size();) {
    const std::size_t length = kv::load_le<std::uint32_t>(&bytes[at]);
    chain = kv::hash64(all.substr(at + 12, length), chain);
    kv::store_le(chain, &bytes[at + 4]);
    at += 12 + length;
  }
  kv::store_le(chain, &bytes[48]);
  kv::store_le(kv::hash64(all.substr(0, 56)), &bytes[56]);
  if (more != 0)
    kv::store_le(kv::hash64(all.substr(64, more - 8), kv::hash64(all.substr(0, 64))),
                 &bytes[56 + more]);
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls this name.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  std::string bytes(fuzz::view_of(data + 1, size - 1));
  if (data[0] % 2 == 0) seal(bytes);
  wal::MemoryFileSystem files;
  files.open("file", wal::OpenMode::kCreate).value()->write_at(0, bytes).value();
  const fuzz::AllocationCap cap(4 * size + (64u << 10));
  (void)kv::parse_change_file_name(bytes);
  kv::Revision last = 0;
  const auto header = kv::read_change_file(files, "file", [&last](const kv::SavedChange& saved) {
    fuzz::require(std::exchange(last, saved.change.revision) <= saved.change.revision);
  });
  fuzz::require(!header || last <= header->upto);
  return 0;
}
