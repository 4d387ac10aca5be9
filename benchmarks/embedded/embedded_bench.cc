// One embedded Cairn node beside LevelDB, RocksDB, LMDB and SQLite. benchmarks/README.md
// describes the rows.
#include <algorithm>
#include <array>
#include <fstream>
#include <iostream>
#include <sstream>
#include <stdexcept>

#include "benchmarks/embedded/arguments.h"
#include "benchmarks/embedded/report.h"
#include "benchmarks/embedded/transactions.h"

namespace cairn::embedded {
namespace {

constexpr const char* kUsage = R"(usage: embedded_bench [OPTION VALUE]...
Measures below TMPDIR, which should be on a real disk, and prints a table. It takes minutes.
  --json FILE      also write the results there, with each round and the processor time
  --stores LIST    of leveldb,cairn,rocksdb,lmdb (these), cairn-uncompressed, cairn-caller-syncs,
                   cairn-inline (no value files), cairn-short-window (events expire in 5 s),
                   adapter (Cairn behind leveldb::DB) and adapter-follower (the same at a follower
                   of three, whose data do not outlast it: for batches, gets and puts only)
  --baseline NAME  the store that the ratios refer to, which always takes part (leveldb)
  --sections LIST  of footprint,mixes,batches,gets,scans,sizes,puts (all). Or transactions alone,
                   whose stores are sqlite,cairn,rocksdb, with the first as the baseline
  --rows LIST      only these rows of the sections, by their ids in the JSON (all)
  --keys N         how many values (200000)
  --value-bytes N  the size of each (250)
  --rounds N       how often each row but the footprint is measured (3)
  --slice-ms N     how long one store works on a row in a round, at least (600)
)";

std::vector<Entrant> default_stores() {
  std::vector<Entrant> all{{"leveldb", open_leveldb}, {"cairn", open_cairn}};
#ifdef CAIRN_WITH_ROCKSDB
  all.push_back({"rocksdb", open_rocksdb});
#endif
#ifdef CAIRN_WITH_LMDB
  all.push_back({"lmdb", open_lmdb});
#endif
  return all;
}

std::vector<Entrant> stores_with_transactions() {
  std::vector<Entrant> all{{.name = "cairn", .connect = connect_cairn}};
#ifdef CAIRN_WITH_SQLITE
  all.insert(all.begin(), {.name = "sqlite", .connect = connect_sqlite});
#endif
#ifdef CAIRN_WITH_ROCKSDB
  all.push_back({.name = "rocksdb", .connect = connect_rocksdb});
#endif
  return all;
}

std::vector<Entrant> known_stores() {
  std::vector<Entrant> all = default_stores();
  all.push_back({"adapter", open_adapter});
  all.push_back({"adapter-follower", open_adapter_at_follower});
  all.push_back({"cairn-caller-syncs", open_cairn_with_caller_syncs});
  all.push_back({"cairn-inline", open_cairn_without_value_files});
  all.push_back({"cairn-short-window", open_cairn_with_short_window});
  all.push_back({"cairn-uncompressed", open_cairn_uncompressed});
  return all;
}

std::set<std::string> names_in(const std::string& list) {
  std::set<std::string> names;
  std::istringstream in(list);
  for (std::string name; std::getline(in, name, ',');) names.insert(name);
  if (names.empty()) throw std::invalid_argument("a list is empty");
  return names;
}

std::set<std::string> names_in(const std::string& list, const std::set<std::string>& known) {
  std::set<std::string> names = names_in(list);
  for (const std::string& name : names)
    if (!known.contains(name))
      throw std::invalid_argument("'" + name + "' is unknown, or was not found by this build");
  return names;
}

std::vector<Entrant> stores_in(const std::string& list, std::vector<Entrant> stores) {
  std::set<std::string> known;
  for (const Entrant& store : stores) known.insert(store.name);
  const std::set<std::string> wanted = names_in(list, known);
  std::erase_if(stores, [&wanted](const Entrant& store) { return !wanted.contains(store.name); });
  return stores;
}

void run(const std::vector<std::string>& arguments) {
  const std::array<std::string, 2> asked{"--sections", "transactions"};
  const bool transacts = std::search(arguments.begin(), arguments.end(), asked.begin(),
                                     asked.end()) != arguments.end();
  const std::vector<Entrant> known = transacts ? stores_with_transactions() : known_stores();
  Plan plan{.stores = transacts ? known : default_stores()};
  Entrant baseline = plan.stores.front();
  std::ofstream json;
  for (std::size_t i = 0; i < arguments.size(); i += 2) {
    const std::string& option = arguments[i];
    if (i + 1 == arguments.size()) throw std::invalid_argument(option + " needs a value");
    const std::string& value = arguments[i + 1];
    if (option == "--json") {
      json.open(value);
      if (!json) throw std::runtime_error("cannot create " + value);
    } else if (option == "--stores") {
      plan.stores = stores_in(value, known);
    } else if (option == "--baseline") {
      baseline = stores_in(value, known).front();
    } else if (option == "--sections") {
      plan.sections = names_in(value, transacts ? Names{"transactions"} : Plan().sections);
    } else if (option == "--rows") {
      plan.rows = names_in(value);
    } else if (option == "--keys") {
      plan.keys = positive_number(value);
    } else if (option == "--value-bytes") {
      plan.value_bytes = positive_number(value);
    } else if (option == "--rounds") {
      plan.rounds = positive_number(value);
    } else if (option == "--slice-ms") {
      plan.slice = std::chrono::milliseconds(positive_number(value));
    } else {
      throw std::invalid_argument("there is no option " + option);
    }
  }
  std::erase_if(plan.stores, [&](const Entrant& store) { return store.name == baseline.name; });
  plan.stores.insert(plan.stores.begin(), baseline);
  const std::vector<Row> rows = transacts ? measure_transactions(plan) : measure(plan);
  write_table(std::cout, plan, rows);
  for (const std::string& id : plan.rows)
    if (std::ranges::count(rows, id, &Row::id) == 0)
      throw std::invalid_argument("these sections have no row '" + id + "'");
  if (!json.is_open()) return;
  write_json(json, plan, rows);
  if (!json.flush()) throw std::runtime_error("the JSON could not be written");
}

}  // namespace
}  // namespace cairn::embedded

int main(int argc, char** argv) {
  try {
    const std::vector<std::string> arguments(argv + 1, argv + argc);
    if (std::ranges::count(arguments, "--help") != 0)
      std::cout << cairn::embedded::kUsage;
    else
      cairn::embedded::run(arguments);
    return 0;
  } catch (const std::invalid_argument& wrong) {
    std::cerr << "error: " << wrong.what() << '\n' << cairn::embedded::kUsage;
    return 2;
  } catch (const std::exception& failure) {
    std::cerr << "error: " << failure.what() << '\n';
    return 1;
  }
}
