#include "benchmarks/embedded/dataset.h"

#include <array>
#include <random>
#include <stdexcept>
#include <utility>

namespace cairn::embedded {
namespace {

constexpr std::array kWords{"amber",  "birch",  "copper", "delta",  "ember",  "fjord",
                            "garnet", "harbor", "indigo", "jasper", "kelp",   "lagoon",
                            "meadow", "nickel", "onyx",   "pebble", "quartz", "river",
                            "summit", "tundra", "umber",  "valley", "willow", "zephyr"};

/// A user's record as JSON, which Snappy shrinks to about a half.
std::string json_value(std::size_t id, std::size_t bytes, std::mt19937_64& random) {
  const auto word = [&random] { return std::string(kWords[random() % kWords.size()]); };
  std::string json = R"({"id":)" + std::to_string(id);
  json += R"(,"name":")" + word();
  json += " " + word();
  json += R"(","email":")" + word();
  json += std::to_string(random() % 10'000) + R"(@example.com","created":)";
  json += std::to_string(1'700'000'000 + random() % 100'000'000);
  json += R"(,"balance":)" + std::to_string(random() % 1'000'000);
  json += R"(,"active":true,"note":")";
  while (json.size() < bytes - 2) json += word() + " ";
  json.resize(bytes - 2);
  return json + R"("})";
}

}  // namespace

std::string key_of(std::size_t id) {
  std::string key = "user/0000000000";
  for (auto digit = key.rbegin(); id != 0; id /= 10) *digit++ = static_cast<char>('0' + id % 10);
  return key;
}

Dataset::Dataset(std::size_t count, std::size_t value_bytes) {
  if (value_bytes < 2) throw std::invalid_argument("a value needs at least 2 bytes");
  std::mt19937_64 random(count);
  records.reserve(count);
  for (std::size_t id = 0; id < count; ++id) {
    records.push_back({key_of(id), json_value(id, value_bytes, random)});
    in_order.push_back(&records.back());
    checksum += checksum_of(records.back().value);
  }
  shuffled = in_order;
  for (std::size_t left = count; left > 1; --left)
    std::swap(shuffled[left - 1], shuffled[random() % left]);
}

}  // namespace cairn::embedded
