#include "kv/engine/core/prior_log.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "kv/command/util/bytes.h"
#include "kv/engine/storage/common/hash.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kHeadBytes = 8 + 8 + 4;
constexpr std::size_t kNoteBytes = 4 + 4 + 6 * 8 + 4;
/// It is added to the seed, so that builds with other notes take these files for damaged ones.
constexpr std::uint64_t kNoteForm = 1;
constexpr std::size_t kBlockBytesMax = 64u << 10;
constexpr std::size_t kReadAtOnce = 1u << 20;
/// When it is interrupted, one flush may have begun unnoticed. The next one has the change, and is
/// on disk when a third begins.
constexpr std::uint64_t kFlushesUntilSure = 3;

struct Block {
  std::uint64_t turn = 0;
  std::string_view notes;
};

/// Takes a block from the front; nothing is taken if there is no whole one.
std::optional<Block> next_block(std::string_view& bytes, std::uint64_t seed) {
  ByteReader head(bytes);
  const auto hash = head.le<std::uint64_t>();
  const std::string_view hashed = head.rest();
  Block block;
  block.turn = head.le<std::uint64_t>();
  block.notes = head.sized();
  const std::size_t size = kHeadBytes + block.notes.size();
  if (!head.ok() || block.notes.empty() || hash64(hashed.substr(0, size - 8), seed) != hash)
    return std::nullopt;
  bytes.remove_prefix(size);
  return block;
}

auto place_of(const PriorLog::Finder& by) {
  return std::tie(by.index, by.number, by.term);
}

}  // namespace

PriorLog::PriorLog(wal::FileSystem& files, std::string directory, std::uint64_t cluster_id,
                   std::size_t buffer_bytes)
    : files_(files),
      directory_(std::move(directory)),
      seed_(cluster_id + kNoteForm),
      block_bytes_(std::clamp(buffer_bytes / 4096, kNoteBytes, kBlockBytesMax)),
      file_bytes_max_(buffer_bytes) {}

std::string PriorLog::path(std::size_t which) const {
  return directory_ + "/priors." + std::to_string(which);
}

// --- reading
// --------------------------------------------------------------------------------------

void PriorLog::load(std::span<const std::pair<raft::GroupId, raft::Index>> applied) {
  for (const auto& [group, index] : applied) loaded_[group].applied = index;
  for (std::size_t which = 0; which < turns_.size(); ++which) {
    auto file = files_.open(path(which), wal::OpenMode::kReadWrite);
    if (!file) continue;
    turns_[which].file = std::move(*file);
    load_file(turns_[which]);
  }
  std::erase_if(loaded_, [](const auto& one) { return one.second.notes.empty(); });
  for (auto& [group, loaded] : loaded_) {
    const auto earlier = [](const Note& a, const Note& b) {
      return place_of(a.by) < place_of(b.by);
    };
    if (!std::is_sorted(loaded.notes.begin(), loaded.notes.end(), earlier))
      std::sort(loaded.notes.begin(), loaded.notes.end(), earlier);
  }
}

/// Up to the first block that is not whole, or of an earlier turn.
void PriorLog::load_file(Turn& from) {
  std::string window(kReadAtOnce, '\0');
  std::uint64_t turn = 0;
  for (std::uint64_t at = 0; at < file_bytes_max_;) {
    const auto read = from.file->read_at(at, window);
    if (!read || *read == 0) return;
    from.holds_any = true;
    std::string_view rest(window.data(), *read);
    while (const std::optional<Block> block = next_block(rest, seed_)) {
      turn_ = std::max(turn_, block->turn + 1);
      if (turn == 0) turn = block->turn;
      if (block->turn != turn) return;
      load_notes(block->notes);
    }
    if (rest.size() == *read) return;
    at += *read - rest.size();
  }
}

void PriorLog::load_notes(std::string_view bytes) {
  for (ByteReader notes(bytes); !notes.rest().empty();) {
    Note note;
    note.by.group = notes.le<std::uint32_t>();
    note.by.number = notes.le<std::uint32_t>();
    for (std::uint64_t* field : {&note.by.index, &note.by.term, &note.found.create_revision,
                                 &note.found.mod_revision, &note.found.version, &note.found.word})
      *field = notes.le<std::uint64_t>();
    note.found.value_size = notes.le<std::uint32_t>();
    const auto group = loaded_.find(note.by.group);
    if (notes.ok() && group != loaded_.end() && note.by.index > group->second.applied)
      group->second.notes.push_back(note);
  }
}

std::optional<PriorLog::Found> PriorLog::recall(const Finder& by) {
  if (loaded_.empty()) return std::nullopt;
  const auto group = loaded_.find(by.group);
  if (group == loaded_.end()) return std::nullopt;
  auto& [applied, notes, next] = group->second;
  while (next < notes.size() && place_of(notes[next].by) < place_of(by)) ++next;
  if (next == notes.size()) {
    loaded_.erase(group);
    return std::nullopt;
  }
  if (place_of(notes[next].by) != place_of(by)) return std::nullopt;
  const Found found = notes[next].found;
  if (++next == notes.size()) loaded_.erase(group);
  return found;
}

// --- writing
// --------------------------------------------------------------------------------------

void PriorLog::note(const Finder& by, const Found& found) {
  if (flushes_ < resume_at_) return;
  if (block_.empty()) block_.resize(kHeadBytes);
  append_le(block_, by.group, by.number, by.index, by.term, found.create_revision,
            found.mod_revision, found.version, found.word, found.value_size);
  if (block_.size() + kNoteBytes > block_bytes_) write_block();
}

bool PriorLog::buffers(std::size_t notes) const {
  return std::max(block_.size(), kHeadBytes) + (notes + 1) * kNoteBytes <= block_bytes_;
}

void PriorLog::write_block() {
  Turn& turn = turns_[turn_ % turns_.size()];
  if (turn.size + block_.size() <= file_bytes_max_) {
    store_le(turn_, block_.data() + 8);
    store_le(static_cast<std::uint32_t>(block_.size() - kHeadBytes), block_.data() + 16);
    store_le(hash64(std::string_view(block_).substr(8), seed_), block_.data());
    if (turn.file == nullptr)
      if (auto file = files_.open(path(turn_ % turns_.size()), wal::OpenMode::kCreate))
        turn.file = std::move(*file);
    // Fill a new page to its end, so that the system does not read it first.
    const std::uint64_t end = turn.size + block_.size();
    if (end > wal::round_up_to_page(turn.size))
      block_.resize(std::min<std::uint64_t>(wal::round_up_to_page(end), file_bytes_max_) -
                    turn.size);
    // What follows a block that was not written would not be read.
    const bool written = turn.file != nullptr && turn.file->write_at(turn.size, block_);
    turn.size = written ? end : file_bytes_max_;
    turn.holds_any = turn.file != nullptr;
  }
  block_.clear();
}

bool PriorLog::begun(std::uint64_t flushes) {
  if (flushes == flushes_) return false;
  flushes_ = flushes;
  ++turn_;
  turns_[turn_ % turns_.size()].size = 0;
  return true;
}

void PriorLog::drop() {
  if (!loaded_.empty()) return;  // it is yet to be replayed, and may have to be once more
  block_.clear();
  for (Turn& turn : turns_) {
    turn.size = 0;
    if (std::exchange(turn.holds_any, false)) (void)turn.file->truncate(0);
  }
}

void PriorLog::interrupt() {
  resume_at_ = flushes_ + kFlushesUntilSure;
}

}  // namespace cairn::kv
