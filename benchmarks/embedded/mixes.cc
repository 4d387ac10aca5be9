#include "benchmarks/embedded/mixes.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cmath>
#include <filesystem>
#include <iostream>
#include <numeric>
#include <stdexcept>

#include "benchmarks/embedded/timing.h"
#include "benchmarks/scratch.h"

namespace cairn::embedded {
namespace {

enum class Read : std::uint8_t { kGet, kGetLatest, kScan };
enum class Write : std::uint8_t { kUpdate, kGetAndUpdate, kInsert };

struct Mix {
  const char* id;
  const char* title;
  Read read;
  Write write;
  unsigned write_percent;
};

/// This is the order that YCSB advises: the mixes that add keys come last.
constexpr std::array<Mix, 6> kMixes{{
    {"mix_a", "A, half updates", Read::kGet, Write::kUpdate, 50},
    {"mix_b", "B, 5 % updates", Read::kGet, Write::kUpdate, 5},
    {"mix_c", "C, gets", Read::kGet, Write::kUpdate, 0},
    {"mix_f", "F, get and update", Read::kGet, Write::kGetAndUpdate, 50},
    {"mix_d", "D, the latest keys", Read::kGetLatest, Write::kInsert, 5},
    {"mix_e", "E, short scans", Read::kScan, Write::kInsert, 5},
}};
constexpr std::array kThreads{1U, 2U};
constexpr std::size_t kScanItemsMax = 100;

/// Makes and checks JSON values without holding one for each key. A value has its key, digits that
/// each write draws anew, and a body that follows from the key's number.
class Values {
 public:
  explicit Values(std::size_t bytes) : bodies_(kBodies, body_bytes(bytes)) {}

  [[nodiscard]] std::string make(std::size_t id, std::mt19937_64& random) const {
    std::string value;
    value.reserve(kBodyAt + body(id).size());
    value.append(R"({"key":")").append(key_of(id)).append(R"(","v":)");
    value.append(std::to_string(10'000'000 + random() % 90'000'000));
    return value.append(R"(,"user":)").append(body(id)).append("}");
  }
  [[nodiscard]] bool is_right(std::size_t id, std::string_view key, std::string_view value) const {
    return value.size() == kBodyAt + body(id).size() + 1 && value.substr(kKeyAt).starts_with(key) &&
           value.substr(kBodyAt).starts_with(body(id));
  }
  /// Returns the sum of checksum_of() for `count` keys from `first` on. No update changes it.
  [[nodiscard]] std::uint64_t checksum(std::size_t first, std::size_t count) const {
    std::uint64_t sum = 0;
    for (std::size_t id = first; id < first + count; ++id) sum += checksums_[id % kBodies];
    return sum;
  }

 private:
  /// No block of a table holds a body twice, so compression gains nothing from their repetition.
  static constexpr std::size_t kBodies = 4096;
  static constexpr std::size_t kKeyAt = 8, kBodyAt = 45;

  static std::size_t body_bytes(std::size_t bytes) {
    if (bytes < 64) throw std::invalid_argument("the mixes need values of at least 64 bytes");
    return bytes - kBodyAt - 1;
  }
  const std::string& body(std::size_t id) const { return bodies_.records[id % kBodies].value; }
  std::vector<std::uint64_t> all_checksums() const {
    std::mt19937_64 random;
    std::vector<std::uint64_t> sums(kBodies);
    for (std::size_t id = 0; id < kBodies; ++id) sums[id] = checksum_of(make(id, random));
    return sums;
  }

  const Dataset bodies_;
  const std::vector<std::uint64_t> checksums_ = all_checksums();
};

/// Every store gets the same batches, with the keys shuffled.
void load_shuffled(Contender& store, std::size_t keys, const Values& values) {
  std::mt19937_64 random(keys);
  std::vector<std::size_t> ids(keys);
  std::iota(ids.begin(), ids.end(), 0);
  std::ranges::shuffle(ids, random);
  std::vector<Record> records(kBatchItems);
  for (std::size_t at = 0; at < keys;) {
    std::vector<const Record*> batch;
    for (; at < keys && batch.size() < records.size(); ++at) {
      Record& record = records[batch.size()];
      record = {key_of(ids[at]), values.make(ids[at], random)};
      batch.push_back(&record);
    }
    store.write_batch(batch);
  }
}

/// The calls on one open store, from its first mix to its last.
class Workload {
 public:
  Workload(Contender& store, std::size_t keys, const Values& values)
      : store_(store), values_(values), loaded_(keys), present_(keys) {}

  /// Only the first thread inserts, so that all keys below `present_` exist.
  void step(const Mix& mix, Worker& worker) {
    std::mt19937_64& random = worker.random;
    const std::size_t rank = any_rank(random);
    const std::size_t id = rank * kScatter % loaded_;
    const bool may_write = mix.write != Write::kInsert || worker.number == 0;
    if (random() % 100 >= mix.write_percent || !may_write) {
      if (mix.read == Read::kScan) return scan(id, 1 + random() % kScanItemsMax);
      return get(mix.read == Read::kGetLatest ? present_ - 1 - rank : id);
    }
    if (mix.write == Write::kInsert) {
      put(present_, random);
      ++present_;
      return;
    }
    if (mix.write == Write::kGetAndUpdate) get(id);
    put(id, random);
  }

 private:
  /// A prime, which spreads the popular keys over the whole store.
  static constexpr std::uint64_t kScatter = 2'654'435'761;

  /// The chance of a rank is about 1/rank, which is close to YCSB's Zipfian constant of 0.99.
  std::size_t any_rank(std::mt19937_64& random) const {
    const double share = std::uniform_real_distribution<double>()(random);
    const double from_one = std::pow(static_cast<double>(loaded_ + 1), share);
    return std::min(static_cast<std::size_t>(from_one), loaded_) - 1;
  }
  void put(std::size_t id, std::mt19937_64& random) {
    store_.put(key_of(id), values_.make(id, random));
  }
  void get(std::size_t id) {
    const std::string key = key_of(id);
    if (!values_.is_right(id, key, store_.get(key)))
      throw std::runtime_error("a wrong value for " + key);
  }
  /// It ends before any key whose insert may be under way, so that its result is known.
  void scan(std::size_t first, std::size_t most) {
    const std::size_t count = std::min(most, present_ - first);
    if (store_.scan_from(key_of(first), count) != values_.checksum(first, count))
      throw std::runtime_error("a scan from " + key_of(first) + " has found other values");
  }

  Contender& store_;
  const Values& values_;
  const std::size_t loaded_;
  std::atomic<std::size_t> present_;
};

/// Runs all mixes on a copy of the closed store in `loaded`. Their geometric mean comes last.
std::vector<Measurement> run_mixes(const Plan& plan, const Entrant& entrant,
                                   const std::string& loaded, const Values& values) {
  const Scratch scratch;
  std::filesystem::copy(loaded, scratch / "store", std::filesystem::copy_options::recursive);
  ::sync();  // Otherwise the store's first syncs would wait for the copy.
  const ContenderPtr store = entrant.open(scratch / "store", Sync::kLater);
  Workload workload(*store, plan.keys, values);
  std::vector<Measurement> found;
  Measurement mean{1, 1};
  for (const Mix& mix : kMixes) {
    for (const unsigned threads : kThreads) {
      found.push_back(
          in_threads(threads, plan.slice, 8, [&](Worker& worker) { workload.step(mix, worker); }));
      constexpr double kWeight = 1.0 / (kMixes.size() * kThreads.size());
      mean.value *= std::pow(found.back().value, kWeight);
      mean.cpu_us *= std::pow(found.back().cpu_us, kWeight);
    }
  }
  found.push_back(mean);
  return found;
}

}  // namespace

std::vector<Row> measure_mixes(const Plan& plan) {
  const Values values(plan.value_bytes);
  const Scratch loaded;
  for (const Entrant& entrant : plan.stores) {
    std::cerr << "loading " << entrant.name << " for the mixes ...\n";
    const ContenderPtr store = entrant.open(loaded / entrant.name, Sync::kLater);
    load_shuffled(*store, plan.keys, values);
    // A store must not be closed while it throttles writes, as LevelDB does at the end of a load.
    // Every round's first mix would measure only that stall, and distort the mean.
    await_background_work(std::chrono::seconds{20});
  }
  std::vector<Row> rows;
  for (const Mix& mix : kMixes)
    for (const unsigned threads : kThreads)
      rows.push_back(
          {mix.id + ('_' + std::to_string(threads)), mix.title + (", " + threads_text(threads))});
  rows.push_back({"mix_mean", "geometric mean of the mixes"});
  const std::size_t count = plan.stores.size();
  for (Row& row : rows) row.stores.resize(count);
  for (std::size_t round = 0; round < plan.rounds; ++round) {
    for (std::size_t turn = 0; turn < count; ++turn) {
      const std::size_t store = (round + turn) % count;  // Another goes first in each round.
      const Entrant& entrant = plan.stores[store];
      std::cerr << "the mixes on " << entrant.name << " ...\n";
      const auto found = run_mixes(plan, entrant, loaded / entrant.name, values);
      for (std::size_t i = 0; i < rows.size(); ++i) rows[i].stores[store].push_back(found[i]);
    }
  }
  return rows;
}

}  // namespace cairn::embedded
