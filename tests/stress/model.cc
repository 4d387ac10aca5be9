#include "tests/stress/model.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstring>

#include "kv/command/util/hex.h"
#include "tests/stress/failure.h"

namespace cairn::stress {
namespace {

/// Every other stream of bytes compresses well.
std::string bytes_of(std::uint64_t id, std::size_t size) {
  std::string bytes(size + sizeof id, '\0');
  std::uint64_t word = id;
  for (std::size_t at = 0; at < size; at += sizeof word) {
    std::memcpy(&bytes[at], &word, sizeof word);
    if (id % 2 == 0 || at % 128 == 0) word = (word ^ word >> 29) * 0xbf58476d1ce4e5b9 + at;
  }
  bytes.resize(size);
  return bytes;
}

std::string text_of(const Entry& entry) {
  if (!entry.exists()) return "absent";
  return std::to_string(entry.value_bytes) + " bytes, version " + std::to_string(entry.version) +
         ", created at " + std::to_string(entry.created) + ", modified at " +
         std::to_string(entry.modified);
}

Entry entry_of(const kv::Item* item) {
  if (item == nullptr) return {};
  return {0, item->value.size(), item->version, item->create_revision, item->mod_revision};
}

/// Returns the entry that the change has made of the key, if `item` can be that.
std::optional<Entry> outcome_of(const Change& change, const kv::Item* item) {
  Entry after = change.after;
  if (item != nullptr && after.exists()) {
    if (item->version == 1 && change.before.may_have_expired()) after.version = 1;
    after.modified = item->mod_revision;
    after.created = after.version == 1 ? after.modified : change.before.created;
    if (after.modified <= change.before.modified) return std::nullopt;
  }
  if (!after.allows(item)) return std::nullopt;
  return item != nullptr ? after : Entry();
}

}  // namespace

std::int64_t now_ms() {
  return std::chrono::steady_clock::now().time_since_epoch() / milliseconds{1};
}

bool Entry::may_have_expired() const {
  return may_expire_from_ms != 0 && now_ms() >= may_expire_from_ms;
}

std::string Entry::value() const {
  return bytes_of(value_id, value_bytes);
}

bool Entry::allows(const kv::Item* item) const {
  if (item == nullptr) return !exists() || may_have_expired();
  return item->version == version && item->create_revision == created &&
         item->mod_revision == modified && item->value == value();
}

Model::Model(const RunShape& run, std::size_t writer, const std::string& directory) {
  Dice dice(run.seed + writer);
  const std::string first(1, static_cast<char>('a' + writer));
  keys_.push_back(first);
  for (std::size_t index = 1; index < run.keys; ++index) {
    const std::string head =
        first + (index < run.keys - kMortalKeys ? "" : "z") + kv::padded_hex(index).substr(11);
    const std::size_t filler = dice.below(run.key_bytes_max - head.size() + 1);
    keys_.push_back(head + kv::encode_hex(bytes_of(dice.next(), filler / 2)));
    keys_.back().shrink_to_fit();  // Spare capacity would count against the bound on the heap.
  }
  keys_.push_back(first + '~');
  const std::string path = directory + "/model-" + first;
  const std::size_t bytes = sizeof(Record) + run.keys * sizeof(Entry);
  const int file = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  require(file >= 0 && ::ftruncate(file, static_cast<off_t>(bytes)) == 0, "cannot make " + path);
  void* const mapped = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  require(mapped != MAP_FAILED && ::close(file) == 0, "cannot map " + path);
  record_ = static_cast<Record*>(mapped);
  entries_ = {reinterpret_cast<Entry*>(record_ + 1), run.keys};
}

Model::~Model() {
  ::munmap(record_, sizeof(Record) + entries_.size_bytes());
}

std::size_t Model::index_of(std::string_view key) const {
  const auto found = std::ranges::lower_bound(keys_, key);
  if (found == keys_.end() || *found != key)
    fail("nobody has written the key " + std::string(key.substr(0, 20)));
  return static_cast<std::size_t>(found - keys_.begin());
}

KeySpan Model::span_of(std::string_view prefix) const {
  const auto place = [this](std::string_view key) {
    return static_cast<std::size_t>(std::ranges::lower_bound(keys_, key) - keys_.begin());
  };
  return {place(prefix), place(std::string(prefix) + '~')};
}

std::uint64_t Model::live_bytes() const {
  constexpr std::uint64_t kBytesBesideAnItem = 100;
  std::uint64_t bytes = 0;
  for (std::size_t index = 0; index < entries_.size(); ++index)
    if (entries_[index].exists())
      bytes += keys_[index].size() + entries_[index].value_bytes + kBytesBesideAnItem;
  return bytes;
}

void Model::begin(std::span<const Change> changes, bool is_atomic) {
  record_->stage = Stage::kIdle;
  std::ranges::copy(changes, record_->changes.begin());
  record_->change_count = changes.size();
  record_->is_atomic = is_atomic;
  record_->stage = Stage::kSent;
}

std::span<const Change> Model::commit(kv::Revision revision) {
  record_->stage = Stage::kAnswered;
  const std::span changes(record_->changes.data(), record_->change_count);
  for (Change& change : changes) {
    change.after.modified = revision;
    change.after.created = change.after.version == 1 ? revision : change.before.created;
    entries_[change.index] = change.after.exists() ? change.after : Entry();
  }
  record_->counts.writes += changes.size();
  record_->stage = Stage::kIdle;
  return changes;
}

void Model::recover(const std::function<std::optional<kv::Item>(const std::string&)>& get) {
  if (record_->stage == Stage::kIdle) return;
  bool has_done_part = record_->stage == Stage::kAnswered, has_undone_part = false;
  for (const Change& change : std::span(record_->changes.data(), record_->change_count)) {
    const std::optional<kv::Item> found = get(key(change.index));
    const kv::Item* const item = found ? &*found : nullptr;
    const std::optional<Entry> done = outcome_of(change, item);
    if (!done) check(change.index, change.before, item, "the first get after a kill");
    has_done_part = has_done_part || !change.before.allows(item);
    has_undone_part = has_undone_part || !done;
    entries_[change.index] = done.value_or(item != nullptr ? change.before : Entry());
  }
  const bool must_be_whole = record_->is_atomic || record_->stage == Stage::kAnswered;
  require(!(must_be_whole && has_done_part && has_undone_part),
          "the last write before the kill was answered or begun, and a part of it is missing");
  record_->stage = Stage::kIdle;
}

void Model::check(std::size_t index, const Entry& entry, const kv::Item* item,
                  const char* what) const {
  ++record_->counts.reads;
  if (entry.allows(item)) return;
  const std::string expected = text_of(entry), found = text_of(entry_of(item));
  fail(std::string(what) + " of the key " + key(index).substr(0, 7) + "... should give: " +
       expected + "; it gives: " + (found == expected ? "another value" : found));
}

void Model::check(KeySpan span, std::span<const Entry> entries, std::span<const kv::Item> items,
                  const char* what) const {
  for (std::size_t index = span.begin; index < span.end; ++index) {
    const bool is_listed = !items.empty() && items.front().key == key(index);
    check(index, entries[index], is_listed ? &items.front() : nullptr, what);
    if (is_listed) items = items.subspan(1);
  }
  if (!items.empty()) fail(std::string(what) + " gives a key that is not due: " + items[0].key);
}

}  // namespace cairn::stress
