// Copies a LevelDB directory into a new store, and compares the two. It copies all, or names the
// key that the store refuses and leaves nothing.
//
//   from_leveldb SOURCE TARGET     without arguments it copies a database that it makes itself
#include <cairn/kv/store.h>
#include <leveldb/db.h>
#include <stdlib.h>

#include <chrono>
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

/// Returns the beginning of a key, with unprintable bytes as %XX.
std::string printable(std::string_view key) {
  std::string text;
  for (const unsigned char byte : key.substr(0, 100)) {
    if (byte > ' ' && byte < 0x7f && byte != '%')
      text += static_cast<char>(byte);
    else
      text += {'%', "0123456789ABCDEF"[byte / 16], "0123456789ABCDEF"[byte % 16]};
  }
  return text;
}

/// An item that is large or odd is put alone, so that an error can name its key.
void copy(leveldb::Iterator& from, Store& to) {
  constexpr std::size_t kBatchBytes = 2u << 20;
  WriteBatch batch;
  std::size_t bytes = 0;
  for (from.SeekToFirst(); from.Valid(); from.Next()) {
    const std::string_view key = view_of(from.key()), value = view_of(from.value());
    if (key.empty() || key.size() > Options().key_bytes_max || value.size() > kBatchBytes) {
      if (const auto put = to.put(key, value); !put)
        throw std::runtime_error("the key \"" + printable(key) + "\": " + put.error().message());
      continue;
    }
    batch.put(key, value);
    bytes += key.size() + value.size();
    if (batch.operations().size() < 1000 && bytes < kBatchBytes) continue;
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

std::size_t copy_and_compare(const std::string& source, const std::string& target) {
  const std::unique_ptr<leveldb::DB> db = open_leveldb(source, false);
  leveldb::ReadOptions checked;
  checked.verify_checksums = true;
  const std::unique_ptr<leveldb::Iterator> from(db->NewIterator(checked));
  // No batch waits for the disk. Afterwards the directory opens as a durable store too.
  auto store = Store::open({.data_dir = target,
                            .value_bytes_max = 8u << 20,
                            .timeout = std::chrono::minutes{5},
                            .storage = Storage::kBackgroundSync})
                   .value();
  copy(*from, store);
  return compare(*from, store);
}

/// The store gets its name only when it is complete.
std::size_t copy_directory(const std::string& source, const std::filesystem::path& given) {
  const std::string target = given.has_filename() ? given : given.parent_path();
  const std::string partial = target + ".partial";
  require(!std::filesystem::exists(target), target + " exists: name a new directory");
  require(!std::filesystem::exists(partial), partial + " is left from another copy: remove it");
  try {
    const std::size_t keys = copy_and_compare(source, partial);
    std::filesystem::rename(partial, target);
    return keys;
  } catch (...) {
    std::filesystem::remove_all(partial);
    throw;
  }
}

void try_it() {
  std::string root = std::filesystem::temp_directory_path() / "from-leveldb-XXXXXX";
  require(::mkdtemp(root.data()) != nullptr, "cannot make " + root);
  {
    const std::unique_ptr<leveldb::DB> db = open_leveldb(root + "/old", true);
    for (int i = 0; i < 2500; ++i) {
      const std::string value(i == 2000 ? 3u << 20 : 5, 'v');
      require(db->Put({}, std::string("\0\xff", 2) + std::to_string(i), value).ok(),
              "a put failed");
    }
  }
  require(copy_directory(root + "/old", root + "/new") == 2500, "keys are missing");
  require(
      Store::open({.data_dir = root + "/new"}).value().scan({.count_only = true}).value().count ==
          2500,
      "keys are missing in the durable store");

  require(open_leveldb(root + "/old", false)->Put({}, "too large", std::string(9u << 20, 'v')).ok(),
          "a put failed");
  std::string refusal;
  try {
    copy_directory(root + "/old", root + "/half");
  } catch (const std::runtime_error& failure) {
    refusal = failure.what();
  }
  require(refusal.starts_with("the key \"too%20large\""), "no key is named in: " + refusal);
  require(
      !std::filesystem::exists(root + "/half") && !std::filesystem::exists(root + "/half.partial"),
      "half a store is left");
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
