#include "cairn/kv/secret.h"

#include <algorithm>

namespace cairn::kv {

Secret::Secret(std::string_view text) : size_(text.size()) {
  if (text.empty()) return;
  const std::shared_ptr<char> bytes(new char[size_], [size = size_](char* ending) {
    volatile char* const wiped = ending;  // so that the compiler keeps the stores
    for (std::size_t i = 0; i < size; ++i) wiped[i] = 0;
    delete[] ending;
  });
  std::ranges::copy(text, bytes.get());
  bytes_ = bytes;
}

}  // namespace cairn::kv
