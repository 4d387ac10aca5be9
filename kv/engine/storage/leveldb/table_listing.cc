#include "kv/engine/storage/leveldb/table_listing.h"

#include <charconv>
#include <cstddef>
#include <sstream>
#include <string_view>

namespace cairn::kv {
namespace {

/// Decodes the \xNN that LevelDB prints for unprintable bytes.
std::string unescaped_key(std::string_view text) {
  constexpr std::size_t kEscapeBytes = 4;
  std::string key;
  while (!text.empty()) {
    unsigned char byte = 0;
    const bool escaped =
        text.size() >= kEscapeBytes && text.starts_with("\\x") &&
        std::from_chars(text.data() + 2, text.data() + kEscapeBytes, byte, 16).ptr ==
            text.data() + kEscapeBytes;
    key.push_back(escaped ? static_cast<char>(byte) : text.front());
    text.remove_prefix(escaped ? kEscapeBytes : 1);
  }
  return key;
}

}  // namespace

std::set<std::string> first_keys_of_tables(leveldb::DB& db) {
  std::string listing;
  db.GetProperty("leveldb.sstables", &listing);
  std::set<std::string> keys;
  std::istringstream lines(listing);
  for (std::string line; std::getline(lines, line);) {
    const std::size_t bracket = line.find("['");
    if (bracket == std::string::npos) continue;
    const std::string_view rest = std::string_view(line).substr(bracket + 2);
    keys.insert(unescaped_key(rest.substr(0, rest.find("' @ "))));
  }
  return keys;
}

}  // namespace cairn::kv
