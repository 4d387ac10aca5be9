// One Cairn node with its default options, through the public API.
#include <cairn/kv/store.h>

#include <chrono>
#include <stdexcept>
#include <utility>

#include "benchmarks/embedded/contender.h"

namespace cairn::embedded {
namespace {

class CairnContender final : public Contender {
 public:
  explicit CairnContender(kv::Options options)
      : store_(kv::Store::open(std::move(options)).value()) {}

  void put(std::string_view key, std::string_view value) override {
    (void)store_.put(key, value).value();
  }
  std::string get(std::string_view key) override {
    std::optional<kv::Item> item = store_.get(key).value();
    if (!item) throw std::runtime_error("Cairn has lost a key");
    return std::move(item->value);
  }
  void write_batch(std::span<const Record* const> records) override {
    kv::WriteBatch batch;
    for (const Record* record : records) batch.put(record->key, record->value);
    (void)store_.write(batch).value();
  }
  std::uint64_t scan() override {
    std::uint64_t sum = 0;
    for (const auto [key, value] : store_.snapshot().value().iterator()) sum += checksum_of(value);
    return sum;
  }
  std::uint64_t scan_by_callback() override {
    std::uint64_t sum = 0;
    const auto visit = [&sum](const kv::Item& item) {
      sum += checksum_of(item.value);
      return true;
    };
    (void)store_.for_each({}, visit).value();
    return sum;
  }
  std::uint64_t scan_in_pages() override {
    std::uint64_t sum = 0;
    for (kv::ScanOptions options{.limit = 1000};;) {
      kv::ScanResult page = store_.scan(options).value();
      for (const kv::Item& item : page.items) sum += checksum_of(item.value);
      if (!page.next) return sum;
      options.cursor = std::move(*page.next);
    }
  }
  std::uint64_t scan_from(std::string_view from, std::size_t count) override {
    std::uint64_t sum = 0;
    kv::Iterator at = store_.snapshot().value().iterator({.start = std::string(from)});
    for (; count > 0 && at.valid(); --count, at.next()) sum += checksum_of(at.value());
    at.status().value();
    return sum;
  }
  void compact() override { (void)store_.compact().value(); }

 private:
  kv::Store store_;
};

kv::Storage storage_of(Sync sync) {
  return sync == Sync::kLater ? kv::Storage::kBackgroundSync : kv::Storage::kDurable;
}

}  // namespace

ContenderPtr open_cairn(const std::string& directory, Sync sync) {
  return std::make_unique<CairnContender>(
      kv::Options{.data_dir = directory, .storage = storage_of(sync)});
}

ContenderPtr open_cairn_with_caller_syncs(const std::string& directory, Sync sync) {
  return std::make_unique<CairnContender>(kv::Options{
      .data_dir = directory, .storage = storage_of(sync), .caller_syncs = sync != Sync::kLater});
}

ContenderPtr open_cairn_with_short_window(const std::string& directory, Sync sync) {
  return std::make_unique<CairnContender>(kv::Options{
      .data_dir = directory, .watch_window = std::chrono::seconds{5}, .storage = storage_of(sync)});
}

ContenderPtr open_cairn_uncompressed(const std::string& directory, Sync sync) {
  return std::make_unique<CairnContender>(
      kv::Options{.data_dir = directory, .compress = false, .storage = storage_of(sync)});
}

ContenderPtr open_cairn_without_value_files(const std::string& directory, Sync sync) {
  return std::make_unique<CairnContender>(
      kv::Options{.data_dir = directory, .storage = storage_of(sync), .value_file_threshold = 0});
}

ContenderPtr open_cairn_with_small_values_in_files(const std::string& directory, Sync sync) {
  return std::make_unique<CairnContender>(
      kv::Options{.data_dir = directory, .storage = storage_of(sync), .value_file_threshold = 256});
}

ContenderPtr open_cairn_with_2_gib(const std::string& directory, Sync sync) {
  return std::make_unique<CairnContender>(
      kv::Options{.data_dir = directory, .memory_bytes = 2ull << 30, .storage = storage_of(sync)});
}

}  // namespace cairn::embedded
