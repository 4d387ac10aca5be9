#include "tools/transfer/sorter.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace cairn::tools::transfer {

void Sorter::add(Record&& record) {
  unsorted_bytes_ += sizeof(Record) + record.key.capacity() + record.value.capacity();
  unsorted_.push_back(std::move(record));
  if (unsorted_bytes_ >= run_bytes_max_) write_run();
}

void Sorter::write_run() {
  if (unsorted_.empty()) return;
  std::vector<std::size_t> order(unsorted_.size());
  std::iota(order.begin(), order.end(), 0);
  const auto before = [this](std::size_t a, std::size_t b) {
    const int relation = unsorted_[a].key.compare(unsorted_[b].key);
    return relation != 0 ? relation < 0 : a < b;
  };
  if (!std::is_sorted(order.begin(), order.end(), before))
    std::sort(order.begin(), order.end(), before);
  // Sorted input, such as an export, becomes a single run.
  if (run_starts_.empty() || unsorted_[order.front()].key < last_written_key_)
    run_starts_.push_back(spool_.size());
  for (const std::size_t index : order) spool_.append_record(unsorted_[index]);
  last_written_key_ = unsorted_[order.back()].key;
  unsorted_.clear();
  unsorted_bytes_ = 0;
}

bool Sorter::comes_later(const Run& a, const Run& b) {
  const int relation = a.head.key.compare(b.head.key);
  return relation != 0 ? relation > 0 : a.number > b.number;
}

void Sorter::begin_merge() {
  write_run();
  unsorted_.shrink_to_fit();
  run_starts_.push_back(spool_.size());
  for (std::size_t i = 0; i + 1 < run_starts_.size(); ++i) {
    SpoolReader reader(spool_, run_starts_[i], run_starts_[i + 1]);
    Record head = reader.record_without_value();
    heap_.push_back({std::move(head), std::move(reader), i});
  }
  std::make_heap(heap_.begin(), heap_.end(), comes_later);
}

std::optional<Record> Sorter::next() {
  if (!std::exchange(merging_, true)) begin_merge();
  if (heap_.empty()) return std::nullopt;
  std::pop_heap(heap_.begin(), heap_.end(), comes_later);
  Run& run = heap_.back();
  Record record = std::move(run.head);
  record.value = run.rest.sized();
  if (run.rest.left() == 0) {
    heap_.pop_back();
  } else {
    run.head = run.rest.record_without_value();
    std::push_heap(heap_.begin(), heap_.end(), comes_later);
  }
  return record;
}

}  // namespace cairn::tools::transfer
