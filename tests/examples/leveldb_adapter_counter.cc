// A LevelDB program that prints numbers, each of which it must hand out only once.
//
//   leveldb_adapter_counter ID DIRECTORY PEER...    without peers it tries a comparator
#include <leveldb/comparator.h>

#include <cstdlib>
#include <iostream>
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

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv + 1, argv + argc);
  cairn::kv::Options node{.data_dir = words.at(1), .node_id = std::stoul(words.at(0))};
  for (std::size_t id = 1; id + 1 < words.size(); ++id) node.cluster.push_back({id, words[id + 1]});
  leveldb::Options options;
  options.create_if_missing = true;
  const Reversed reversed;
  if (node.cluster.empty())
    options.comparator = &reversed;
  else
    node.peer = words.at(node.node_id + 1);
  leveldb::DB* db = nullptr;
  leveldb::Status status = cairn::leveldb_adapter::open(
      options, node, {.on_lost = leave, .lock_ttl = std::chrono::seconds{2}}, &db);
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
