#include "benchmarks/embedded/measure.h"

#include <algorithm>
#include <filesystem>
#include <functional>
#include <iostream>
#include <random>
#include <stdexcept>
#include <thread>

#include "benchmarks/embedded/footprint.h"
#include "benchmarks/embedded/mixes.h"
#include "benchmarks/embedded/timing.h"
#include "benchmarks/scratch.h"

namespace cairn::embedded {
namespace {

using Clock = std::chrono::steady_clock;

/// Repeats `pass`, which always handles as many items, until the time is over.
Measurement repeated(std::chrono::milliseconds time, const std::function<Measurement()>& pass) {
  const Clock::time_point end = Clock::now() + time;
  double passes = 0, seconds = 0, cpu_us = 0;  // The times are those of one item of each pass.
  do {
    const Measurement one = pass();
    passes += 1;
    seconds += 1 / one.value;
    cpu_us += one.cpu_us;
  } while (Clock::now() < end);
  return {passes / seconds, cpu_us / passes};
}

std::size_t load(Contender& store, std::span<const Record* const> records) {
  for (std::size_t at = 0; at < records.size(); at += kBatchItems)
    store.write_batch(records.subspan(at, std::min(kBatchItems, records.size() - at)));
  return records.size();
}

using FileFilter = bool (*)(const std::filesystem::path&);

bool is_table(const std::filesystem::path& file) {
  const std::string name = file.filename();
  return name.ends_with(".ldb") || name.ends_with(".val") || name.ends_with(".sst") ||
         name == "data.mdb";
}

bool has_events(const std::filesystem::path& file) {
  return file.parent_path().filename() == "events";
}

double bytes_in(const std::string& directory, FileFilter counts) {
  std::uintmax_t bytes = 0;
  for (const auto& file : std::filesystem::recursive_directory_iterator(directory))
    if (file.is_regular_file() && counts(file.path())) bytes += file.file_size();
  return static_cast<double>(bytes);
}

class Run {
 public:
  explicit Run(const Plan& plan)
      : plan_(plan), data_(plan.sections == Names{"mixes"} ? 0 : plan.keys, plan.value_bytes) {}

  std::vector<Row> all() {
    if (plan_.sections.contains("footprint")) rows_ = measure_footprint(plan_.stores);
    if (plan_.sections.contains("mixes"))
      for (Row& row : measure_mixes(plan_)) rows_.push_back(std::move(row));
    std::erase_if(rows_, [this](const Row& row) { return !is_wanted(row); });
    if (plan_.sections.contains("batches")) {
      batches("batches_in_order", "batches of 1,000, keys in order", data_.in_order);
      batches("batches_shuffled", "batches of 1,000, keys shuffled", data_.shuffled);
    }
    if (plan_.sections.contains("sizes")) sizes();
    const auto has_own_stores = [](const auto& name) {
      return name == "footprint" || name == "mixes" || name == "batches" || name == "sizes";
    };
    if (std::ranges::all_of(plan_.sections, has_own_stores)) return std::move(rows_);
    fill_and_compact();
    if (plan_.sections.contains("gets")) gets();
    if (plan_.sections.contains("scans")) {
      scans("scan_iterator", "scan of all keys, by an iterator", &Contender::scan);
      scans("scan", "scan of all keys, by for_each", &Contender::scan_by_callback);
      scans("scan_pages", "scan of all keys, in pages of 1,000", &Contender::scan_in_pages);
      short_scans();
      first_scans();
    }
    if (plan_.sections.contains("puts")) {
      puts("put_1", "durable put, 1 thread", 1);
      puts("put_8", "durable put, 8 threads", 8);
      reopen(Sync::kLater);
      puts("put_synced_later", "put that is synced later, 1 thread", 1);
      puts("put_synced_later_4", "put that is synced later, 4 threads", 4);
    }
    return std::move(rows_);
  }

 private:
  bool is_wanted(const Row& row) const { return plan_.rows.empty() || plan_.rows.contains(row.id); }

  /// Another store goes first in each round.
  void add(Row row, const std::function<Measurement(std::size_t store)>& once) {
    if (!is_wanted(row)) return;
    std::cerr << row.title << " ...\n";
    const std::size_t count = plan_.stores.size();
    row.stores.resize(count);
    for (std::size_t round = 0; round < plan_.rounds; ++round) {
      for (std::size_t turn = 0; turn < count; ++turn) {
        await_background_work(std::chrono::seconds{5});  // or one store's merges slow the next
        row.stores[(round + turn) % count].push_back(once((round + turn) % count));
      }
    }
    rows_.push_back(std::move(row));
  }

  /// Each store is closed after its load, so that its background work does not slow the next.
  void batches(const char* id, const char* title, const std::vector<const Record*>& records) {
    add({id, title}, [&](std::size_t store) {
      return repeated(plan_.slice, [&] {
        const Scratch directory;
        const ContenderPtr empty =
            plan_.stores[store].open(directory / "store", Sync::kBeforeItReturns);
        return timed([&] { return load(*empty, records); });
      });
    });
  }

  void fill_and_compact() {
    std::cerr << "loading ...\n";
    reopen(Sync::kBeforeItReturns);
    for (const ContenderPtr& store : stores_) {
      load(*store, data_.in_order);
      store->compact();
    }
  }

  void reopen(Sync sync) {
    stores_.clear();
    for (const Entrant& entrant : plan_.stores)
      stores_.push_back(entrant.open(scratch_ / entrant.name, sync));
  }

  /// A first pass checks every value, and warms the caches.
  void gets() {
    for (const ContenderPtr& store : stores_)
      for (const Record* record : data_.shuffled)
        if (store->get(record->key) != record->value) throw std::runtime_error("a wrong value");
    for (const unsigned threads : {1U, 2U}) {
      add({"get_" + std::to_string(threads), "get, " + threads_text(threads)},
          [&](std::size_t store) {
            return in_threads(threads, plan_.slice, 64, [&](Worker& worker) {
              if (stores_[store]->get(any_record(worker.random).key).size() != plan_.value_bytes)
                throw std::runtime_error("a wrong value");
            });
          });
    }
  }

  Measurement timed_scan(Contender& store, std::uint64_t (Contender::*scan)()) const {
    return timed([&] {
      if (std::invoke(scan, store) != data_.checksum)
        throw std::runtime_error("a scan has found other values");
      return data_.records.size();
    });
  }

  void scans(const char* id, const char* title, std::uint64_t (Contender::*scan)()) {
    add({id, title}, [&](std::size_t store) {
      timed_scan(*stores_[store], scan);  // This pass warms the caches.
      return repeated(plan_.slice, [&] { return timed_scan(*stores_[store], scan); });
    });
  }

  /// A store's own caches are empty after it is opened, but its files stay in the page cache.
  void first_scans() {
    add({"scan_first", "first scan after opening"}, [&](std::size_t store) {
      const Entrant& entrant = plan_.stores[store];
      return repeated(plan_.slice, [&] {
        stores_[store].reset();
        stores_[store] = entrant.open(scratch_ / entrant.name, Sync::kBeforeItReturns);
        return timed_scan(*stores_[store], &Contender::scan);
      });
    });
  }

  void short_scans() {
    constexpr std::size_t kItems = 20;
    std::vector<std::uint64_t> before{0};  // the sum of the checksums before each record
    for (const Record* record : data_.in_order)
      before.push_back(before.back() + checksum_of(record->value));
    add({"scan_short", "a new iterator, a seek and 20 items"}, [&](std::size_t store) {
      return in_threads(1, plan_.slice, 16, [&](Worker& worker) {
        const std::size_t first = worker.random() % data_.in_order.size();
        const std::size_t end = std::min(first + kItems, data_.in_order.size());
        if (stores_[store]->scan_from(data_.in_order[first]->key, kItems) !=
            before[end] - before[first])
          throw std::runtime_error("a scan has found other values");
      });
    });
  }

  /// Each round loads stores of its own, and all of them share one idle time.
  void sizes() {
    const Scratch scratch;
    std::vector<std::vector<std::string>> directories;  // by store, then by round
    std::vector<ContenderPtr> idle;
    for (const Entrant& entrant : plan_.stores) {
      std::vector<std::string>& rounds = directories.emplace_back();
      while (rounds.size() < plan_.rounds) {
        rounds.push_back(scratch / std::to_string(idle.size()));
        idle.push_back(entrant.open(rounds.back(), Sync::kBeforeItReturns));
        load(*idle.back(), data_.in_order);
        idle.back()->compact();
      }
    }
    std::this_thread::sleep_for(plan_.idle);
    const auto add_size = [&](const char* id, const char* title, FileFilter counts) {
      Row row{id, title, Unit::kBytes};
      for (const std::vector<std::string>& rounds : directories) {
        row.stores.emplace_back();
        for (const std::string& directory : rounds)
          row.stores.back().push_back({bytes_in(directory, counts)});
      }
      if (is_wanted(row)) rows_.push_back(std::move(row));
    };
    add_size("table_bytes", "bytes of tables", is_table);
    add_size("event_bytes", "bytes of watch events", has_events);
    add_size("directory_bytes", "the whole directory, once idle", [](const auto&) { return true; });
  }

  void puts(const char* id, const char* title, unsigned threads) {
    add({id, title}, [&](std::size_t store) {
      return in_threads(threads, plan_.slice, 1, [&](Worker& worker) {
        const Record& target = any_record(worker.random);
        stores_[store]->put(target.key, any_record(worker.random).value);
      });
    });
  }

  const Record& any_record(std::mt19937_64& random) const {
    return data_.records[random() % data_.records.size()];
  }

  const Plan& plan_;
  const Dataset data_;  // The mixes do without it, since it is as large as a store.
  const Scratch scratch_;
  std::vector<ContenderPtr> stores_;
  std::vector<Row> rows_;
};

}  // namespace

std::vector<Row> measure(const Plan& plan) {
  return Run(plan).all();
}

}  // namespace cairn::embedded
