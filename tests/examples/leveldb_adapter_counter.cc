// A LevelDB program that prints numbers, each of which it must hand out only once.
//
//   leveldb_adapter_counter ID DIRECTORY PEER...     without peers it tries a comparator
//   leveldb_adapter_counter ID DIRECTORY --from N    moves in a LevelDB database whose count is N
#include <leveldb/comparator.h>

#include <cstdlib>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "tools/examples/leveldb_adapter.h"

namespace {

struct Reversed final : leveldb::Comparator {
  [[nodiscard]] int Compare(const leveldb::Slice& a, const leveldb::Slice& b) const override {
    return b.compare(a);
  }
  [[nodiscard]] const char* Name() const override { return "reversed"; }
  void FindShortestSeparator(std::string* /*start*/,
                             const leveldb::Slice& /*limit*/) const override {}
  void FindShortSuccessor(std::string* /*key*/) const override {}
};

void leave(const leveldb::Status& why) {
  std::cerr << why.ToString() << '\n';
  std::_Exit(3);
}

// docs/from-leveldb.md shows this function.
leveldb::Status copy_all(leveldb::DB& from, leveldb::DB& to) {
  const std::unique_ptr<leveldb::Iterator> at(from.NewIterator({}));
  for (at->SeekToFirst(); at->Valid(); at->Next())
    if (auto put = to.Put({}, at->key(), at->value()); !put.ok()) return put;
  if (!at->status().ok()) return at->status();
  leveldb::WriteOptions synced;
  synced.sync = true;
  return to.Write(synced, nullptr);  // waits for the disk
}

void move_in(const leveldb::Options& options, const cairn::kv::Options& node,
             const std::string& last) {
  const auto must = [](const leveldb::Status& status) {
    if (!status.ok()) leave(status);
  };
  leveldb::DB* opened = nullptr;
  must(leveldb::DB::Open(options, node.data_dir + ".old", &opened));
  const std::unique_ptr<leveldb::DB> old(opened);
  must(old->Put({}, "last", last));
  must(cairn::leveldb_adapter::open(options, node, {.on_lost = leave}, &opened));
  must(copy_all(*old, *std::unique_ptr<leveldb::DB>(opened)));
}

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv + 1, argv + argc);
  cairn::kv::Options node{.data_dir = words.at(1), .node_id = std::stoul(words.at(0))};
  leveldb::Options options;
  options.create_if_missing = true;
  if (words.size() == 4 && words[2] == "--from") {
    move_in(options, node, words[3]);
    return 0;
  }
  for (std::size_t id = 1; id + 1 < words.size(); ++id) node.cluster.push_back({id, words[id + 1]});
  const Reversed reversed;
  if (node.cluster.empty())
    options.comparator = &reversed;
  else
    node.peer = words.at(node.node_id + 1);
  leveldb::DB* db = nullptr;
  const cairn::leveldb_adapter::Options adapter{
      .on_lost = leave,
      .lock_ttl = std::chrono::seconds{2},
      .on_waiting = [](const std::string& why) { std::cerr << "waiting for " + why + '\n'; },
      .on_replicas =
          [](const leveldb::Status& are) { std::cerr << "replicas: " + are.ToString() + '\n'; }};
  leveldb::Status status = cairn::leveldb_adapter::open(options, node, adapter, &db);
  while (status.ok()) {
    // Like many programs, it takes any error for an absent key.
    std::string last;
    const std::string next =
        std::to_string(db->Get({}, "last", &last).ok() ? std::stoul(last) + 1 : 1);
    status = db->Put({}, "last", next);
    if (status.ok()) std::cout << next + '\n' << std::flush;
  }
  std::cerr << status.ToString() << '\n';
  return 1;
} catch (const std::exception& thrown) {
  std::cerr << thrown.what() << '\n';
  return 2;
}
