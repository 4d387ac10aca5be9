#include "tests/stress/lone_writer.h"

#include <fcntl.h>
#include <sys/mman.h>

#include <array>
#include <atomic>
#include <csignal>
#include <cstdint>
#include <string>
#include <thread>

#include "tests/stress/failure.h"
#include "tests/stress/reach.h"

namespace cairn::stress {
namespace {

constexpr std::uint64_t kLoadedAtOnce = 100, kLoadedMax = 100'000;
constexpr std::size_t kCounters = 10;

/// What the store has acknowledged. It lies in a mapped file, which outlives a kill.
struct Acknowledged {
  std::atomic<std::uint64_t> loaded;
  std::array<std::atomic<std::uint64_t>, kCounters>
      counters;  // each is its key's value and version
};

Acknowledged& map_acknowledged(const std::string& path) {
  const int file = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  require(file >= 0 && ::ftruncate(file, sizeof(Acknowledged)) == 0, "cannot make " + path);
  void* const mapped =
      ::mmap(nullptr, sizeof(Acknowledged), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  ::close(file);
  require(mapped != MAP_FAILED, "cannot map " + path);
  return *static_cast<Acknowledged*>(mapped);
}

std::string loaded_key(std::uint64_t index) {
  return "loaded/" + std::to_string(10 * kLoadedMax + index);
}
std::string loaded_value(std::uint64_t index) {
  return std::string(600 + index % 200, 'v') + std::to_string(index);
}
std::string counter_key(std::size_t index) {
  return "counter/" + std::to_string(index);
}

class LoneWriter {
 public:
  LoneWriter(const Site& site, const RunShape& run, const LifeShape& life)
      : life_(life),
        dice_(life.seed),
        nodes_(site, run, life),
        store_(*nodes_.at(0)),
        told_(map_acknowledged(site.home + "/acknowledged")) {}

  void live() {
    recover();
    if (life_.is_killed) nodes_.disk().stop_at_database_sync(dice_.between(1, 14));
    const kv::Snapshot old = must(store_.snapshot(), "a snapshot");
    const std::uint64_t loaded_then = told_.loaded;
    for (int round = 0; round < 8; ++round) {
      load();
      put_counters();
      for (int again = 0; again < 6; ++again) {
        check_counters();
        require(count_loaded(must(store_.snapshot(), "a snapshot"), loaded_then) == told_.loaded,
                "a scan lacks loaded keys");
        require(
            count_loaded(old, loaded_then - std::min(loaded_then, kLoadedAtOnce)) == loaded_then,
            "an old snapshot has changed");
      }
      for (const kv::Sample& sample : store_.metrics())
        if (sample.value > 0) reach(sample.name);
    }
    put_counters();
    if (life_.is_killed) (void)std::raise(SIGSTOP);
    nodes_.close(0);
  }

 private:
  /// The write that a kill has interrupted may be there too.
  void recover() {
    const std::uint64_t loaded =
        count_loaded(must(insist([&] { return store_.snapshot(); }), "a snapshot"), 0);
    require(loaded == told_.loaded || loaded == told_.loaded + kLoadedAtOnce,
            "loaded keys are lost");
    std::uint64_t keys = told_.loaded = loaded;
    for (std::size_t i = 0; i < kCounters; ++i) {
      const std::uint64_t count = get_counter(i);
      require(count - told_.counters[i].exchange(count) <= 1, "answered puts are lost");
      keys += count != 0 ? 1 : 0;
    }
    require(must(store_.usage(), "the usage").total.keys == keys, "the usage counts keys wrongly");
  }

  void load() {
    for (auto left = dice_.between(5, 25); left > 0 && told_.loaded < kLoadedMax; --left) {
      kv::WriteBatch batch;
      for (std::uint64_t i = told_.loaded; i < told_.loaded + kLoadedAtOnce; ++i)
        batch.put(loaded_key(i), loaded_value(i));
      must(insist([&] { return store_.write(batch); }, false), "a batch");
      told_.loaded += kLoadedAtOnce;
    }
  }

  /// Checks the loaded keys from `index` on, and returns the index that follows the last.
  static std::uint64_t count_loaded(const kv::Snapshot& snapshot, std::uint64_t index) {
    kv::Iterator at = snapshot.iterator({.start = loaded_key(index)});
    for (; at.valid(); at.next(), ++index) {
      require(at.key() == loaded_key(index) && at.value() == loaded_value(index),
              "a scan is wrong");
      require(at.item().version == 1, "a batch was applied twice");
    }
    must(at.status(), "a scan");
    return index;
  }

  void put_counters() {
    std::jthread reader;
    if (dice_.one_in(3))
      reader = std::jthread([this](const std::stop_token& stop) {
        for (std::size_t i = 0; !stop.stop_requested(); i = (i + 1) % kCounters) {
          const std::uint64_t before = told_.counters[i];
          require(get_counter(i) >= before, "a get misses an answered put");
        }
      });
    for (std::uint64_t left = dice_.of_any_size(1, 500); left > 0; --left) {
      const std::size_t i = dice_.below(kCounters);
      const std::uint64_t count = told_.counters[i] + 1;
      const kv::PutResult put =
          must(insist([&] { return store_.put(counter_key(i), std::to_string(count)); }, false),
               "a put");
      require(put.version == count && put.created == (count == 1), "a put has a wrong version");
      require(std::exchange(revision_, put.revision) < put.revision, "revisions do not rise");
      told_.counters[i] = count;
    }
  }

  std::uint64_t get_counter(std::size_t i) {
    const auto item = must(insist([&] { return store_.get(counter_key(i)); }), "a get");
    require(!item || item->value == std::to_string(item->version), "a counter has a wrong version");
    return item ? item->version : 0;
  }

  void check_counters() {
    std::array<std::uint64_t, kCounters> listed{};
    for (const kv::Item& item : must(store_.scan({.prefix = "counter/"}), "a list").items)
      listed.at(item.key.back() - '0') = item.version;
    for (std::size_t i = 0; i < kCounters; ++i)
      require(listed[i] == told_.counters[i], "a list misses an answered put");
  }

  const LifeShape& life_;
  Dice dice_;
  Nodes nodes_;
  kv::Store& store_;
  Acknowledged& told_;
  kv::Revision revision_ = 0;
};

}  // namespace

void live_as_lone_writer(const Site& site, const RunShape& run, const LifeShape& life) {
  LoneWriter(site, run, life).live();
}

}  // namespace cairn::stress
