#include "kv/node/watch/event_files.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <optional>
#include <system_error>

#include "kv/command/util/bytes.h"
#include "kv/engine/storage/common/hash.h"
#include "kv/engine/storage/leveldb/compression.h"

namespace cairn::kv {
namespace {

constexpr std::string_view kEventFilePrefix = "events-";
constexpr std::size_t kEventFileDigits = 16;
constexpr std::uint32_t kRunMagic = 0x31564543;  // "CEV1"
/// Marks a run of blocks in which each block header ends with the block's stored size.
constexpr std::uint32_t kCompressedRunMagic = 0x32564543;  // "CEV2"
/// Marks a run of blocks in which each block header has the stored size, then `late_from` and
/// `undecided_from`.
constexpr std::uint32_t kLateRunMagic = 0x33564543;    // "CEV3"
constexpr std::uint32_t kWholeFileMagic = 0x31534543;  // "CES1"
constexpr std::size_t kWholeFileHeadBytes = 12;
constexpr std::size_t kRunHeadBytes = 16;
constexpr std::size_t kRunEntryBytes = 40;
constexpr std::size_t kRunCheckBytes = 8;

std::uint64_t list_bytes(std::uint64_t blocks, std::uint32_t magic) {
  const std::size_t entry_bytes = kRunEntryBytes +
                                  (magic != kRunMagic ? sizeof(std::uint32_t) : 0) +
                                  (magic == kLateRunMagic ? 2 * sizeof(Revision) : 0);
  return kRunHeadBytes + blocks * entry_bytes + kRunCheckBytes;
}

std::optional<std::uint64_t> event_file_number(std::string_view name) {
  if (!name.starts_with(kEventFilePrefix)) return std::nullopt;
  name.remove_prefix(kEventFilePrefix.size());
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  const bool whole = error == std::errc() && end == name.data() + name.size();
  if (!whole || name.size() != kEventFileDigits || number == 0) return std::nullopt;
  return number;
}

wal::Result<std::string> read_exactly(const wal::File& file, std::uint64_t offset,
                                      std::size_t size) {
  std::string bytes(size, '\0');
  const auto got = file.read_at(offset, bytes);
  if (!got) return got.error();
  if (*got != size) return make_error_code(boost::system::errc::bad_message);
  return bytes;
}

wal::Result<std::string> read_checked_block(const wal::File& file, const BlockPlace& place,
                                            std::uint32_t size) {
  auto bytes = read_exactly(file, place.offset, place.stored_size);
  if (!bytes) return bytes;
  if (hash64(*bytes) != place.hash) return make_error_code(boost::system::errc::bad_message);
  if (place.stored_size == size) return bytes;
  std::optional<std::string> plain = uncompress_block(*bytes, size);
  if (!plain || plain->size() != size) return make_error_code(boost::system::errc::bad_message);
  return std::move(*plain);
}

/// Says whether the file ends within the block list at `offset`, or has only zeros from there on.
bool is_list_unwritten(const wal::File& file, std::uint64_t offset, std::uint64_t file_bytes) {
  const auto rest = read_exactly(file, offset, file_bytes - offset);
  if (!rest) return false;
  if (rest->size() < kRunHeadBytes || rest->find_first_not_of('\0') == std::string::npos)
    return true;
  ByteReader in(*rest);
  const auto magic = in.le<std::uint32_t>();
  return (magic == kRunMagic || magic == kCompressedRunMagic || magic == kLateRunMagic) &&
         list_bytes(in.le<std::uint32_t>(), magic) > rest->size();
}

}  // namespace

std::string EventFiles::path_of(std::uint64_t number) const {
  const std::string digits = std::to_string(number);
  std::string path = directory_ + '/';
  path += kEventFilePrefix;
  path.append(kEventFileDigits - std::min(kEventFileDigits, digits.size()), '0');
  return path + digits;
}

std::vector<EventFiles::Found> EventFiles::load() {
  std::vector<Found> found;
  const auto names = files_.list(directory_);
  if (!names) return found;
  std::vector<std::uint64_t> numbers;
  for (const std::string& name : *names)
    if (const auto number = event_file_number(name)) numbers.push_back(*number);
  for (const std::uint64_t number : numbers) load_file(number, number == numbers.back(), found);
  return found;
}

void EventFiles::load_file(std::uint64_t number, bool is_newest, std::vector<Found>& found) {
  last_number_ = number;
  list_.push_back({number, 0});
  const auto opened = files_.open(path_of(number), wal::OpenMode::kReadWrite);
  const auto size = opened ? (*opened)->size() : opened.error();
  if (!size) return;
  wal::File& file = **opened;
  list_.back().bytes = *size;
  bytes_ += *size;

  std::vector<Found> last_run;
  std::uint64_t last_begin = 0;
  for (std::uint64_t offset = 0; offset < *size;) {
    std::vector<Found> run = read_list(file, number, offset, *size);
    if (run.empty()) break;
    found.insert(found.end(), last_run.begin(), last_run.end());
    last_run = std::move(run);
    const BlockPlace& last = last_run.back().place;
    last_begin = std::exchange(offset, last.offset + last.stored_size);
  }
  if (is_newest) {
    // The last append may be torn, or only in the page cache. Unless it is whole and durable now,
    // it is left out, and the Raft entries report their changes again when they are replayed.
    const bool whole = std::all_of(last_run.begin(), last_run.end(), [&](const Found& block) {
      return read_checked_block(file, block.place, block.head.size).has_value();
    });
    if (!whole) (void)file.truncate(last_begin);
    if (!file.sync() || !whole) return;
  }
  found.insert(found.end(), last_run.begin(), last_run.end());
}

std::vector<EventFiles::Flaw> EventFiles::check() const {
  std::vector<Flaw> flaws;
  const auto names = files_.list(directory_);
  if (!names) return flaws;
  for (const std::string& name : *names) {
    const auto number = event_file_number(name);
    if (!number) continue;
    if (!flaws.empty()) flaws.back().is_at_end = false;
    if (auto flaw = check_file(*number)) flaws.push_back(std::move(*flaw));
  }
  for (const char* name : {kSummaries, kFormerReplicas})
    if (const auto size = files_.file_size(directory_ + name);
        size && *size != kWholeFileHeadBytes && load_whole(name).empty())
      flaws.push_back({directory_ + name, 0, true});
  return flaws;
}

std::optional<EventFiles::Flaw> EventFiles::check_file(std::uint64_t number) const {
  const std::string path = path_of(number);
  const auto opened = files_.open(path, wal::OpenMode::kRead);
  const auto size = opened ? (*opened)->size() : opened.error();
  if (!size) return Flaw{path};
  const wal::File& file = **opened;
  // The lists' hashes include the cluster's id, so in a file of a former cluster all of them fail.
  std::optional<bool> is_ours;
  for (std::uint64_t offset = 0; offset < *size;) {
    bool has_our_hash = false;
    const std::vector<Found> run = read_list(file, number, offset, *size, &has_our_hash);
    if (run.empty()) return Flaw{path, offset, is_list_unwritten(file, offset, *size), true};
    const std::uint64_t end = run.back().place.offset + run.back().place.stored_size;
    if (is_ours.value_or(has_our_hash) != has_our_hash)
      return Flaw{path, has_our_hash ? 0 : offset, false, !has_our_hash && end >= *size};
    if (end > *size) return Flaw{path, offset, true, true};
    for (const Found& block : run)
      if (!read_checked_block(file, block.place, block.head.size))
        return Flaw{path, block.place.offset, false, end == *size};
    is_ours = has_our_hash;
    offset = end;
  }
  if (is_ours.value_or(true)) return std::nullopt;
  return Flaw{path, 0, true};
}

/// Reads the block list of the run at `offset`. Returns none if it is damaged or exceeds the file.
/// With `has_our_hash`, it also returns a list whose hash fails or whose blocks exceed the file.
std::vector<EventFiles::Found> EventFiles::read_list(const wal::File& file, std::uint64_t number,
                                                     std::uint64_t offset, std::uint64_t file_bytes,
                                                     bool* has_our_hash) const {
  const auto head = read_exactly(file, offset, kRunHeadBytes);
  if (!head) return {};
  ByteReader in(*head);
  const auto magic = in.le<std::uint32_t>();
  const auto count = in.le<std::uint32_t>();
  const auto written_ms = in.le<std::uint64_t>();
  if (magic != kRunMagic && magic != kCompressedRunMagic && magic != kLateRunMagic) return {};
  if (list_bytes(count, magic) > file_bytes - offset) return {};
  const auto list = read_exactly(file, offset, list_bytes(count, magic));
  if (!list) return {};
  in = ByteReader(*list);
  const std::string_view checked = in.take(list->size() - kRunCheckBytes);
  const bool is_ours = hash64(checked, cluster_id_) == in.le<std::uint64_t>();
  if (has_our_hash != nullptr) *has_our_hash = is_ours;
  if (!is_ours && has_our_hash == nullptr) return {};

  in = ByteReader(checked.substr(kRunHeadBytes));
  std::vector<Found> run(count);
  offset += list->size();
  for (Found& block : run) {
    block.head.group = in.le<std::uint32_t>();
    block.head.size = in.le<std::uint32_t>();
    block.head.after = in.le<std::uint64_t>();
    block.head.upto = in.le<std::uint64_t>();
    block.head.floor = in.le<std::uint64_t>();
    block.place = {number, offset, in.le<std::uint64_t>()};
    block.place.stored_size = magic != kRunMagic ? in.le<std::uint32_t>() : block.head.size;
    block.head.late_from = magic == kLateRunMagic ? in.le<std::uint64_t>() : 0;
    block.head.undecided_from = magic == kLateRunMagic ? in.le<std::uint64_t>() : 0;
    block.written_ms = written_ms;
    offset += block.place.stored_size;
    if ((offset > file_bytes && has_our_hash == nullptr) || block.head.after > block.head.upto)
      return {};
  }
  return run;
}

wal::Result<void> EventFiles::make_directory() {
  if (!list_.empty()) return {};
  if (auto made = files_.create_directories(directory_); !made) return made;
  return files_.sync_directory(directory_.substr(0, directory_.rfind('/')));
}

std::string EventFiles::load_whole(const char* name) const {
  const auto file = files_.open(directory_ + name, wal::OpenMode::kRead);
  const auto size = file ? (*file)->size() : file.error();
  const auto bytes = size ? read_exactly(**file, 0, *size) : size.error();
  if (!bytes) return {};
  ByteReader in(*bytes);
  const auto magic = in.le<std::uint32_t>();
  const auto hash = in.le<std::uint64_t>();
  const bool is_sound = magic == kWholeFileMagic && hash == hash64(in.rest(), cluster_id_);
  return is_sound ? std::string(in.rest()) : std::string();
}

wal::Result<void> EventFiles::save_whole(const char* name, std::string_view bytes) {
  if (auto made = make_directory(); !made) return made;
  const std::string path = directory_ + name;
  const auto file = files_.open(path + ".new", wal::OpenMode::kCreateTruncate);
  if (!file) return file.error();
  std::string whole;
  append_le(whole, kWholeFileMagic);
  append_le(whole, hash64(bytes, cluster_id_));
  wal::Result<void> done = (*file)->write_at(0, whole.append(bytes));
  if (done) done = (*file)->sync();
  if (done) done = files_.rename(path + ".new", path, wal::RenameMode::kReplace);
  return done ? files_.sync_directory(directory_) : done;
}

std::uint64_t EventFiles::whole_bytes() const {
  std::uint64_t bytes = 0;
  for (const char* name : {kSummaries, kFormerReplicas})
    for (const char* suffix : {"", ".new"})
      if (const auto size = files_.file_size(directory_ + name + suffix)) bytes += *size;
  return bytes;
}

wal::Result<void> EventFiles::begin_file() {
  if (auto made = make_directory(); !made) return made;
  auto file = files_.open(path_of(last_number_ + 1), wal::OpenMode::kCreateTruncate);
  if (!file) return file.error();
  list_.push_back({++last_number_, 0});
  newest_ = std::move(*file);
  return files_.sync_directory(directory_);
}

wal::Result<std::vector<BlockPlace>> EventFiles::append(std::span<const Outgoing> blocks,
                                                        std::uint64_t wall_ms, bool compress) {
  if (newest_ == nullptr) {
    if (const auto begun = begin_file(); !begun) {
      close_newest();
      return begun.error();
    }
  }
  std::vector<BlockPlace> places;
  const bool late = std::ranges::any_of(blocks, [](const Outgoing& block) {
    return block.head.late_from != 0 || block.head.undecided_from != 0;
  });
  const std::uint32_t magic = late ? kLateRunMagic : compress ? kCompressedRunMagic : kRunMagic;
  std::uint64_t offset = list_.back().bytes + list_bytes(blocks.size(), magic);
  std::string list;
  std::deque<std::string> packed;
  std::vector<std::string_view> pieces(1);  // Slot 0 is reserved for the run's block list.
  append_le(list, magic);
  append_le(list, static_cast<std::uint32_t>(blocks.size()));
  append_le(list, wall_ms);
  for (const auto& [head, bytes] : blocks) {
    std::optional<std::string> smaller = compress ? compress_block(*bytes) : std::nullopt;
    const std::string_view stored = smaller ? packed.emplace_back(std::move(*smaller)) : *bytes;
    pieces.push_back(stored);
    places.push_back(
        {last_number_, offset, hash64(stored), static_cast<std::uint32_t>(stored.size())});
    offset += stored.size();
    append_le<std::uint32_t>(list, head.group);
    append_le(list, head.size);
    append_le(list, head.after);
    append_le(list, head.upto);
    append_le(list, head.floor);
    append_le(list, places.back().hash);
    if (magic != kRunMagic) append_le(list, places.back().stored_size);
    if (late) append_le(list, head.late_from);
    if (late) append_le(list, head.undecided_from);
  }
  append_le(list, hash64(list, cluster_id_));
  pieces.front() = list;
  const auto written = write_run(pieces);
  bytes_ += offset - std::exchange(list_.back().bytes, offset);
  if (written) return places;
  close_newest();  // a file is not written again after a failure (hazard W1)
  return written.error();
}

wal::Result<void> EventFiles::write_run(std::span<const std::string_view> pieces) {
  // Bypass the page cache: few events are ever read back, and they would push the tables out of it.
  if (auto written = newest_->write_uncached(list_.back().bytes, pieces); !written) return written;
  return newest_->sync();
}

void EventFiles::remove_oldest() {
  if (list_.size() == 1) close_newest();
  // If this fails, or a power cut undoes it, the next start finds the file and removes it again.
  (void)files_.remove(path_of(oldest()));
  bytes_ -= list_.front().bytes;
  list_.pop_front();
}

wal::Result<std::string> EventFiles::read(const BlockPlace& place, std::uint32_t size) const {
  const auto file = files_.open(path_of(place.file), wal::OpenMode::kRead);
  if (!file) return file.error();
  return read_checked_block(**file, place, size);
}

}  // namespace cairn::kv
