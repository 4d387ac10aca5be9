#include "kv/engine/storage/values/live_values.h"

#include <algorithm>
#include <string>
#include <utility>

#include "kv/engine/storage/values/value_files.h"

namespace cairn::kv {
namespace {

class LiveValueWalker {
 public:
  explicit LiveValueWalker(const LiveValueWalk& walk) : walk_(walk) {}

  leveldb::Status run(std::optional<FileFault>* fault) {
    *fault = walk_.file == nullptr
                 ? FileFault{0, "the file is missing"}
                 : check_value_file(*walk_.file, walk_.number, walk_.bytes,
                                    std::bind_front(&LiveValueWalker::take_entry, this));
    if (goes_on() && walked_bytes_ < walk_.bytes) walk_keys(**fault);
    if (needed_) *fault = needed_;
    if (*fault) (*fault)->unneeded = goes_on();
    return status_;
  }

 private:
  bool goes_on() const { return status_.ok() && !needed_; }

  void count_work(std::uint64_t bytes) {
    constexpr std::uint64_t kBytesPerRest = 1u << 20;
    unrested_bytes_ += bytes;
    if (unrested_bytes_ < kBytesPerRest || !walk_.rest) return;
    unrested_bytes_ = 0;
    walk_.rest();
  }

  void take_live(const FiledValue& value, std::string_view record) {
    if (!value.is_sound)
      needed_ = damaged_value(value.place);
    else if (walk_.visit)
      status_ = walk_.visit(value, record);
  }

  bool take_entry(const FiledValue& value) {
    walked_bytes_ += entry_bytes(value.key, value.place);
    count_work(entry_bytes(value.key, value.place));
    if (std::ranges::binary_search(walk_.dead, value.place.offset)) return true;
    std::optional<ValuePlace> place;
    status_ = look_up_place(walk_.records, value.key, &buffer_, &place);
    if (place == value.place) take_live(value, buffer_);
    return goes_on();
  }

  void walk_keys(const FileFault& cause) {
    const auto visit = [&](std::string_view key, std::string_view record) {
      count_work(key.size() + record.size());
      if (!is_placed(key, record)) return true;
      const ValuePlace place = place_in(record);
      if (place.file != walk_.number || place.offset < walked_bytes_) return true;
      if (walk_.file == nullptr)
        needed_ = cause;
      else
        read_alone(key, record);
      return goes_on();
    };
    const leveldb::Status walked = walk_.records.walk({}, visit);
    if (status_.ok()) status_ = walked;
  }

  void read_alone(std::string_view key, std::string_view record) {
    const ValuePlace place = place_in(record);
    buffer_.resize(place.bytes + kValueChecksumBytes);
    const wal::Result<std::size_t> got = walk_.file->read_at(place.offset, buffer_);
    if (!got) {
      needed_ = read_fault(place.offset, got.error());
      return;
    }
    const std::string_view read(buffer_.data(), *got);
    take_live({key, place, read.substr(0, place.bytes), ends_with_checksum(place, read)}, record);
  }

  const LiveValueWalk& walk_;
  std::uint64_t walked_bytes_ = 0, unrested_bytes_ = 0;
  std::string buffer_;
  leveldb::Status status_;
  std::optional<FileFault> needed_;
};

}  // namespace

leveldb::Status walk_live_values(const LiveValueWalk& walk, std::optional<FileFault>* fault) {
  return LiveValueWalker(walk).run(fault);
}

}  // namespace cairn::kv
