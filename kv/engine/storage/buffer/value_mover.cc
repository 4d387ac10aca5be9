#include "kv/engine/storage/buffer/value_mover.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "kv/command/types/invariant.h"
#include "kv/engine/storage/leveldb/compression.h"
#include "kv/engine/storage/leveldb/leveldb_slice.h"
#include "kv/engine/storage/values/live_values.h"

namespace cairn::kv {

ValueMover::ValueMover(ValueFiles& files, LevelDbEnv& env, const EngineOptions& options,
                       Failed failed)
    : files_(files),
      env_(env),
      rule_{options.value_file_threshold, options.compression != TableCompression::kOff},
      failed_(std::move(failed)),
      dead_(options.write_buffer_bytes / 2) {}

PlacementRule ValueMover::rule() const {
  const bool is_allowed = allowed_from_ != std::numeric_limits<std::uint64_t>::max();
  return {is_allowed ? rule_.threshold : 0, rule_.compresses};
}

void ValueMover::move_with_next_flush(std::vector<MisplacedValue> values) {
  const std::lock_guard lock(mutex_);
  misplaced_ = std::move(values);
}

void ValueMover::begin(leveldb::DB& db, std::uint64_t batches) {
  db_ = &db;
  records_ = records_in(db);
  separates_ = batches >= allowed_from_;
  collects_ = false;
}

bool ValueMover::is_large(const Memtable::Value& value) const {
  return separates_ && value.size >= kItemTrailerBytes &&
         rule_.is_large(value.size - kItemTrailerBytes);
}

bool ValueMover::may_share_block(const Memtable::Value& value) const {
  return is_large(value) && rule_.may_share_block(value.size - kItemTrailerBytes);
}

bool ValueMover::are_similar(std::span<const Taken> run) const {
  SimilaritySample sample;
  for (const auto& [entry, value] : run) {
    if (sample.is_full()) break;
    if (may_share_block(*value))
      sample.add(value->bytes().substr(0, value->size - kItemTrailerBytes));
  }
  return sample.gain() >= SimilaritySample::kGainMin;
}

bool ValueMover::take(const Memtable::Entry& entry, const Memtable::Value& value) {
  if (!is_large(value) && (!entry.was_removed || files_.empty())) return false;
  if (!is_item_key(entry.key())) return false;
  taken_.push_back({&entry, &value});
  return true;
}

/// Values are written in the order of their keys, which is the order of most scans.
leveldb::Status ValueMover::write_taken() {
  if (taken_.empty()) return {};
  if (taken_.front().entry->key() > taken_.back().entry->key()) std::ranges::reverse(taken_);
  const std::vector<Taken> taken = std::exchange(taken_, {});
  for (std::span rest(taken); !rest.empty();) {
    const std::span run = rest.first(std::min(rest.size(), SimilaritySample::kRunValues));
    rest = rest.subspan(run.size());
    const bool is_similar = are_similar(run);
    for (const auto& [entry, value] : run)
      if (auto status = write(*entry, *value, is_similar); !status.ok()) return reported(status);
  }
  return reported(commit());
}

/// Writes one record. A value that does not match its trailer stays in the tables, where the scrub
/// will find it.
leveldb::Status ValueMover::write(const Memtable::Entry& entry, const Memtable::Value& value,
                                  bool is_similar) {
  const std::string_view key = entry.key(), record = value.bytes();
  if (entry.was_removed)
    if (auto status = release(entry); !status.ok()) return status;
  if (is_large(value) && !(is_similar && may_share_block(value)) && is_sound_item(record))
    return write_to_file(key, record);
  value.removed ? batch_.Delete(slice(key)) : batch_.Put(slice(key), slice(record));
  return commit_if_full();
}

/// Moves a value into or out of a value file. Looks it up again, as a flush may have replaced it.
leveldb::Status ValueMover::move(const MisplacedValue& value) {
  std::optional<ValuePlace> place;
  record_.clear();
  leveldb::Status status = look_up_place(records_, value.key, &record_, &place);
  if (!status.ok() || place.has_value() == value.belongs_in_file) return status;
  if (!place) {
    const bool is_due =
        is_sound_item(record_) && rule_.is_large(record_.size() - kItemTrailerBytes);
    return is_due ? write_to_file(value.key, record_) : status;
  }
  status = files_.reader().load(record_, ValueReader::Reading::kAlone);
  if (!status.ok()) return status;
  files_.count_dead(value.key, *place);
  files_.note_moved_out(place->file);
  batch_.Put(value.key, record_);
  return commit_if_full();
}

leveldb::Status ValueMover::move_misplaced() {
  std::vector<MisplacedValue> values;
  if (const std::lock_guard lock(mutex_); separates_) values.swap(misplaced_);
  if (values.empty()) return {};
  for (const MisplacedValue& value : values)
    if (auto status = move(value); !status.ok()) return status;
  return commit();
}

leveldb::Status ValueMover::write_to_file(std::string_view key, std::string_view record) {
  const std::string_view plain = record.substr(0, record.size() - kItemTrailerBytes);
  const auto compressed = rule_.compresses ? compress_block(plain) : std::nullopt;
  const bool gains = compressed && compressed->size() < plain.size();
  return append(key, gains ? *compressed : plain, record);
}

leveldb::Status ValueMover::release(const Memtable::Entry& entry) {
  const ValuePlace* const known = std::exchange(entry.old_place, nullptr);
  std::optional<ValuePlace> place;
  leveldb::Status status;
  if (known != nullptr && files_.keeps_places(known->file))
    place = *known;
  else
    status = look_up_place(records_, entry.key(), &record_, &place);
  if (!place) return status;
  files_.count_dead(entry.key(), *place);
  dead_.add(*place);
  return status;
}

leveldb::Status ValueMover::append(std::string_view key, std::string_view bytes,
                                   std::string_view record) {
  if (!file_) {
    file_number_ = files_.create(collects_ ? 0 : rule_.threshold);
    file_bytes_ = 0;
    leveldb::WritableFile* created = nullptr;
    leveldb::Status status = env_.NewWritableFile(files_.reader().path_of(file_number_), &created);
    file_.reset(created);
    if (!status.ok()) return status;
  }
  const FiledValue value = filed_value(file_number_, file_bytes_, key, bytes);
  const std::string head = entry_head(value), tail = entry_tail(value);
  for (const leveldb::Slice& part : {slice(head), slice(bytes), slice(tail)})
    if (auto status = file_->Append(part); !status.ok()) return status;
  file_bytes_ += entry_bytes(key, value.place);
  files_.count_added(key, value.place);
  batch_.Put(slice(key), placed_record(value.place, record));
  return commit_if_full();
}

leveldb::Status ValueMover::commit_if_full() {
  constexpr std::size_t kPlacesAtOnceBytes = 1u << 20;
  if (batch_.ApproximateSize() < kPlacesAtOnceBytes) return {};
  leveldb::Status status = commit();
  env_.rest();
  return status;
}

/// Flushes the file before the batch, since readers may follow a pointer as soon as LevelDB has it.
leveldb::Status ValueMover::commit() {
  if (file_)
    if (auto status = file_->Flush(); !status.ok()) return status;
  files_.record_changes(batch_);
  leveldb::Status status = db_->Write(leveldb::WriteOptions(), &batch_);
  batch_.Clear();
  return status;
}

/// The file's directory entry is synced before the manifest's next edit, like that of a table.
leveldb::Status ValueMover::close_file() {
  const std::unique_ptr<leveldb::WritableFile> file = std::move(file_);
  return file ? file->Sync() : leveldb::Status();
}

/// Closes the file before collecting, so that surviving values, which will probably last, get a
/// file of their own.
leveldb::Status ValueMover::finish(std::size_t moved_bytes) {
  if (auto status = write_taken(); !status.ok()) return status;
  if (auto status = move_misplaced(); !status.ok()) return reported(status);
  if (auto status = close_file(); !status.ok()) return reported(status);
  collects_ = true;
  for (const auto& [number, bytes] : files_.choose(moved_bytes))
    if (auto status = collect(number, bytes); !status.ok()) return reported(status);
  if (auto status = close_file(); !status.ok()) return reported(status);
  CAIRN_INVARIANT(taken_.empty() && !file_,
                  "all values are written and synced before their table is begun");
  return {};
}

/// Copies a file's live values and drops the file, but only if all of them have been found sound.
leveldb::Status ValueMover::collect(std::uint64_t number, std::uint64_t bytes) {
  std::unique_ptr<wal::File> file;
  leveldb::Status status = files_.reader().open(number, &file);
  if (!status.ok() && !status.IsCorruption()) return status;
  const auto copy = [this](const FiledValue& value, std::string_view record) {
    files_.count_dead(value.key, value.place);
    return append(value.key, value.bytes, record);
  };
  std::optional<FileFault> fault;
  status = walk_live_values(
      {records_, file.get(), number, bytes, copy, [this] { env_.rest(); }, dead_.take(number)},
      &fault);
  if (!status.ok()) return status;
  if (fault && !fault->unneeded) return fault_status(files_.reader().path_of(number), *fault);
  if (fault) files_.note_unneeded(number, *fault);
  files_.drop(number);
  return commit();
}

leveldb::Status ValueMover::reported(leveldb::Status status) const {
  if (!status.ok()) failed_(status);
  return status;
}

}  // namespace cairn::kv
