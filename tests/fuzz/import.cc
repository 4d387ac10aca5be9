// The readers of kvctl import. The format is told from the content, as for a pipe. Besides not
// crashing, a reader must give the same records however its input is cut into pieces, and what it
// has read must come back from an export unchanged and from the sorter in order.
#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "tests/fuzz/fuzz.h"
#include "tools/transfer/failure.h"
#include "tools/transfer/formats.h"
#include "tools/transfer/sorter.h"
#include "tools/transfer/synced_folder.h"

namespace {

using namespace cairn::tools::transfer;
using cairn::fuzz::require;

struct Reading {
  std::vector<Record> records;
  bool refused = false;
};

Reading read_in_pieces(std::string_view bytes, std::size_t piece, std::optional<Format> format) {
  TextInput text([&](char* buffer, std::size_t size) {
    const std::size_t copied = bytes.copy(buffer, std::min(size, piece));
    bytes.remove_prefix(copied);
    return copied;
  });
  Reading reading;
  try {
    (void)read_text(text, format, "-",
                    [&](Record&& record) { reading.records.push_back(std::move(record)); });
  } catch (const BadInput&) {
    reading.refused = true;
  }
  return reading;
}

bool same_record(const Record& a, const Record& b) {
  return std::tie(a.key, a.value, a.ttl_ms, a.lease) == std::tie(b.key, b.value, b.ttl_ms, b.lease);
}

void check_export(const std::vector<Record>& records) {
  std::string lines;
  for (const Record& record : records) append_export_line(lines, record);
  const Reading again = read_in_pieces(lines, lines.size(), Format::kJsonLines);
  require(!again.refused && std::ranges::equal(records, again.records, same_record));
}

void check_sorter(const std::vector<Record>& records) {
  Sorter sorter(3 * sizeof(Record));
  for (const Record& record : records) sorter.add(Record(record));
  // A multimap keeps equal keys in the order of their insertion.
  std::multimap<std::string, Record> expected;
  for (const Record& record : records) expected.emplace(record.key, record);
  for (const auto& [key, record] : expected) {
    const std::optional<Record> sorted = sorter.next();
    require(sorted && same_record(*sorted, record));
  }
  require(!sorter.next());
}

void check_path(const std::string& key) {
  std::string joined;
  for (const std::string& part : safe_path_parts(key)) {
    require(!part.empty() && part != "." && part != "..");
    require(part.find('/') == std::string::npos && part.find('\0') == std::string::npos);
    joined += '/' + part;
  }
  require(joined.empty() || joined == '/' + key);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size > (16u << 10)) return 0;
  const std::string_view bytes = cairn::fuzz::view_of(data, size);
  // Each member of nested JSON, of five bytes or more, gets a key of up to 4 KiB.
  const cairn::fuzz::AllocationCap cap(32 * kKeyBytesMax * size / 5 + (1u << 20));
  const Reading whole = read_in_pieces(bytes, size, std::nullopt);
  const Reading cut = read_in_pieces(bytes, 1 + size % 61, std::nullopt);
  require(whole.refused == cut.refused);
  require(std::ranges::equal(whole.records, cut.records, same_record));
  check_export(whole.records);
  check_sorter(whole.records);
  for (const Record& record : whole.records) check_path(record.key);
  return 0;
}
