#include "benchmarks/embedded/footprint.h"

#include <sys/resource.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <random>
#include <stdexcept>
#include <thread>

#include "benchmarks/scratch.h"

namespace cairn::embedded {
namespace {

constexpr std::chrono::seconds kSettling{5}, kIdle{16};
constexpr std::size_t kBatches = 200, kRecordsOfBatch = 500;
constexpr std::size_t kRandomKeyBytes = 16, kRandomValueBytes = 256;

double threads_of_process() {
  return static_cast<double>(
      std::distance(std::filesystem::directory_iterator("/proc/self/task"), {}));
}

double wake_ups_of_process() {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  return static_cast<double>(usage.ru_nvcsw);
}

double bytes_written_by_process() {
  std::ifstream counters("/proc/self/io");
  std::string name;
  for (double count = 0; counters >> name >> count;)
    if (name == "wchar:") return count;
  throw std::runtime_error("/proc/self/io cannot be read");
}

double bytes_on_disk(const std::string& directory) {
  double bytes = 0;
  for (const auto& entry : std::filesystem::recursive_directory_iterator(directory))
    if (struct stat file{}; ::stat(entry.path().c_str(), &file) == 0)
      bytes += 512 * static_cast<double>(file.st_blocks);
  return bytes;
}

/// Its bytes do not compress.
void write_random_batch(Contender& store, std::mt19937_64& random) {
  std::vector<Record> records(
      kRecordsOfBatch, {std::string(kRandomKeyBytes, '0'), std::string(kRandomValueBytes, '0')});
  std::vector<const Record*> batch;
  for (Record& record : records) {
    std::ranges::generate(record.key, [&] { return static_cast<char>('a' + random() % 16); });
    std::ranges::generate(record.value, [&] { return static_cast<char>(random()); });
    batch.push_back(&record);
  }
  store.write_batch(batch);
}

/// Returns a figure for each row of measure_footprint().
std::vector<double> footprint_of(const Entrant& entrant) {
  const Scratch scratch;
  const double threads_before = threads_of_process();
  ContenderPtr store = entrant.open(scratch / "small", Sync::kBeforeItReturns);
  store->put("key", "value");
  std::this_thread::sleep_for(kSettling);
  const double wake_ups_before = wake_ups_of_process() + 1;  // this thread's own
  std::this_thread::sleep_for(kIdle);
  const double wake_ups = (wake_ups_of_process() - wake_ups_before) / kIdle.count();
  const double threads = threads_of_process() - threads_before;

  store = entrant.open(scratch / "loaded", Sync::kBeforeItReturns);
  const double written_before = bytes_written_by_process();
  std::mt19937_64 random(1);
  for (std::size_t i = 0; i < kBatches; ++i) write_random_batch(*store, random);
  std::this_thread::sleep_for(std::chrono::seconds{2});
  store.reset();
  constexpr double kUserBytes = kBatches * kRecordsOfBatch * (kRandomKeyBytes + kRandomValueBytes);
  return {threads, wake_ups, bytes_on_disk(scratch / "small"),
          bytes_on_disk(scratch / "loaded") / kUserBytes,
          (bytes_written_by_process() - written_before) / kUserBytes};
}

}  // namespace

std::vector<Row> measure_footprint(const std::vector<Entrant>& stores) {
  std::vector<Row> rows{{"threads", "threads, once idle", Unit::kNumber},
                        {"wake_ups", "idle wake-ups a second", Unit::kNumber},
                        {"empty_bytes", "a store of one key", Unit::kBytes},
                        {"disk_share", "disk per user byte, after 27 MB", Unit::kNumber},
                        {"written_share", "bytes written per user byte", Unit::kNumber}};
  for (const Entrant& entrant : stores) {
    std::cerr << "the footprint of " << entrant.name << " ...\n";
    const std::vector<double> figures = footprint_of(entrant);
    for (std::size_t i = 0; i < rows.size(); ++i) rows[i].stores.push_back({{figures[i]}});
  }
  return rows;
}

}  // namespace cairn::embedded
