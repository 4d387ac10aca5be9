#include "kv/store/scheduled_backups/shipped_files.h"

#include <algorithm>
#include <utility>

#include "kv/command/util/bytes.h"
#include "kv/engine/storage/common/hash.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t kShippedEntryBytes = 8, kShippedListBytesMax = 16u << 20;
constexpr std::size_t kShippedEntriesSlack = 256;

}  // namespace

ShippedFiles::ShippedFiles(ScheduleContext& context, std::string dir)
    : files_(context.seams.files()),
      dir_(std::move(dir)),
      path_(backup_part_path(dir_, context.view, ".shipped")) {
  const auto file = files_.open(path_, wal::OpenMode::kRead);
  const auto size = file ? (*file)->size() : file.error();
  std::string bytes(size ? std::min(*size, kShippedListBytesMax) : 0, '\0');
  if (bytes.empty() || !(*file)->read_at(0, bytes)) return;
  ByteReader in(bytes);
  since_ = in.le<std::uint64_t>();
  while (in.rest().size() >= kShippedEntryBytes) hashes_.insert(in.le<std::uint64_t>());
}

bool ShippedFiles::contains(const std::string& name) const {
  return hashes_.contains(hash64(name));
}

std::string ShippedFiles::compact() {
  if (const auto names = files_.list(dir_)) {
    std::set<std::uint64_t> present;
    for (const std::string& name : *names) present.insert(hashes_.extract(hash64(name)));
    hashes_ = std::move(present);
  }
  compacts_at_ = 2 * hashes_.size() + kShippedEntriesSlack;
  std::string entries;
  append_le(entries, since_);
  for (const std::uint64_t hash : hashes_) append_le(entries, hash);
  return entries;
}

void ShippedFiles::add(const std::string& name, Revision after) {
  if (since_ == 0) since_ = after;
  if (!hashes_.insert(hash64(name)).second) return;
  std::string tail;
  append_le(tail, hash64(name));
  if (hashes_.size() >= compacts_at_) tail = compact();
  const std::uint64_t end = (1 + hashes_.size()) * kShippedEntryBytes;
  const auto file = files_.open(path_, wal::OpenMode::kCreate);
  if (!file || !(*file)->write_at(end - tail.size(), tail) || !(*file)->truncate(end))
    compacts_at_ = 0;
}

}  // namespace cairn::kv
