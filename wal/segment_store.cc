#include "wal/segment_store.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <string_view>
#include <utility>
#include <vector>

#include "wal/deferred_syncs.h"
#include "wal/record_codec.h"
#include "wal/shortage.h"

namespace cairn::wal {
namespace {

using boost::system::error_code;

constexpr std::string_view kSparePrefix = "spare-";
constexpr std::string_view kFillingPrefix = "filling-";
constexpr std::uint64_t kFillStepBytes = 1ull << 20;  // zeros between two syncs of a spare
constexpr std::size_t kZerosBytes = 64u << 10;
constexpr std::uint64_t kFirstSegmentMin = 64u << 10;
/// A sync into space that is only allocated must also write the file's metadata. For large batches
/// that costs less than zeros do, and for small ones more.
constexpr std::uint64_t kLargeBatchBytes = 128u << 10, kSmallBatchBytes = 16u << 10;
constexpr std::uint64_t kAllocatedSegmentMin = 1u << 20;
constexpr std::uint64_t kFilledAheadBytes = 256u << 10;

Result<void> write_zeros(File& file, std::uint64_t from, std::uint64_t to) {
  // It has no destructor, since a store may write while the process exits.
  static constinit std::array<char, kZerosBytes> zeros{};
  for (std::size_t n = 0; from < to; from += n) {
    n = std::min<std::uint64_t>(zeros.size() - from % kCachePageBytes, to - from);
    if (auto written = file.write_at(from, {zeros.data(), n}); !written) return written;
  }
  return {};
}

/// Fills the new pages in which an append and its clean-stop mark will end with zeros, so that the
/// system need not read them. The page with the previous mark, at `offset`, stays untouched.
Result<void> zero_last_pages(File& file, std::uint64_t file_bytes, std::uint64_t offset,
                             std::uint64_t end) {
  const std::uint64_t unused = offset == 0 ? 0 : round_up_to_page(offset + kRecordHeaderBytes);
  return write_zeros(file, std::max(unused, end - end % kCachePageBytes),
                     std::min(round_up_to_page(end + kRecordHeaderBytes), file_bytes));
}

/// A failure while no live segment was touched.
WriteOutcome before_birth(error_code e) {
  if (!is_shortage(e)) return WriteOutcome::broken(e);
  return {WriteOutcome::Kind::kRefused, make_error_code(boost::system::errc::no_space_on_device),
          nullptr, 0};
}

std::string parent_of(const std::string& path) {
  std::string trimmed = path;
  while (trimmed.size() > 1 && trimmed.back() == '/') trimmed.pop_back();
  const std::size_t slash = trimmed.rfind('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : trimmed.substr(0, slash);
}

}  // namespace

SegmentStore::SegmentStore(FileSystem& files, std::string directory, const WalOptions& options)
    : files_(files),
      directory_(std::move(directory)),
      cluster_id_(options.cluster_id),
      node_id_(options.node_id),
      first_bytes_(std::min(
          options.segment_bytes,
          std::max(kFirstSegmentMin,
                   options.segment_bytes / options.first_segment_share / kAlignment * kAlignment))),
      largest_bytes_(options.segment_bytes),
      segment_bytes_(first_bytes_),
      spare_bytes_(first_bytes_),
      spares_wanted_(options.spare_segments),
      now_us_(options.now_us),
      segments_to_double_(options.segments_to_double),
      deferred_(options.deferred_syncs) {}

Result<void> SegmentStore::prepare_directory() {
  // The names of all directories that are made here have to be durable, up to one that was there.
  std::vector<std::string> to_sync;
  for (std::string path = directory_;;) {
    const auto there = files_.exists(path);
    if (!there) return there.error();
    const std::string parent = parent_of(path);
    // Once at least: an earlier open may have died between making and syncing.
    to_sync.push_back(parent);
    if (*there || parent == path || parent == ".") break;
    path = parent;
  }
  if (auto made = files_.create_directories(directory_); !made) return made;
  for (const std::string& parent : to_sync) {
    if (auto synced = files_.sync_directory(parent); !synced) return synced;
  }
  return {};
}

Result<void> SegmentStore::mark_unsynced(bool is_marked) {
  is_marked_unsynced_ = is_marked || deferred_ != nullptr;
  if (deferred_ == nullptr) return {};
  const auto made = files_.open(path_of(std::string(kUnsyncedName)), OpenMode::kCreate);
  return made ? files_.sync_directory(directory_) : made.error();
}

bool SegmentStore::outgrows(std::uint64_t segment_bytes, std::uint64_t live_bytes) const {
  return static_cast<double>(live_bytes) >=
         segments_to_double_ * static_cast<double>(segment_bytes);
}

bool SegmentStore::has_large_batches() const {
  return batch_bytes_ >= kLargeBatchBytes;
}

void SegmentStore::holds(std::uint64_t live_bytes, std::uint64_t appended_bytes) {
  const std::uint64_t now = segment_bytes_;
  const bool is_bulk_load = has_large_batches() && appended_bytes >= kLargeBatchBytes;
  if (outgrows(now, live_bytes) || (is_bulk_load && live_bytes >= now))
    spare_bytes_ = std::min(2 * now, largest_bytes_);
}

void SegmentStore::goes_on_from(std::uint64_t file_bytes) {
  std::uint64_t bytes = first_bytes_;
  while (bytes < largest_bytes_ && std::min(2 * bytes, largest_bytes_) <= file_bytes)
    bytes = std::min(2 * bytes, largest_bytes_);
  segment_bytes_ = spare_bytes_ = bytes;
}

std::uint64_t SegmentStore::segment_bytes_for(std::uint64_t live_bytes) const {
  std::uint64_t bytes = first_bytes_;
  while (bytes < largest_bytes_ && outgrows(bytes, live_bytes))
    bytes = std::min(2 * bytes, largest_bytes_);
  return bytes;
}

bool SegmentStore::shrink_to(std::uint64_t bytes) {
  std::unique_lock lock(spares_mutex_);
  segment_bytes_ = spare_bytes_ = bytes;
  std::deque<Spare> unwanted = std::exchange(spares_, {});
  if (filling_) unwanted.push_back(std::move(*std::exchange(filling_, nullptr)));
  lock.unlock();  // Removing them may take long.
  for (Spare& spare : unwanted) discard(std::move(spare));
  for (bool more = true; more && !abandoned_;) more = prepare_spare_step();
  lock.lock();
  return !wants_spare();
}

bool SegmentStore::wants_spare() const {
  const auto fits = [wanted = spare_bytes_.load()](const Spare& s) { return s.bytes == wanted; };
  return std::count_if(spares_.begin(), spares_.end(), fits) <
         static_cast<std::ptrdiff_t>(spares_wanted_);
}

/// Once there is a larger one the others are of no use.
void SegmentStore::keep_largest_spares() {
  for (const Spare& spare : spares_) segment_bytes_ = std::max(segment_bytes_.load(), spare.bytes);
  spare_bytes_ = std::max(spare_bytes_.load(), segment_bytes_.load());
  for (auto spare = spares_.begin(); spare != spares_.end();) {
    if (spare->bytes == segment_bytes_) {
      ++spare;
      continue;
    }
    discard(std::move(*spare));
    spare = spares_.erase(spare);
  }
}

Result<void> SegmentStore::tidy() {
  const auto names = files_.list(directory_);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    const bool spare = name.starts_with(kSparePrefix);
    if (!spare && !name.starts_with(kFillingPrefix)) continue;
    const std::string path = path_of(name);
    if (spare && spares_.size() < spares_wanted_) {
      const auto size = files_.file_size(path);
      if (!size) return size.error();
      // One step larger: it was made for the segment to come.
      if (*size == segment_bytes_ || *size == std::min(2 * segment_bytes_, largest_bytes_)) {
        auto file = files_.open(path, OpenMode::kReadWrite);
        if (!file) return file.error();
        spares_.push_back(Spare{path, std::move(*file), *size, *size, true});
        std::uint64_t number = 0;
        std::from_chars(name.data() + kSparePrefix.size(), name.data() + name.size(), number);
        next_spare_ = std::max(next_spare_, number + 1);
        continue;
      }
    }
    if (auto removed = files_.remove(path); !removed) return removed;
  }
  keep_largest_spares();
  // A killed process may have left to the page cache alone that a segment lost its name: it must
  // not come back once the log has gone on.
  return files_.sync_directory(directory_);
}

std::string SegmentStore::next_name(const char* prefix) {
  return path_of(prefix + std::to_string(next_spare_++));
}

Result<SegmentStore::Spare> SegmentStore::start_spare(std::uint64_t bytes) {
  std::string path = next_name(kFillingPrefix.data());
  auto file = files_.open(path, OpenMode::kCreateInPlace);
  if (!file) return file.error();
  return Spare{std::move(path), std::move(*file), bytes, 0};
}

Result<void> SegmentStore::fill_step(Spare* spare) {
  if (has_large_batches() && spare->bytes >= kAllocatedSegmentMin) {
    const Result<void> allocated = spare->file->allocate(spare->bytes);
    if (!allocated && is_disk_full(allocated.error())) return allocated;
    spare->may_be_unwritten = allocated.has_value();
    if (allocated) spare->filled = spare->bytes;
  }
  const std::uint64_t stop = std::min(spare->bytes, spare->filled + kFillStepBytes);
  if (auto written = write_zeros(*spare->file, spare->filled, stop); !written) return written;
  spare->filled = stop;
  return spare->file->sync();
}

/// Where small batches follow large ones, one of them now and then takes zeros for the next along.
Result<void> SegmentStore::fill_ahead(SegmentFile& segment, std::uint64_t end) {
  if (end <= segment.filled || batch_bytes_ > kSmallBatchBytes || deferred_ != nullptr ||
      segment.file_bytes < kAllocatedSegmentMin)
    return {};
  segment.filled = std::min(segment.file_bytes, round_up_to_page(end + kFilledAheadBytes));
  return write_zeros(*segment.file, end, segment.filled);
}

Result<void> SegmentStore::finish_spare(Spare* spare) {
  while (spare->filled < spare->bytes) {
    if (auto step = fill_step(spare); !step) return step;
  }
  std::string path = next_name(kSparePrefix.data());
  if (auto named = files_.rename(spare->path, path, RenameMode::kNoReplace); !named) return named;
  spare->path = std::move(path);
  return {};
}

Result<SegmentStore::Spare> SegmentStore::take_spare(std::uint64_t bytes) {
  const std::lock_guard lock(spares_mutex_);
  const auto fits = std::find_if(spares_.begin(), spares_.end(),
                                 [&](const Spare& s) { return s.bytes == bytes; });
  if (fits != spares_.end()) {
    Spare spare = std::move(*fits);
    spares_.erase(fits);
    return spare;
  }
  Spare spare;
  if (filling_ && filling_->bytes == bytes) {
    spare = std::move(*filling_);
    filling_.reset();
  } else {
    auto started = start_spare(bytes);
    if (!started) return started.error();
    spare = std::move(*started);
  }
  if (auto done = finish_spare(&spare); !done) {
    discard(std::move(spare));
    return done.error();
  }
  return spare;
}

/// Another program may have removed anything but the segments without harm, such as an old spare.
Result<void> SegmentStore::replace_lost_files() {
  if (is_file_lost(files_, directory_) && !is_file_lost(files_, parent_of(directory_)))
    if (auto made = prepare_directory(); !made) return made;
  if (is_file_lost(files_, path_of(std::string(kReachedName)))) is_reached_lost_ = true;
  if (is_marked_unsynced_ && is_file_lost(files_, path_of(std::string(kUnsyncedName))))
    if (auto marked = mark_unsynced(true); !marked) return marked;
  const std::lock_guard lock(spares_mutex_);
  const auto is_lost = [this](const Spare& one) {
    return is_file_lost(files_, one.path, one.filled);
  };
  if (filling_ && is_lost(*filling_)) discard(std::move(*std::exchange(filling_, nullptr)));
  for (auto spare = spares_.begin();
       (spare = std::find_if(spare, spares_.end(), is_lost)) != spares_.end();) {
    discard(std::move(*spare));
    spare = spares_.erase(spare);
  }
  return {};
}

void SegmentStore::discard(Spare spare) {
  spare.file.reset();
  // If even this fails the next open() tidies it away.
  [[maybe_unused]] const auto ignored = files_.remove(spare.path);
}

WriteOutcome SegmentStore::bear(const SegmentHeader& header, std::span<const char> birth) {
  return bear(header, [&](File& file) {
    const Result<void> zeroed = zero_last_pages(file, header.file_bytes, 0, birth.size());
    return zeroed ? file.write_at(0, birth) : zeroed;
  });
}

WriteOutcome SegmentStore::bear(const SegmentHeader& header, const Fill& fill) {
  if (auto whole = replace_lost_files(); !whole) return before_birth(whole.error());
  auto taken = take_spare(header.file_bytes);
  if (!taken) return before_birth(taken.error());
  Spare spare = std::move(*taken);
  auto filled = fill(*spare.file);
  if (filled) filled = spare.file->sync();
  if (!filled) {
    discard(std::move(spare));
    return before_birth(filled.error());
  }
  const std::string path = path_of(segment_name(header.sequence));
  if (auto named = files_.rename(spare.path, path, RenameMode::kNoReplace); !named) {
    return WriteOutcome::broken(named.error());
  }
  if (auto synced = files_.sync_directory(directory_); !synced) {
    // The directory was not even opened: the name is taken back, and given again later.
    if (!is_out_of_files(synced.error()) ||
        !files_.rename(path, spare.path, RenameMode::kNoReplace))
      return WriteOutcome::broken(synced.error());
    const std::lock_guard lock(spares_mutex_);
    spares_.push_back(std::move(spare));
    return before_birth(synced.error());
  }
  WriteOutcome outcome;
  outcome.born = std::make_shared<SegmentFile>();
  outcome.born->path = path;
  outcome.born->sequence = header.sequence;
  outcome.born->seed = header.check;
  outcome.born->file_bytes = header.file_bytes;
  outcome.born->file = std::move(spare.file);
  outcome.born->filled = spare.may_be_unwritten ? 0 : spare.bytes;
  return outcome;
}

WriteOutcome SegmentStore::write(const SegmentFilePtr& segment, std::uint64_t offset,
                                 std::span<const char> bytes, std::span<const char> mark,
                                 std::uint64_t batch) {
  batch_bytes_ = (3 * batch_bytes_ + bytes.size()) / 4;
  Result<void> written =
      zero_last_pages(*segment->file, segment->file_bytes, offset, offset + bytes.size());
  if (written) written = segment->file->write_at(offset, bytes);
  if (written && !mark.empty()) written = fill_ahead(*segment, offset + bytes.size());
  if (!written) return WriteOutcome::broken(written.error());
  const LogReached reached{cluster_id_, node_id_, segment->sequence, offset + bytes.size(), batch};
  const bool closes = mark.empty();
  WriteOutcome outcome;
  if (deferred_ != nullptr && !closes) {
    const Result<void> deferred = defer_sync(segment, reached);
    return deferred ? outcome : WriteOutcome::broken(deferred.error());
  }
  const std::uint64_t before = now_us_ ? now_us_() : 0;
  Result<void> synced = deferred_ != nullptr ? deferred_->sync() : Result<void>();
  if (synced) synced = segment->file->sync();
  if (!synced) return WriteOutcome::broken(synced.error());
  if (now_us_) outcome.sync_us = now_us_() - before;
  if (closes) {
    // If the file stays, the next open only takes the stop for a crash.
    if (is_marked_unsynced_) (void)files_.remove(path_of(std::string(kUnsyncedName)));
    return outcome;
  }
  if (auto marked = segment->file->write_at(offset + bytes.size(), mark); !marked) {
    return WriteOutcome::broken(marked.error());
  }
  note(reached);
  return outcome;
}

/// An older segment needs no sync any more, because this one got its name only after that.
Result<void> SegmentStore::defer_sync(const SegmentFilePtr& segment, const LogReached& reached) {
  return deferred_->defer([self = shared_from_this(), segment, reached] {
    const Result<void> synced = segment->file->sync();
    if (synced && !self->abandoned()) self->note(reached);
    return synced;
  });
}

/// Whatever fails here takes nothing from the log: less is known of it then.
void SegmentStore::note(const LogReached& reached) {
  if (is_reached_lost_.exchange(false)) reached_.reset();
  if (!reached_) {
    auto file = files_.open(path_of(std::string(kReachedName)), OpenMode::kCreate);
    if (!file) return;
    reached_ = std::move(*file);
  }
  [[maybe_unused]] const auto ignored = reached_->write_at(0, encode_reached(reached));
}

std::optional<LogReached> SegmentStore::reached() const {
  const auto file = files_.open(path_of(std::string(kReachedName)), OpenMode::kRead);
  if (!file) return std::nullopt;
  char bytes[kReachedBytes];
  const auto got = (*file)->read_at(0, bytes);
  if (!got) return std::nullopt;
  const auto reached = decode_reached({bytes, *got});
  if (!reached || reached->cluster_id != cluster_id_ || reached->node_id != node_id_)
    return std::nullopt;
  return reached;
}

void SegmentStore::retire(SegmentFilePtr segment) {
  std::unique_lock lock(spares_mutex_);
  const bool alone = segment.use_count() == 1;  // no read holds it
  if (!alone || spares_.size() >= spares_max() || segment->file_bytes != segment_bytes_) {
    lock.unlock();  // that may take long
    const std::uint64_t sequence = segment->sequence;
    segment.reset();
    remove_segment(sequence);
    return;
  }
  std::string path = next_name(kSparePrefix.data());
  if (!files_.rename(segment->path, path, RenameMode::kNoReplace)) return;
  Spare spare{std::move(path), std::move(segment->file), segment->file_bytes, segment->file_bytes};
  // Before it is written under its new name, the old name must be gone for good: else a power cut
  // could bring that back with another segment's bytes.
  if (!files_.sync_directory(directory_)) {
    discard(std::move(spare));
    return;
  }
  spares_.push_back(std::move(spare));
}

void SegmentStore::remove_surplus_spares() {
  for (;;) {
    std::unique_lock lock(spares_mutex_);
    if (spares_.size() <= spares_max()) return;
    Spare spare = std::move(spares_.back());
    spares_.pop_back();
    lock.unlock();  // that may take long
    discard(std::move(spare));
  }
}

void SegmentStore::remove_segment(std::uint64_t sequence) {
  [[maybe_unused]] const auto ignored = files_.remove(path_of(segment_name(sequence)));
}

void SegmentStore::remove_segment_durably(std::uint64_t sequence) {
  remove_segment(sequence);
  (void)files_.sync_directory(directory_);
}

bool SegmentStore::prepare_spare_step() {
  const std::lock_guard lock(spares_mutex_);
  if (!wants_spare()) return false;
  if (!filling_) {
    auto started = start_spare(spare_bytes_);
    if (!started) return false;
    filling_ = std::make_unique<Spare>(std::move(*started));
  }
  const bool whole = filling_->filled == filling_->bytes;
  if (auto step = whole ? finish_spare(filling_.get()) : fill_step(filling_.get()); !step) {
    // No room, or worse: told when a segment is needed, by the write that needs it.
    discard(std::move(*filling_));
    filling_.reset();
    return false;
  }
  if (!whole) return true;
  spares_.push_back(std::move(*filling_));
  filling_.reset();
  keep_largest_spares();
  return wants_spare();
}

}  // namespace cairn::wal
