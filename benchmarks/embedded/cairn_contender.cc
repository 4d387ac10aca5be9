// One Cairn node with its default options, through the public API.
#include <cairn/kv/store.h>

#include <chrono>
#include <stdexcept>
#include <thread>
#include <utility>

#include "benchmarks/embedded/contender.h"

namespace cairn::embedded {
namespace {

/// Cairn refuses a write that compactions hold up beyond its timeout, where LevelDB blocks for as
/// long as they take. So such a write is repeated for up to a minute, and the wait counts as its
/// time.
template <class Write>
void write_until_taken(const Write& write) {
  using std::chrono::steady_clock;
  auto result = write();
  if (result) return;
  const steady_clock::time_point end = steady_clock::now() + std::chrono::minutes{1};
  while (!result && result.error() == kv::Errc::kOverloaded && steady_clock::now() < end) {
    std::this_thread::sleep_for(std::chrono::milliseconds{1});
    result = write();
  }
  (void)result.value();
}

class CairnContender final : public Contender {
 public:
  explicit CairnContender(kv::Options options)
      : store_(kv::Store::open(std::move(options)).value()) {}

  void put(std::string_view key, std::string_view value) override {
    write_until_taken([&] { return store_.put(key, value); });
  }
  std::string get(std::string_view key) override {
    std::optional<kv::Item> item = store_.get(key).value();
    if (!item) throw std::runtime_error("Cairn has lost a key");
    return std::move(item->value);
  }
  void write_batch(std::span<const Record* const> records) override {
    kv::WriteBatch batch;
    for (const Record* record : records) batch.put(record->key, record->value);
    write_until_taken([&] { return store_.write(batch); });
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
