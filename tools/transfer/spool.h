// Bytes that are written once and read afterwards. The first few megabytes stay in memory, and the
// rest goes to a file in TMPDIR that has no name, so nothing is left behind.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "tools/transfer/descriptor.h"
#include "tools/transfer/record.h"

namespace cairn::tools::transfer {

class Spool {
 public:
  void append(std::string_view bytes);
  void append_number(std::uint64_t number);
  void append_sized(std::string_view bytes);
  /// The value comes last, so that a reader can look at the key without holding the value.
  void append_record(const Record& record);

  [[nodiscard]] std::uint64_t size() const { return file_bytes_ + tail_.size(); }
  void copy(std::uint64_t from, char* to, std::size_t size) const;

 private:
  Descriptor file_;
  std::string file_name_;  // for messages
  std::uint64_t file_bytes_ = 0;
  std::string tail_;
};

/// Reads a stretch of a spool in the order in which it was written.
class SpoolReader {
 public:
  SpoolReader(const Spool& spool, std::uint64_t from, std::uint64_t to)
      : spool_(&spool), next_(from), end_(to) {}
  explicit SpoolReader(const Spool& spool) : SpoolReader(spool, 0, spool.size()) {}

  [[nodiscard]] std::uint64_t left() const { return end_ - next_ + (buffer_.size() - at_); }
  [[nodiscard]] std::string bytes(std::size_t size);
  [[nodiscard]] std::uint64_t number();
  [[nodiscard]] std::string sized() { return bytes(number()); }
  /// Reads all of a record but its value, which sized() then reads.
  [[nodiscard]] Record record_without_value();

 private:
  void read(char* to, std::size_t size);

  const Spool* spool_;
  std::uint64_t next_;  // the first byte that is not in the buffer
  std::uint64_t end_;
  std::string buffer_;
  std::size_t at_ = 0;
};

}  // namespace cairn::tools::transfer
