#include "tests/stress/damage.h"

#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <sstream>
#include <vector>

#include "tests/stress/failure.h"
#include "tests/stress/reach.h"
#include "tests/stress/space.h"

namespace cairn::stress {
namespace {

void flip_bit(std::fstream& file, std::uint64_t offset, Dice& dice) {
  const auto at = static_cast<std::streamoff>(offset);
  const int byte = file.seekg(at).get();
  file.seekp(at).put(static_cast<char>(byte ^ 1 << dice.below(8))).flush();
}

/// Returns the offset of one of the key's bytes, if the file has the key.
std::optional<std::uint64_t> find_byte_of(std::fstream& file, const std::string& key, Dice& dice) {
  std::ostringstream bytes;
  bytes << file.rdbuf();
  const std::size_t offset = bytes.str().find(key);
  if (offset == std::string::npos) return std::nullopt;
  return offset + dice.below(key.size());
}

/// Returns the path of the value file that had the key, or nothing.
std::string flip_bit_of_key(const std::string& directory, const std::string& key, Dice& dice) {
  for (const std::string& path : files_named(directory + "/engine", ".val").paths) {
    std::fstream file(path);
    const auto offset = find_byte_of(file, key, dice);
    if (!offset) continue;
    flip_bit(file, *offset, dice);
    return path;
  }
  return "";
}

}  // namespace

/// The files are opened first, so that none of them belongs to the node's next copy of the data.
void flip_bits(const std::string& directory, const char* extension, const std::string& key,
               Dice& dice) {
  std::vector<std::fstream> files;
  for (const std::string& path : files_named(directory + "/engine", extension).paths)
    files.emplace_back(path);
  if (std::filesystem::exists(directory + "/quarantine")) return;
  for (std::fstream& file : files) {
    const auto in_key = key.empty() ? std::nullopt : find_byte_of(file, key, dice);
    if (const std::streamoff size = file.seekg(0, std::ios::end).tellg(); size > 0)
      flip_bit(file, in_key.value_or(dice.below(static_cast<std::uint64_t>(size))), dice);
  }
}

void damage_a_dead_value(kv::Store& store, const std::string& directory, Dice& dice) {
  const std::string prefix = "0{damaged}/", dead = prefix + std::to_string(dice.between(10, 29));
  std::map<std::string, std::string> items;
  for (int i = 10; i < 30; ++i) items[prefix + std::to_string(i)] = dice.noise(5'000);
  kv::WriteBatch batch;
  for (const auto& [key, value] : items) batch.put(key, value);
  must(insist([&] { return store.write(batch); }), "a batch");
  must(insist([&] { return store.compact(); }), "a compaction");
  must(insist([&] { return store.remove(dead); }), "a delete");
  items.erase(dead);

  const std::string path = flip_bit_of_key(directory, dead, dice);
  require(!path.empty(), directory + " has no value file for its large values");
  must(insist([&] { return store.compact(); }), "the compaction of a damaged dead value");
  require(eventually([&] { return !std::filesystem::exists(path); }), path + " is not collected");
  for (const auto& item : items) {
    const auto found = must(insist([&] { return store.get(item.first); }), "a get");
    require(found && found->value == item.second, "a value beside a damaged one is lost");
  }
  remove_all(store, prefix);
  reach("dead value damaged");
}

}  // namespace cairn::stress
