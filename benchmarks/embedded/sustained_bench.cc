// Loads one store with far more data than its memory, as fast as it takes them: incompressible
// values in random key order, in synced batches. It prints a line of JSON for each second and one
// for each phase. benchmarks/sustained.py runs it and makes tables and a picture of those lines.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <iostream>
#include <map>
#include <numeric>
#include <random>
#include <stdexcept>
#include <thread>

#include "benchmarks/embedded/arguments.h"
#include "benchmarks/embedded/contender.h"
#include "benchmarks/scratch.h"

namespace cairn::embedded {
namespace {

using Clock = std::chrono::steady_clock;
using namespace std::chrono_literals;

constexpr const char* kUsage = R"(usage: sustained_bench STORE MEGABYTES VALUE_BYTES [PHASE]...
Loads STORE below TMPDIR, and then runs the phases.
  STORE  cairn, cairn-inline (without value files), cairn-files (value files from 256 bytes on),
         cairn-2gib (with that much memory), leveldb or rocksdb
  PHASE  gets, scan or overwrite (each key once, in another order)
)";

constexpr std::size_t kKeyBytes = 16;
constexpr std::size_t kBatchBytes = 1u << 20;
constexpr std::size_t kBatchItemsMax = 1000;
constexpr std::size_t kPoolBytes = 32u << 20;
/// Background work has ended when this many seconds in a row wrote less than kBusyBytes each.
constexpr int kQuietSeconds = 15;
constexpr std::uint64_t kBusyBytes = 256u << 10;

double seconds_since(Clock::time_point begun) {
  return std::chrono::duration<double>(Clock::now() - begun).count();
}

/// A counter of this process: "wchar:" is the bytes written, "syscr:" the calls that read.
std::uint64_t io_counter(const std::string& wanted) {
  std::ifstream counters("/proc/self/io");
  std::string name;
  for (std::uint64_t count = 0; counters >> name >> count;)
    if (name == wanted) return count;
  throw std::runtime_error("/proc/self/io has no " + wanted);
}

/// The size of a store without its log and its events.
std::uintmax_t data_bytes_in(const std::string& directory) {
  std::uintmax_t bytes = 0;
  for (const auto& file : std::filesystem::recursive_directory_iterator(directory)) {
    const std::filesystem::path folder = file.path().parent_path().filename();
    if (folder == "wal" || folder == "events" || file.path().extension() == ".log") continue;
    std::error_code no_size;  // A folder has none, and a merge may have removed the file.
    const std::uintmax_t size = file.file_size(no_size);
    if (!no_size) bytes += size;
  }
  return bytes;
}

/// The longest of the calls that have ended since it was last taken.
class Longest {
 public:
  void time(const std::function<void()>& call) {
    const Clock::time_point begun = Clock::now();
    call();
    const double took = seconds_since(begun);
    for (double seen = seconds_; seen < took && !seconds_.compare_exchange_weak(seen, took);) {
    }
  }
  double take() { return seconds_.exchange(0); }

 private:
  std::atomic<double> seconds_ = 0;
};

class SustainedLoad {
 public:
  SustainedLoad(Contender& store, std::string directory, std::uint64_t bytes,
                std::size_t value_bytes)
      : store_(store),
        directory_(std::move(directory)),
        value_bytes_(value_bytes),
        order_(std::max<std::uint64_t>(1, bytes / (kKeyBytes + value_bytes))),
        pool_(kPoolBytes + value_bytes, '\0') {
    std::iota(order_.begin(), order_.end(), 0);
    for (char& byte : pool_) byte = static_cast<char>(random_());
  }

  /// Writes each key once. The phase lasts until the store's background work has ended.
  void write_all(const std::string& phase) {
    std::ranges::shuffle(order_, random_);
    const Start start;
    stored_ = 0;
    auto writer = std::async(std::launch::async, [&] {
      write_batches();
      return seconds_since(start.time);
    });
    std::atomic<bool> is_over = false;
    auto reader = std::async(std::launch::async, [&] { read_beside_writes(is_over); });
    for (auto next = start.time + 1s; writer.wait_until(next) != std::future_status::ready;
         next += 1s)
      print_second(phase, start);
    print_second(phase, start);
    is_over = true;
    reader.get();
    const double seconds = writer.get();
    print_phase(phase, start, order_.size(), seconds + seconds_of_background_work());
  }

  void gets() {
    const Start start;
    std::size_t count = 0;
    for (; seconds_since(start.time) < 5; ++count) check(random_() % order_.size());
    print_phase("gets", start, count, seconds_since(start.time));
  }

  void scan() {
    std::uint64_t expected = 0;
    for (const std::uint32_t number : order_) expected += checksum_of(value_of(number));
    const Start start;
    if (store_.scan() != expected) throw std::runtime_error("a scan returned wrong values");
    print_phase("scan", start, order_.size(), seconds_since(start.time));
  }

 private:
  struct Start {
    Clock::time_point time = Clock::now();
    std::clock_t cpu = std::clock();
    std::uint64_t written = io_counter("wchar:");
    std::uint64_t reads = io_counter("syscr:");
  };

  static std::string key_of(std::uint64_t number) {
    const std::string digits = std::to_string(number);
    return std::string(kKeyBytes - digits.size(), '0') + digits;
  }
  std::string_view value_of(std::uint64_t number) const {
    return std::string_view(pool_).substr(number * 2'654'435'761u % kPoolBytes, value_bytes_);
  }
  void check(std::uint64_t number) {
    if (store_.get(key_of(number)) != value_of(number))
      throw std::runtime_error("a get returned a wrong value");
  }

  void write_batches() {
    const std::size_t items =
        std::clamp<std::size_t>(kBatchBytes / value_bytes_, 1, kBatchItemsMax);
    std::vector<Record> records(items);
    std::vector<const Record*> batch;
    for (std::size_t at = 0; at < order_.size(); stored_ = at) {
      for (batch.clear(); batch.size() < items && at < order_.size(); ++at) {
        Record& record = records[batch.size()];
        record.key = key_of(order_[at]);
        record.value = value_of(order_[at]);
        batch.push_back(&record);
      }
      longest_write_.time([&] { store_.write_batch(batch); });
    }
  }

  void read_beside_writes(const std::atomic<bool>& is_over) {
    for (; !is_over; std::this_thread::sleep_for(50ms))
      if (const std::size_t stored = stored_; stored > 0)
        longest_get_.time([&] { check(order_[random_() % stored]); });
  }

  /// Seconds in which the store only waited for a timer do not count.
  static int seconds_of_background_work() {
    int busy = 0;
    for (int quiet = 0; quiet < kQuietSeconds;) {
      const std::uint64_t before = io_counter("wchar:");
      std::this_thread::sleep_for(1s);
      const bool is_busy = io_counter("wchar:") - before >= kBusyBytes;
      quiet = is_busy ? 0 : quiet + 1;
      busy += is_busy ? 1 : 0;
    }
    return busy;
  }

  void print_second(const std::string& phase, const Start& start) {
    std::cout << R"({"during":")" << phase << R"(","seconds":)" << seconds_since(start.time)
              << R"(,"bytes":)" << stored_ * (kKeyBytes + value_bytes_) << R"(,"written":)"
              << io_counter("wchar:") - start.written << R"(,"longest_write":)"
              << longest_write_.take() << R"(,"longest_get":)" << longest_get_.take() << "}\n"
              << std::flush;
  }

  void print_phase(const std::string& phase, const Start& start, std::size_t items,
                   double seconds) const {
    std::cout << R"({"phase":")" << phase << R"(","seconds":)" << seconds << R"(,"items":)" << items
              << R"(,"bytes":)" << items * (kKeyBytes + value_bytes_) << R"(,"written":)"
              << io_counter("wchar:") - start.written << R"(,"reads":)"
              << io_counter("syscr:") - start.reads << R"(,"cpu_seconds":)"
              << static_cast<double>(std::clock() - start.cpu) / CLOCKS_PER_SEC << R"(,"disk":)"
              << data_bytes_in(directory_) << "}\n"
              << std::flush;
  }

  Contender& store_;
  const std::string directory_;
  const std::size_t value_bytes_;
  std::vector<std::uint32_t> order_;  // of the keys' numbers
  std::string pool_;                  // Each value is a piece of it.
  std::mt19937_64 random_{1};         // NOLINT(cert-msc32-c,cert-msc51-cpp): runs must be alike
  std::atomic<std::size_t> stored_ = 0;
  Longest longest_write_, longest_get_;
};

void run(const std::vector<std::string>& arguments) {
  const std::map<std::string, ContenderPtr (*)(const std::string&, Sync)> stores{
      {"cairn", open_cairn},
      {"cairn-inline", open_cairn_without_value_files},
      {"cairn-files", open_cairn_with_small_values_in_files},
      {"cairn-2gib", open_cairn_with_2_gib},
      {"leveldb", open_leveldb},
#ifdef CAIRN_WITH_ROCKSDB
      {"rocksdb", open_rocksdb},
#endif
  };
  if (arguments.size() < 3) throw std::invalid_argument("arguments are missing");
  if (!stores.contains(arguments[0]))
    throw std::invalid_argument("'" + arguments[0] +
                                "' is unknown, or was not found by this build");
  const std::span phases = std::span(arguments).subspan(3);
  for (const std::string& phase : phases)
    if (phase != "gets" && phase != "scan" && phase != "overwrite")
      throw std::invalid_argument("there is no phase " + phase);
  const std::uint64_t bytes = std::uint64_t{positive_number(arguments[1])} * 1'000'000;
  const std::size_t value_bytes = positive_number(arguments[2]);

  const Scratch directory;
  const ContenderPtr store = stores.at(arguments[0])(directory / "store", Sync::kBeforeItReturns);
  SustainedLoad load(*store, directory / "store", bytes, value_bytes);
  load.write_all("load");
  for (const std::string& phase : phases) {
    if (phase == "gets") load.gets();
    if (phase == "scan") load.scan();
    if (phase == "overwrite") load.write_all(phase);
  }
}

}  // namespace
}  // namespace cairn::embedded

int main(int argc, char** argv) {
  try {
    cairn::embedded::run({argv + 1, argv + argc});
    return 0;
  } catch (const std::invalid_argument& wrong) {
    std::cerr << "error: " << wrong.what() << '\n' << cairn::embedded::kUsage;
    return 2;
  } catch (const std::exception& failure) {
    std::cerr << "error: " << failure.what() << '\n';
    return 1;
  }
}
