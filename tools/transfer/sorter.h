// Sorts any number of records by key in bounded memory: sorted runs go to a spool, and are merged
// as they are read. Records with the same key keep their order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/transfer/record.h"
#include "tools/transfer/spool.h"

namespace cairn::tools::transfer {

class Sorter {
 public:
  explicit Sorter(std::size_t run_bytes_max = 24u << 20) : run_bytes_max_(run_bytes_max) {}
  Sorter(const Sorter&) = delete;
  Sorter& operator=(const Sorter&) = delete;

  void add(Record&& record);
  /// Returns the next record in order. Nothing can be added after the first call.
  [[nodiscard]] std::optional<Record> next();

 private:
  struct Run {
    Record head;  // without its value
    SpoolReader rest;
    std::size_t number = 0;
  };

  static bool comes_later(const Run& a, const Run& b);
  void write_run();
  void begin_merge();

  std::size_t run_bytes_max_;
  std::vector<Record> unsorted_;
  std::size_t unsorted_bytes_ = 0;
  Spool spool_;
  std::vector<std::uint64_t> run_starts_;
  std::string last_written_key_;
  std::vector<Run> heap_;
  bool merging_ = false;
};

}  // namespace cairn::tools::transfer
