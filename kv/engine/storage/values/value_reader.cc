#include "kv/engine/storage/values/value_reader.h"

#include <algorithm>
#include <array>
#include <boost/unordered/unordered_flat_map.hpp>
#include <utility>

#include "wal/shortage.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kValueWindowBytesMax = 64u << 10;
/// Limits on the total size and the number of one thread's read-ahead windows.
constexpr std::size_t kValueWindowsBytesMax = 2u << 20;
constexpr std::size_t kValueWindowsMax = 4096;

/// The part of a file that a thread has read last. `bytes` is set only if the thread read ahead.
struct ValueWindow {
  std::uint64_t begin = 0, end = 0;
  std::unique_ptr<char[]> bytes;
};

/// The read-ahead windows of a thread. They are not per cursor, as a scan takes a cursor per page.
struct ValueWindows {
  std::uint64_t version = 0;
  std::size_t bytes = 0;
  boost::unordered_flat_map<std::uint64_t, ValueWindow> by_file;
};

/// Returns null once the thread's windows are destroyed. An exit handler may still read then, and
/// so may the destructor of a global or of an earlier thread-local.
ValueWindows* windows_of_this_thread() {
  static constinit thread_local bool are_destroyed = false;
  struct Owner {
    ~Owner() { are_destroyed = true; }
    ValueWindows windows;
  };
  if (are_destroyed) return nullptr;
  thread_local Owner owner;
  return &owner.windows;
}

std::atomic<std::uint64_t> value_reader_versions{0};

leveldb::Slice open_file_key(const std::uint64_t& file) {
  return {reinterpret_cast<const char*>(&file), sizeof file};
}

void close_cached_file(const leveldb::Slice& /*key*/, void* file) {
  delete static_cast<wal::File*>(file);
}

}  // namespace

ValueReader::ValueReader(wal::FileSystem& files, std::string directory, DiskHealth& health,
                         std::size_t open_files_max)
    : files_(files),
      directory_(std::move(directory)),
      health_(health),
      open_files_(leveldb::NewLRUCache(open_files_max)),
      version_(++value_reader_versions) {}

std::string ValueReader::path_of(std::uint64_t file) const {
  return directory_ + '/' + value_file_name(file);
}

leveldb::Status ValueReader::open(std::uint64_t file, std::unique_ptr<wal::File>* opened) const {
  const std::string path = path_of(file);
  wal::Result<std::unique_ptr<wal::File>> result = files_.open(path, wal::OpenMode::kRead);
  if (!result && wal::is_out_of_files(result.error())) {
    open_files_->Prune();
    result = files_.open(path, wal::OpenMode::kRead);
  }
  if (!result) {
    health_.not_opened(result.error());
    const leveldb::Status status = to_status(path, result.error());
    return status.IsNotFound() ? leveldb::Status::Corruption(path, "the file is missing") : status;
  }
  *opened = std::move(*result);
  return {};
}

void ValueReader::forget(std::uint64_t file) {
  version_ = ++value_reader_versions;
  open_files_->Erase(open_file_key(file));
}

leveldb::Status ValueReader::read(std::uint64_t file, std::uint64_t offset, char* out,
                                  std::size_t* bytes) {
  leveldb::Cache::Handle* handle = open_files_->Lookup(open_file_key(file));
  if (handle == nullptr) {
    const std::uint64_t version = version_;
    std::unique_ptr<wal::File> opened;
    if (auto status = open(file, &opened); !status.ok()) return status;
    handle = open_files_->Insert(open_file_key(file), opened.release(), 1, close_cached_file);
    // Do not cache a file that may have been removed meanwhile: an open file keeps its space.
    if (version != version_) open_files_->Erase(open_file_key(file));
  }
  const auto got =
      static_cast<const wal::File*>(open_files_->Value(handle))->read_at(offset, {out, *bytes});
  open_files_->Release(handle);
  reads_.fetch_add(1, std::memory_order_relaxed);
  if (!got) return health_.read_failed(path_of(file), got.error());
  *bytes = *got;
  return {};
}

/// Reads through a read-ahead window, which grows while reads are sequential in either direction.
leveldb::Status ValueReader::read_ahead(const ValuePlace& place, char* out, std::size_t* bytes) {
  ValueWindows* const own = windows_of_this_thread();
  if (own == nullptr) return read(place.file, place.offset, out, bytes);
  ValueWindows& all = *own;
  if (all.version != version_ || all.bytes > kValueWindowsBytesMax ||
      all.by_file.size() > kValueWindowsMax)
    all = {version_, 0, {}};
  ValueWindow& window = all.by_file[place.file];
  const std::uint64_t begin = place.offset, end = begin + *bytes;
  if (!window.bytes || begin < window.begin || end > window.end) {
    const std::uint64_t had = window.end - window.begin;
    std::size_t size = std::min<std::uint64_t>(
        {4 * had, kValueWindowBytesMax, kValueWindowsBytesMax / all.by_file.size()});
    const bool follows = begin < window.end + size && end + size > window.begin;
    const bool downwards = begin < window.begin;
    if (window.bytes) all.bytes -= had;
    window = {begin, end, nullptr};
    if (!follows || size < 2 * *bytes) return read(place.file, begin, out, bytes);
    const std::uint64_t from = downwards ? end - std::min<std::uint64_t>(end, size) : begin;
    auto piece = std::make_unique_for_overwrite<char[]>(size);
    // If the read-ahead fails, read only the value: the damage may be elsewhere in the window.
    if (!read(place.file, from, piece.get(), &size).ok() || from + size < end)
      return read(place.file, begin, out, bytes);
    window = {from, from + size, std::move(piece)};
    all.bytes += size;
  }
  std::copy_n(window.bytes.get() + (begin - window.begin), *bytes, out);
  return {};
}

leveldb::Status ValueReader::load(std::string& record, Reading reading) {
  std::array<char, kPlacedRecordBytes> copy{};
  const std::string_view placed(copy.data(), record.copy(copy.data(), copy.size()));
  const ValuePlace place = place_in(placed);
  std::size_t bytes = place.bytes + kValueChecksumBytes;
  record.reserve(place.bytes + kItemTrailerBytes);
  record.resize(bytes);
  leveldb::Status status = reading == Reading::kAhead
                               ? read_ahead(place, record.data(), &bytes)
                               : read(place.file, place.offset, record.data(), &bytes);
  if (!status.ok()) return status;
  record.resize(bytes);
  if (make_whole_record(placed, record)) return {};
  return leveldb::Status::Corruption(path_of(place.file), "a value is damaged");
}

}  // namespace cairn::kv
