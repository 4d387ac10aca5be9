#include "kv/engine/storage/values/value_files.h"

#include <algorithm>
#include <utility>

#include "kv/command/types/invariant.h"
#include "kv/command/util/bytes.h"
#include "kv/engine/storage/leveldb/leveldb_slice.h"
#include "kv/engine/storage/values/live_values.h"

namespace cairn::kv {
namespace {

using namespace std::string_view_literals;

constexpr std::string_view kValueFileKeys = "\0Vf"sv, kValueGenerationKeys = "\0Vg"sv;
/// Stores the next file number. It sorts last among the value files' metadata keys, so a scan of
/// them stops here and never runs into the deleted keys that may follow.
constexpr std::string_view kNextValueFileKey = "\0Vn"sv;

/// A file below this fraction of a write buffer is small. Small files are joined once there are
/// kSmallValueFilesMax of them.
constexpr std::uint64_t kSmallValueFileShare = 16, kSmallValueFilesMax = 32;
/// A flush garbage-collects files of at most this many times the bytes that it may copy.
constexpr std::uint64_t kCollectedPerCopied = 4;
/// A value file is collected once 1/N of it is dead: under load, when idle, and when space is low.
constexpr std::uint64_t kDeadShareUsual = 2, kDeadShareCalm = 3, kDeadShareOnLowDisk = 16;
/// The collection is overdue once the dead bytes exceed the live ones by this much.
constexpr std::uint64_t kOverdueDeadBytes = 4u << 20;

std::string value_file_key(std::uint64_t file) {
  std::string key(kValueFileKeys);
  append_be(key, file);
  return key;
}

std::string encode_value_file(const ValueFile& file) {
  std::string bytes;
  for (const std::uint64_t field : {file.bytes, file.live_bytes, file.threshold})
    append_le(bytes, field);
  return bytes;
}

ValueFile decode_value_file(ByteReader& in) {
  return {in.le<std::uint64_t>(), in.le<std::uint64_t>(), in.le<std::uint64_t>()};
}

bool add_listed(std::string_view key, std::string_view value, RecordedValueFiles& recorded) {
  ByteReader in(value);
  if (key == kNextValueFileKey) {
    recorded.next_number = in.le<std::uint64_t>();
  } else if (key.starts_with(kValueGenerationKeys)) {
    recorded.live_bytes.emplace(key.substr(kValueGenerationKeys.size()), in.le<std::uint64_t>());
  } else if (key.starts_with(kValueFileKeys)) {
    ByteReader number(key.substr(kValueFileKeys.size()));
    recorded.files.emplace(number.be<std::uint64_t>(), decode_value_file(in));
    if (!number.done()) return false;
  } else {
    return false;
  }
  return in.done();
}

std::uint64_t live_bytes_in(const RecordedValueFiles& recorded) {
  std::uint64_t bytes = 0;
  for (const auto& [number, file] : recorded.files) bytes += file.live_bytes;
  return bytes;
}

}  // namespace

leveldb::Status read_value_files(const StoredRecords& records, RecordedValueFiles* recorded) {
  std::string ignored;
  const leveldb::Status any = records.get(kNextValueFileKey, &ignored);
  if (!any.ok()) return any.IsNotFound() ? leveldb::Status() : any;
  bool is_whole = false;
  const auto visit = [&](std::string_view key, std::string_view value) {
    if (!add_listed(key, value, *recorded)) return false;
    is_whole = key == kNextValueFileKey;
    return !is_whole;
  };
  if (auto status = records.walk(kValueFileKeys, visit); !status.ok() || is_whole) return status;
  return leveldb::Status::Corruption("the list of value files is damaged");
}

leveldb::Status look_up_place(const StoredRecords& records, std::string_view key,
                              std::string* record, std::optional<ValuePlace>* place) {
  const leveldb::Status status = records.get(key, record);
  *place = status.ok() && is_placed(*record) ? std::optional(place_in(*record)) : std::nullopt;
  return status.IsNotFound() ? leveldb::Status() : status;
}

ValueFiles::ValueFiles(wal::FileSystem& files, std::string directory, LevelDbEnv& env,
                       const EngineOptions& options)
    : file_system_(files),
      directory_(std::move(directory)),
      env_(env),
      buffer_bytes_(options.write_buffer_bytes),
      salvages_(options.salvages),
      collects_eagerly_(options.collects_eagerly),
      reader_(files, directory_, env.health(),
              static_cast<std::size_t>(options.open_value_files_max)),
      smallest_(options.value_file_threshold != 0 ? options.value_file_threshold
                                                  : std::numeric_limits<std::uint64_t>::max()) {}

/// Runs before any other thread uses the files.
leveldb::Status ValueFiles::open(const StoredRecords& records) CAIRN_NO_LOCK_CHECK {
  if (auto status = read_value_files(records, &recorded_); !status.ok()) return status;
  empty_ = recorded_.files.empty();
  for (const auto& [number, file] : recorded_.files) {
    smallest_ = std::min(smallest_, file.threshold);
    totals_.bytes += file.bytes;
    totals_.live_bytes += file.live_bytes;
    if (salvages_) continue;
    const std::string path = reader_.path_of(number);
    std::uint64_t bytes = 0;
    leveldb::Status status = env_.GetFileSize(path, &bytes);
    if (status.IsNotFound() || (status.ok() && bytes < file.bytes))
      if (const auto fault = check(records, number); fault && fault->unneeded) continue;
    if (status.IsNotFound()) return leveldb::Status::Corruption(path, "the file is missing");
    if (!status.ok()) return status;
    if (bytes != file.bytes)
      return leveldb::Status::Corruption(path, "the file has " + std::to_string(bytes) +
                                                   " bytes instead of " +
                                                   std::to_string(file.bytes));
  }
  std::vector<std::string> names;
  if (auto status = env_.GetChildren(directory_, &names); !status.ok()) return status;
  for (const std::string& name : names) {
    const std::optional<std::uint64_t> number = value_file_number(name);
    if (!number || recorded_.files.contains(*number)) continue;
    unrecorded_[*number] = {};
    recorded_.next_number = std::max(recorded_.next_number, *number + 1);
  }
  return {};
}

// --- removal

void ValueFiles::remove_unrecorded() {
  {
    const std::lock_guard lock(mutex_);
    dropped_.merge(unrecorded_);
  }
  remove_dropped(0);
}

ValueFiles::Pin ValueFiles::pin() const {
  const std::lock_guard lock(mutex_);
  return pin_;
}

/// A dropped file stays while a pinned snapshot may point into it. A snapshot sees all the flushes
/// before its pin, and perhaps a part of the next flush.
bool ValueFiles::is_removable(const ValueFile& file, std::uint64_t flushes) const {
  if (file.dropped_in > flushes) return false;
  return std::ranges::none_of(older_pins_, [&file](const auto& weak) {
    const Pin moves = weak.lock();
    return moves && file.created_in <= *moves + 1 && *moves < file.dropped_in;
  });
}

bool ValueFiles::has_removable(std::uint64_t flushes) const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(dropped_, [&](const auto& one) CAIRN_REQUIRES(mutex_) {
    return is_removable(one.second, flushes);
  });
}

/// Does not sync the removals, since startup removes any unlisted file again.
void ValueFiles::remove_dropped(std::uint64_t flushes) {
  std::vector<std::uint64_t> removable;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [number, file] : dropped_)
      if (is_removable(file, flushes)) removable.push_back(number);
  }
  for (const std::uint64_t number : removable) {
    const leveldb::Status status = env_.RemoveFile(reader_.path_of(number));
    env_.rest();  // This also reports the background thread's progress.
    if (!status.ok() && !status.IsNotFound()) continue;
    reader_.forget(number);
    const std::lock_guard lock(mutex_);
    if (const auto gone = dropped_.extract(number)) totals_.retired_bytes -= gone.mapped().bytes;
  }
}

void ValueFiles::post_removal(std::uint64_t flushes) {
  if (!has_removable(flushes) || removal_posted_.exchange(true)) return;
  env_.post([this, flushes] {
    removal_posted_ = false;
    remove_dropped(flushes);
  });
}

// --- the flush

std::uint64_t ValueFiles::create(std::uint64_t threshold) {
  const std::lock_guard lock(mutex_);
  const std::uint64_t number = recorded_.next_number++;
  CAIRN_INVARIANT(!dropped_.contains(number) && !unrecorded_.contains(number),
                  "no value file gets the number of one that is to be removed");
  recorded_.files[number] = {.threshold = threshold != 0 ? threshold : smallest_,
                             .created_in = *pin_ + 1};
  if (threshold == 0) relocating_to_ = number;
  empty_ = false;
  return number;
}

void ValueFiles::count_added(std::string_view key, const ValuePlace& place) {
  const std::uint64_t bytes = entry_bytes(key, place);
  const std::string generation(key.substr(0, kGenerationPrefixBytes));
  const std::lock_guard lock(mutex_);
  ValueFile& file = recorded_.files.at(place.file);
  CAIRN_INVARIANT(file.created_in == *pin_ + 1,
                  "only the flush that creates a value file adds to it");
  file.bytes += bytes;
  file.live_bytes += bytes;
  recorded_.live_bytes[generation] += bytes;
  changed_files_.insert(place.file);
  changed_generations_.insert(generation);
  totals_.bytes += bytes;
  totals_.live_bytes += bytes;
  totals_.written_bytes += bytes;
  if (place.file == relocating_to_) totals_.relocated_bytes += bytes;
}

void ValueFiles::count_dead(std::string_view key, const ValuePlace& place) {
  const std::uint64_t bytes = entry_bytes(key, place);
  const std::string generation(key.substr(0, kGenerationPrefixBytes));
  const std::lock_guard lock(mutex_);
  std::uint64_t& of_generation = recorded_.live_bytes[generation];
  of_generation -= std::min(of_generation, bytes);
  changed_generations_.insert(generation);
  const auto found = recorded_.files.find(place.file);
  if (found == recorded_.files.end()) {
    ++totals_.miscounts;
    return;
  }
  ValueFile& file = found->second;
  if (file.live_bytes < bytes) note_miscount(file);
  const std::uint64_t counted = std::min(file.live_bytes, bytes);
  file.live_bytes -= counted;
  totals_.live_bytes -= counted;
  changed_files_.insert(place.file);
}

void ValueFiles::note_moved_out(std::uint64_t file) {
  const std::lock_guard lock(mutex_);
  const auto found = recorded_.files.find(file);
  if (found != recorded_.files.end()) found->second.has_moved_values = true;
}

bool ValueFiles::keeps_places(std::uint64_t file) const {
  const std::lock_guard lock(mutex_);
  const auto found = recorded_.files.find(file);
  return found != recorded_.files.end() && !found->second.has_moved_values;
}

void ValueFiles::note_miscount(ValueFile& file) {
  ++totals_.miscounts;
  file.must_go = true;
}

void ValueFiles::drop(std::uint64_t file) {
  const std::lock_guard lock(mutex_);
  ValueFile& gone = dropped_.insert(recorded_.files.extract(file)).position->second;
  gone.dropped_in = *pin_ + 1;
  if (gone.live_bytes != 0) note_miscount(gone);
  totals_.bytes -= gone.bytes;
  totals_.live_bytes -= gone.live_bytes;
  totals_.retired_bytes += gone.bytes;
  changed_files_.insert(file);
  empty_ = recorded_.files.empty();
}

void ValueFiles::record_changes(leveldb::WriteBatch& batch) {
  const std::lock_guard lock(mutex_);
  if (changed_files_.empty()) return;
  const auto put_number = [&batch](std::string_view key, std::uint64_t number) {
    std::string bytes;
    append_le(bytes, number);
    batch.Put(slice(key), bytes);
  };
  for (const std::uint64_t number : std::exchange(changed_files_, {})) {
    if (const auto file = recorded_.files.find(number); file != recorded_.files.end())
      batch.Put(value_file_key(number), encode_value_file(file->second));
    else
      batch.Delete(value_file_key(number));
  }
  for (const std::string& generation : std::exchange(changed_generations_, {})) {
    const std::string key = std::string(kValueGenerationKeys) + generation;
    if (const std::uint64_t bytes = recorded_.live_bytes[generation]; bytes != 0) {
      put_number(key, bytes);
    } else {
      batch.Delete(key);
      recorded_.live_bytes.erase(generation);
    }
  }
  put_number(kNextValueFileKey, recorded_.next_number);
}

void ValueFiles::end_flush() {
  const std::lock_guard lock(mutex_);
  CAIRN_INVARIANT(changed_files_.empty(), "a flush records all its changes to the value files");
  CAIRN_INVARIANT(totals_.live_bytes == live_bytes_in(recorded_),
                  "the total of live bytes is the sum over the value files");
  older_pins_.push_back(pin_);
  pin_ = std::make_shared<const std::uint64_t>(*pin_ + 1);
  std::erase_if(older_pins_, [](const auto& weak) { return weak.expired(); });
  std::uint64_t pending = 0;
  for (const auto* one : due(Effort::kUsual)) pending += one->second.live_bytes;
  pending_ = std::min(pending, buffer_bytes_);
}

// --- collection

void ValueFiles::allow_copies(bool allowed, std::optional<std::uint64_t> room) {
  const std::lock_guard lock(mutex_);
  copies_allowed_ = allowed;
  room_ = room;
}

bool ValueFiles::has_ample_room() const {
  const std::lock_guard lock(mutex_);
  return copies_allowed_ && !room_;
}

bool ValueFiles::is_small(const ValueFile& file) const {
  return file.bytes < buffer_bytes_ / kSmallValueFileShare;
}

std::uint64_t ValueFiles::small_files() const {
  return static_cast<std::uint64_t>(std::ranges::count_if(
      recorded_.files, [this](const auto& one) { return is_small(one.second); }));
}

/// Says whether the disk has room to copy `live_bytes`, and as much again for the table that points
/// to them. While a snapshot pins collected files, more copies would take space and free none.
bool ValueFiles::fits(std::uint64_t live_bytes) const {
  return !room_ || live_bytes == 0 || (2 * live_bytes <= *room_ && totals_.retired_bytes == 0);
}

/// Says whether garbage collection is so far behind that even a flush with a waiting caller must do
/// it. A program that closes its store soon after opening it makes no other flushes.
bool ValueFiles::is_overdue() const {
  return room_ || totals_.bytes > 2 * totals_.live_bytes + kOverdueDeadBytes ||
         small_files() >= 2 * kSmallValueFilesMax;
}

/// Returns the files worth collecting. Under load, half-dead files wait until all files together
/// take twice their live bytes, because less of them is left to copy by then.
std::vector<const ValueFiles::Files::value_type*> ValueFiles::due(Effort effort) const {
  if (salvages_) return {};
  const bool joins_small = small_files() >= kSmallValueFilesMax;
  std::uint64_t dead_share = effort == Effort::kThorough ? kDeadShareCalm : kDeadShareUsual;
  if (room_) dead_share = kDeadShareOnLowDisk;
  const bool waits = effort == Effort::kUsual && !room_ && !collects_eagerly_ &&
                     totals_.bytes < 2 * totals_.live_bytes;
  std::vector<const Files::value_type*> found;
  for (const Files::value_type& one : recorded_.files) {
    const ValueFile& file = one.second;
    const bool is_worth_copying =
        file.must_go || (joins_small && is_small(file)) ||
        (!waits && (file.bytes - file.live_bytes) * dead_share >= file.bytes);
    if (file.live_bytes == 0 ||
        (effort != Effort::kNoCopies && is_worth_copying && fits(file.live_bytes)))
      found.push_back(&one);
  }
  return found;
}

/// If copying is disallowed, picks all wholly dead files at once, since no further flush may come.
std::map<std::uint64_t, std::uint64_t> ValueFiles::choose(std::uint64_t moved_bytes) {
  const std::lock_guard lock(mutex_);
  const std::optional<Effort> requested = std::exchange(requested_, std::nullopt);
  const bool copies = copies_allowed_;
  if (copies && !requested && moved_bytes == 0 && !is_overdue()) return {};
  const std::uint64_t copied_max = std::max(moved_bytes, buffer_bytes_);
  auto candidates = due(copies ? requested.value_or(Effort::kUsual) : Effort::kNoCopies);
  std::ranges::stable_sort(candidates, {}, [](const Files::value_type* one) {
    return static_cast<double>(one->second.live_bytes) / static_cast<double>(one->second.bytes);
  });
  std::map<std::uint64_t, std::uint64_t> chosen;
  std::uint64_t live_bytes = 0, bytes = 0;
  for (const auto* one : candidates) {
    if (copies && (live_bytes >= copied_max || bytes >= kCollectedPerCopied * copied_max)) break;
    live_bytes += one->second.live_bytes;
    if (!fits(live_bytes)) break;
    bytes += one->second.bytes;
    chosen.emplace(one->first, one->second.bytes);
  }
  return chosen;
}

bool ValueFiles::has_garbage(bool calm) const {
  const std::lock_guard lock(mutex_);
  if (!copies_allowed_) return !due(Effort::kNoCopies).empty();
  return !due(calm ? Effort::kThorough : Effort::kUsual).empty();
}

void ValueFiles::request_collection(bool calm) {
  const std::lock_guard lock(mutex_);
  requested_ = calm ? Effort::kThorough : Effort::kUsual;
}

void ValueFiles::mark_all_garbage() {
  const std::lock_guard lock(mutex_);
  for (auto& [number, file] : recorded_.files)
    if (file.live_bytes != file.bytes) file.must_go = true;
}

bool ValueFiles::has_marked() const {
  const std::lock_guard lock(mutex_);
  return copies_allowed_ && std::ranges::any_of(due(Effort::kUsual), [](const auto* one) {
           return one->second.must_go;
         });
}

std::optional<FileFault> ValueFiles::check(const StoredRecords& records, std::uint64_t file) {
  std::string record;
  leveldb::Status status = records.get(value_file_key(file), &record);
  if (status.IsNotFound()) return std::nullopt;
  if (!status.ok()) return FileFault{0, status.ToString(), true};
  ByteReader in(record);
  const ValueFile listed = decode_value_file(in);
  const auto opened = file_system_.open(reader_.path_of(file), wal::OpenMode::kRead);
  if (!opened && opened.error() != boost::system::errc::no_such_file_or_directory)
    return FileFault{0, opened.error().message(), true};
  std::uint64_t live_bytes = 0;
  const auto count = [&live_bytes](const FiledValue& value, std::string_view /*record*/) {
    live_bytes += entry_bytes(value.key, value.place);
    return leveldb::Status();
  };
  std::optional<FileFault> fault;
  status = walk_live_values({records, opened ? opened->get() : nullptr, file, listed.bytes, count},
                            &fault);
  if (!status.ok()) return FileFault{0, status.ToString(), true};
  if (fault && fault->unneeded) note_unneeded(file, *fault);
  if (fault) return fault;
  const std::lock_guard lock(mutex_);
  const auto now = recorded_.files.find(file);
  if (live_bytes != listed.live_bytes && now != recorded_.files.end()) note_miscount(now->second);
  return std::nullopt;
}

void ValueFiles::note_unneeded(std::uint64_t file, const FileFault& fault) {
  constexpr std::size_t kDescribedMax = 64;
  const std::lock_guard lock(mutex_);
  const auto found = recorded_.files.find(file);
  if (fault.unread || found == recorded_.files.end()) return;
  found->second.must_go = true;
  if (!std::exchange(found->second.is_damaged, true) && unneeded_damage_.size() < kDescribedMax)
    unneeded_damage_.push_back(fault.describe(reader_.path_of(file)));
}

std::vector<std::string> ValueFiles::take_unneeded_damage() {
  const std::lock_guard lock(mutex_);
  return std::exchange(unneeded_damage_, {});
}

std::vector<std::string> ValueFiles::names() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> all;
  for (const auto& [number, file] : recorded_.files) all.push_back(value_file_name(number));
  return all;
}

std::uint64_t ValueFiles::live_bytes(std::string_view generation_prefix) const {
  const std::lock_guard lock(mutex_);
  const auto found = recorded_.live_bytes.find(generation_prefix);
  return found != recorded_.live_bytes.end() ? found->second : 0;
}

ValueFileMetrics ValueFiles::metrics() const {
  const std::lock_guard lock(mutex_);
  ValueFileMetrics out = totals_;
  out.files = recorded_.files.size();
  out.reads = reader_.reads();
  return out;
}

}  // namespace cairn::kv
