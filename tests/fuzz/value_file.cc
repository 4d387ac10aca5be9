// The readers of value files. The input is walked as a file, behind one sound entry if its first
// byte is even. It is also read as a value with a right checksum, whose record claims any size.
#include <optional>
#include <string>
#include <string_view>

#include "kv/command/util/bytes.h"
#include "kv/engine/storage/values/value_format.h"
#include "tests/fuzz/fuzz.h"
#include "wal/memory_file_system.h"

namespace {

using namespace cairn;

constexpr std::uint64_t kFile = 7;

void walk(const std::string& bytes, bool begins_sound) {
  wal::MemoryFileSystem files;
  wal::MemoryFileSystem::Image image;
  image.files["/values"] = bytes;
  files.load(image);
  const auto file = files.open("/values", wal::OpenMode::kRead);
  fuzz::require(file.has_value());
  std::uint64_t walked = 0;
  const auto fault = kv::check_value_file(**file, kFile, bytes.size(), [&](const auto& value) {
    if (value.is_sound) walked += kv::entry_bytes(value.key, value.place);
    return true;
  });
  fuzz::require(fault.has_value() == (walked != bytes.size()));
  fuzz::require(walked != 0 || !begins_sound);
}

void read_value(const kv::FiledValue& value, std::uint32_t claimed_bytes) {
  constexpr std::size_t kSizeInTrailer = 8 * 4;
  std::string trailer(kv::kItemTrailerBytes, '\0');
  kv::store_le(claimed_bytes, trailer.data() + kSizeInTrailer);
  std::string read = std::string(value.bytes) + kv::entry_tail(value);
  if (kv::make_whole_record(kv::placed_record(value.place, trailer), read))
    fuzz::require(read.size() == claimed_bytes + kv::kItemTrailerBytes);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  constexpr std::size_t kPrefixBytes = 1 + sizeof(std::uint32_t);
  if (size < kPrefixBytes) return 0;
  const std::string_view input = fuzz::view_of(data, size), rest = input.substr(kPrefixBytes);
  const fuzz::AllocationCap cap(64 * size + (512u << 10));
  const kv::FiledValue value = kv::filed_value(kFile, 0, "key", rest);
  const bool begins_sound = data[0] % 2 == 0;
  std::string file;
  if (begins_sound) file = kv::entry_head(value) + std::string(rest) + kv::entry_tail(value);
  walk(file.append(rest), begins_sound);
  read_value(value, kv::load_le<std::uint32_t>(input.data() + 1));
  return 0;
}
