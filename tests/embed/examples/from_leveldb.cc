// Copies a LevelDB directory into a new store, and compares the two.
//
//   from_leveldb SOURCE TARGET     without arguments it copies a database that it makes itself
#include <cairn/kv/store.h>
#include <leveldb/db.h>
#include <stdlib.h>

#include <filesystem>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

namespace {

using namespace cairn::kv;

void require(bool holds, const std::string& otherwise) {
  if (!holds) throw std::runtime_error(otherwise);
}

std::string_view view_of(const leveldb::Slice& slice) {
  return {slice.data(), slice.size()};
}

std::unique_ptr<leveldb::DB> open_leveldb(const std::string& directory, bool create) {
  leveldb::Options options;
  options.create_if_missing = create;
  options.paranoid_checks = true;
  leveldb::DB* db = nullptr;
  const leveldb::Status opened = leveldb::DB::Open(options, directory, &db);
  require(opened.ok(), opened.ToString());
  return std::unique_ptr<leveldb::DB>(db);
}

/// A key or a value that the store refuses ends the copy with that error.
void copy(leveldb::Iterator& from, Store& to) {
  WriteBatch batch;
  std::size_t bytes = 0;
  for (from.SeekToFirst(); from.Valid(); from.Next()) {
    batch.put(view_of(from.key()), view_of(from.value()));
    bytes += from.key().size() + from.value().size();
    if (batch.operations().size() < 1000 && bytes < (4u << 20)) continue;
    to.write(std::exchange(batch, {})).value();
    bytes = 0;
  }
  require(from.status().ok(), from.status().ToString());
  to.write(batch).value();
  to.flush().value();
}

std::size_t compare(leveldb::Iterator& from, Store& to) {
  std::size_t keys = 0;
  from.SeekToFirst();
  for (const auto [key, value] : to.snapshot().value().iterator()) {
    require(from.Valid() && view_of(from.key()) == key && view_of(from.value()) == value,
            "the store has other items than the database");
    from.Next();
    ++keys;
  }
  require(!from.Valid() && from.status().ok(), "the store lacks items of the database");
  return keys;
}

std::size_t copy_directory(const std::string& source, const std::string& target) {
  require(!std::filesystem::exists(target), target + " exists: name a new directory");
  const std::unique_ptr<leveldb::DB> db = open_leveldb(source, false);
  leveldb::ReadOptions checked;
  checked.verify_checksums = true;
  const std::unique_ptr<leveldb::Iterator> from(db->NewIterator(checked));
  // No batch waits for the disk. Afterwards the directory opens as a durable store too.
  auto store = Store::open({.data_dir = target, .storage = Storage::kBackgroundSync}).value();
  copy(*from, store);
  return compare(*from, store);
}

void try_it() {
  std::string root = std::filesystem::temp_directory_path() / "from-leveldb-XXXXXX";
  require(::mkdtemp(root.data()) != nullptr, "cannot make " + root);
  {
    const std::unique_ptr<leveldb::DB> db = open_leveldb(root + "/old", true);
    for (int i = 0; i < 2500; ++i)
      require(db->Put({}, std::string("\0\xff", 2) + std::to_string(i), "value").ok(),
              "a put failed");
  }
  require(copy_directory(root + "/old", root + "/new") == 2500, "keys are missing");
  require(
      Store::open({.data_dir = root + "/new"}).value().scan({.count_only = true}).value().count ==
          2500,
      "keys are missing in the durable store");
  std::filesystem::remove_all(root);
}

}  // namespace

int main(int argc, char** argv) {
  try {
    require(argc == 1 || argc == 3, "usage: from_leveldb SOURCE TARGET");
    if (argc == 1) try_it();
    if (argc == 3) std::cout << copy_directory(argv[1], argv[2]) << " keys are copied\n";
  } catch (const std::exception& failure) {
    std::cerr << "error: " << failure.what() << '\n';
    return 1;
  }
}
