#include "tools/bench/workloads/values.h"

#include <algorithm>
#include <charconv>
#include <cstring>

#include "http/text/encodings.h"
#include "tools/bench/workloads/generators.h"

namespace cairn::tools::bench {
namespace {

// Later runs know the keys of this one by it, so it must never change.
constexpr std::string_view kSignature = "~kv^";

/// Overwrites the end of the value, which is the last `size` bytes of `out`.
void sign_value(std::string& out, std::size_t size) {
  const std::size_t length = std::min(size, kSignature.size());
  out.replace(out.size() - length, length, kSignature.substr(kSignature.size() - length));
}

void append_random(std::string& out, std::size_t size, std::uint64_t seed, bool as_text) {
  Random random(seed);
  const std::size_t begin = out.size();
  out.resize(begin + size);
  for (std::size_t at = begin; at < out.size(); at += sizeof(std::uint64_t)) {
    std::uint64_t word = random.next();
    // These are the characters from '0' to 'O', of which JSON escapes none.
    if (as_text) word = (word & 0x1f1f1f1f1f1f1f1f) + 0x3030303030303030;
    std::memcpy(out.data() + at, &word, std::min(sizeof word, out.size() - at));
  }
  sign_value(out, size);
}

}  // namespace

ValuePool::ValuePool(std::size_t size, std::uint64_t seed) {
  Random random(seed);
  for (std::size_t i = 0; i < kValues; ++i) {
    std::string value(size, ' ');
    for (char& c : value) {
      // Characters that JSON carries as they are.
      do c = static_cast<char>('!' + random.below(94));
      while (c == '"' || c == '\\');
    }
    sign_value(value, size);
    values_.push_back(std::move(value));
  }
}

void ValuePool::append(std::string& out, const Operation& operation) const {
  const std::size_t at = out.size();
  if (operation.fresh_value) {
    append_random(out, values_[0].size(), operation.value, operation.stamp != 0);
  } else {
    out += values_[operation.value % kValues];
  }
  if (operation.stamp != 0 && out.size() - at >= kStampSize) {
    write_stamp(out.data() + at, operation.stamp);
  }
}

bool is_own_value(std::string_view value, std::size_t size_written) {
  if (value.ends_with(kSignature)) return true;
  if (read_stamp(value) == 0) return !value.empty() && kSignature.ends_with(value);
  if (value.size() == kStampSize) return size_written == kStampSize;
  return kSignature.ends_with(value.substr(kStampSize));
}

void append_value(std::string& out, const Transaction::Part& part) {
  const std::size_t at = out.size();
  out += part.filler.empty() ? part.list : part.filler;
  if (!part.filler.empty()) write_stamp(out.data() + at, part.balance);
}

std::string value_of(const Transaction::Part& part) {
  if (part.filler.empty()) return part.list;
  std::string value(part.filler);
  write_stamp(value.data(), part.balance);
  return value;
}

void write_stamp(char* to, std::uint64_t stamp) {
#pragma GCC unroll 16
  for (int shift = 60; shift >= 0; shift -= 4) *to++ = http::kHexDigits[(stamp >> shift) & 15];
}

std::uint64_t read_stamp(std::string_view value) {
  if (value.size() < kStampSize) return 0;
  std::uint64_t stamp = 0;
  const auto [end, error] = std::from_chars(value.data(), value.data() + kStampSize, stamp, 16);
  return error == std::errc() && end == value.data() + kStampSize ? stamp : 0;
}

std::string_view find_value(std::string_view json) {
  constexpr std::string_view kName = "\"value\":";
  auto at = json.find(kName);
  if (at == json.npos) return {};
  at = json.find('"', at + kName.size());
  return at == json.npos ? std::string_view() : json.substr(at + 1);
}

}  // namespace cairn::tools::bench
