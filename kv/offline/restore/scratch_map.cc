#include "kv/offline/restore/scratch_map.h"

#include <utility>

namespace cairn::kv {
namespace {

constexpr std::size_t kScratchBufferBytes = 32u << 20;
constexpr std::size_t kScratchRecordOverhead = 64;

/// Returns the key under which an entry is stored. Database recognises the store's items by the
/// first bytes of their keys, and treats their values specially. With this prefix no entry looks
/// like one.
std::string scratch_key(std::string_view key) {
  return std::string(1, 's').append(key);
}

}  // namespace

ScratchMap::ScratchMap(wal::FileSystem& files, std::string directory)
    : files_(files), directory_(std::move(directory)) {
  std::string detail;
  const EngineOptions options{.write_buffer_bytes = kScratchBufferBytes,
                              .block_cache_bytes = 4u << 20,
                              .open_files_max = 128};
  if (auto opened = Database::open(files, directory_, options, nullptr, &detail))
    database_ = std::move(*opened);
  else
    status_ = opened.error();
}

ScratchMap::~ScratchMap() {
  database_.reset();
  if (const auto names = files_.list(directory_))
    for (const std::string& name : *names) (void)files_.remove(directory_ + '/' + name);
  (void)files_.remove_directory(directory_);
}

void ScratchMap::put(std::string_view key, std::string_view value) {
  batch_.put(scratch_key(key), value);
  write(key.size() + value.size());
}

void ScratchMap::erase(std::string_view key) {
  batch_.remove(scratch_key(key));
  write(key.size());
}

void ScratchMap::write(std::size_t bytes) {
  if (status_) status_ = database_->write(batch_, {});
  batch_.clear();
  unflushed_ += bytes + kScratchRecordOverhead;
  if (!status_ || unflushed_ < kScratchBufferBytes) return;
  unflushed_ = 0;
  database_->flush([this](const EngineResult<FlushPoint>& point) {
    if (!point) status_ = point.error();
  });
}

std::optional<std::string> ScratchMap::find(std::string_view key) {
  if (!status_) return std::nullopt;
  std::string value;
  const EngineResult<bool> found = database_->get(scratch_key(key), &value);
  if (!found) status_ = found.error();
  return found && *found ? std::optional(std::move(value)) : std::nullopt;
}

EngineResult<std::unique_ptr<Cursor>> ScratchMap::walk(std::string_view prefix) const {
  if (!status_) return status_.error();
  return std::make_unique<Cursor>(*database_, scratch_key(prefix), nullptr, false);
}

}  // namespace cairn::kv
