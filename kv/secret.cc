#include "cairn/kv/secret.h"

#include <string.h>  // NOLINT(modernize-deprecated-headers): explicit_bzero is not in <cstring>.

#include <algorithm>

namespace cairn::kv {

Secret::Secret(std::string_view text) : size_(text.size()) {
  if (text.empty()) return;
  const std::shared_ptr<char> bytes(new char[size_], [size = size_](char* ending) {
    explicit_bzero(ending, size);
    delete[] ending;
  });
  std::ranges::copy(text, bytes.get());
  bytes_ = bytes;
}

}  // namespace cairn::kv
